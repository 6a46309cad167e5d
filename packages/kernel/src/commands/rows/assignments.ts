import type { Assignments, Cell, Column, ColumnType, KernelError, StoredRow } from '@kimberlite/language';
import { keyPart, type PackedFields } from '@kimberlite/language/packed';
import { columnRules, isInt64, kindOf, normalInt, parseDecimal, toCell } from '@kimberlite/language/values';
import { DecimalSum } from '../../aggregates/decimal-sum.ts';
import { wrongValueType } from '../../rejections/reject-row.ts';
import { jsonHasNoOrder } from '../../rejections/reject-schema.ts';
import { keyColumnAssigned, notAddable, sumOverflows, wrongDuration } from '../../rejections/reject-write.ts';
import { cellAt } from '../../rows/columns.ts';
import type { TableState } from '../../state/state.ts';
import { FieldReader, RowCells } from './row-cells.ts';

type Failure = KernelError | undefined;
type Operator = 'add' | 'min' | 'max';

interface Operation {
  operator: Operator;
  place: number;
  operand: Cell;
}

const operands = new FieldReader();

/** The `set`, `add`, `min` and `max` of one command at a time, which give the cells of each row that it updates. */
export class CheckedAssignments {
  readonly cells = new RowCells();
  /** Reused, so only the first `count` are the command's. */
  private readonly operations: Operation[] = [];
  private count = 0;

  /** Finds every mistake that does not depend on a row, so that a command is rejected even if no row matches. */
  check(table: TableState, { set, add, min, max }: Assignments<PackedFields>, takesKey = false): Failure {
    this.count = 0;
    return (
      this.cells.fillSet(table, set, takesKey) ??
      (add && this.checkOperations(table, 'add', add)) ??
      (min && this.checkOperations(table, 'min', min)) ??
      (max && this.checkOperations(table, 'max', max))
    );
  }

  private checkOperations(table: TableState, operator: Operator, fields: PackedFields): Failure {
    const { names, places } = operands.open(table, fields);
    for (let i = 0; i < names.length; i++) {
      const place = places[i] as number;
      if (place < 0) return operands.unknownColumn(table, i);
      const column = table.columns[place] as Column;
      const { name, type } = column;
      if (table.inKey[place]) return keyColumnAssigned(operator, name);
      const { addend } = columnRules[type];
      if (operator === 'add' && addend === null) return notAddable(table, name, type);
      if (type === 'json') return jsonHasNoOrder(table, name, operator);
      const isDuration = operator === 'add' && addend === 'duration';
      const value = operands.value(i);
      const operand = toCell(isDuration ? 'int' : type, value);
      if (operand === undefined) {
        return isDuration ? wrongDuration(table, name, kindOf(value)) : wrongValueType(table, column, value);
      }
      const operation = (this.operations[this.count++] ??= { operator, place, operand });
      operation.operator = operator;
      operation.place = place;
      operation.operand = operand;
    }
    return undefined;
  }

  /** Completes `cells` for this row. */
  applyTo(table: TableState, row: StoredRow): Failure {
    for (let i = 0; i < this.count; i++) {
      const operation = this.operations[i] as Operation;
      const { name, type } = table.columns[operation.place] as Column;
      const cell = operate(operation, type, cellAt(table, row, operation.place));
      if (cell === undefined) return sumOverflows(table, name, type);
      this.cells.set(operation.place, cell);
    }
    return undefined;
  }
}

/** A string is a decimal. */
type Term = number | bigint | string;

/** Undefined on overflow. */
function sum(type: ColumnType, a: Term, b: Term): Cell | undefined {
  if (typeof a === 'number' && typeof b === 'number') {
    if (Number.isSafeInteger(a + b)) return a + b;
    if (columnRules[type].cell === 'float') return Number.isFinite(a + b) ? a + b : undefined;
  }
  if (typeof a === 'string' && typeof b === 'string') return parseDecimal(new DecimalSum().add(a).add(b).total());
  const exact = BigInt(a) + BigInt(b);
  return isInt64(exact) ? normalInt(exact) : undefined;
}

function operate({ operator, operand }: Operation, type: ColumnType, current: Cell): Cell | undefined {
  if (current === null) return operand;
  if (operator === 'add') return sum(type, current as Term, operand as Term);
  const isLess = keyPart(type, false, operand) < keyPart(type, false, current);
  return isLess === (operator === 'min') ? operand : current;
}
