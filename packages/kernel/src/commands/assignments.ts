import { err, ok, type Result } from '@kimberlite/base';
import type { Assignments } from '../command.ts';
import type { KernelError } from '../error.ts';
import { keyColumnAssigned, notAddable, sumOverflows, wrongDuration } from '../rejections/reject-write.ts';
import { wrongValueType } from '../rejections/reject-row.ts';
import { columnNotFound, jsonHasNoOrder } from '../rejections/reject-schema.ts';
import type { TableState } from '../state/state.ts';
import { kindOf, toCell } from '../values/cell.ts';
import { cellAt, columnNames } from '../values/columns.ts';
import { keyPart } from '../values/key.ts';
import { isInt64, normalInt } from '../values/text-forms.ts';
import type { Cell, Column, ColumnType, Row, StoredRow, Value } from '../values/value.ts';
import { fillSet } from './build-row.ts';
import { columnRules } from '../values/column-rules.ts';

// Turns the `set`, `add`, `min` and `max` of a command into the `set` of an update to one row.

const operators = ['add', 'min', 'max'] as const;
type Operator = (typeof operators)[number];

interface Operation {
  readonly operator: Operator;
  readonly place: number;
  readonly operand: Cell;
}

/** Assignments that were checked against a table. */
export interface CheckedAssignments {
  readonly set: Row;
  readonly operations: readonly Operation[];
}

function checkOperation(
  table: TableState,
  operator: Operator,
  name: string,
  value: Value,
): Result<Operation, KernelError> {
  const place = table.places.get(name);
  if (place === undefined) return err(columnNotFound(table, name, columnNames(table)));
  if (table.inKey[place]) return err(keyColumnAssigned(operator, name));
  const column = table.columns[place] as Column;
  const { addend } = columnRules[column.type];
  if (operator === 'add' && addend === null) return err(notAddable(table, name, column.type));
  if (column.type === 'json') return err(jsonHasNoOrder(table, name, operator));
  const isDuration = operator === 'add' && addend === 'duration';
  const operand = toCell(isDuration ? 'int' : column.type, value);
  if (operand !== undefined) return ok({ operator, place, operand });
  return err(isDuration ? wrongDuration(table, name, kindOf(value)) : wrongValueType(table, column, value));
}

/** Finds every mistake that does not depend on a row, so that a command is rejected even if no row matches. */
export function checkAssignments(table: TableState, command: Assignments): Result<CheckedAssignments, KernelError> {
  const { set = {} } = command;
  const problem = fillSet(table, set);
  if (problem !== undefined) return err(problem);
  const operations: Operation[] = [];
  for (const operator of operators) {
    for (const [name, value] of Object.entries(command[operator] ?? {})) {
      const operation = checkOperation(table, operator, name, value);
      if (!operation.ok) return operation;
      operations.push(operation.value);
    }
  }
  return ok({ set, operations });
}

/** Undefined on overflow. */
function sum(type: ColumnType, a: number | bigint, b: number | bigint): Cell | undefined {
  if (typeof a === 'number' && typeof b === 'number') {
    if (Number.isSafeInteger(a + b)) return a + b;
    if (columnRules[type].cell === 'float') return Number.isFinite(a + b) ? a + b : undefined;
  }
  const exact = BigInt(a) + BigInt(b);
  return isInt64(exact) ? normalInt(exact) : undefined;
}

function operate({ operator, operand }: Operation, type: ColumnType, current: Cell): Cell | undefined {
  if (current === null) return operand;
  if (operator === 'add') return sum(type, current as number | bigint, operand as number | bigint);
  const isLess = keyPart(type, false, operand) < keyPart(type, false, current);
  return isLess === (operator === 'min') ? operand : current;
}

/** The new values of the assigned columns of this row. */
export function assign(
  table: TableState,
  { set, operations }: CheckedAssignments,
  row: StoredRow,
): Result<Row, KernelError> {
  if (operations.length === 0) return ok(set);
  const values: Record<string, Value> = Object.assign({}, set);
  for (const operation of operations) {
    const { name, type } = table.columns[operation.place] as Column;
    const cell = operate(operation, type, cellAt(table, row, operation.place));
    if (cell === undefined) return err(sumOverflows(table, name, type));
    values[name] = cell;
  }
  return ok(values);
}
