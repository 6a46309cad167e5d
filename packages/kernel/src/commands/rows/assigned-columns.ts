import { err, ok, type Result } from '@kimberlite/base';
import type { Cell, Column, Computed, KernelError, Row, UpdateWhere } from '@kimberlite/language';
import { commonType, type TermType } from '@kimberlite/language/queries';
import { toCell } from '@kimberlite/language/values';
import { castValue } from '../../query/plan/operations.ts';
import { compileProgram } from '../../query/plan/program.ts';
import type { Tables } from '../../query/plan/reference-path.ts';
import { notAssignable } from '../../rejections/reject-computed.ts';
import { notNullViolation } from '../../rejections/reject-row.ts';
import { columnNotFound } from '../../rejections/reject-schema.ts';
import { keyColumnAssigned } from '../../rejections/reject-write.ts';
import { columnNames } from '../../rows/columns.ts';
import type { TableState } from '../../state/state.ts';
import type { RowCells } from './row-cells.ts';

// The expressions in an UpdateWhere's `assign` are evaluated as computed columns of the query that finds its rows.
// Every expression therefore sees the rows as they were before the command.

interface Target {
  /** The computed column with the new value, and its type. */
  readonly name: string;
  readonly type: TermType;
  readonly place: number;
}

/** A temporary name for a column's new value. The space keeps it from colliding with any valid name. */
const nameFor = (column: string): string => `new ${column}`;

/** The computed columns that hold the new values. */
export const newValues = (assign: Computed = {}): Computed =>
  Object.fromEntries(Object.entries(assign).map(([column, expression]) => [nameFor(column), expression]));

/** Resolves the columns that `assign` sets, and reports every error that does not depend on a row's values. */
export function assignedColumns(
  state: Tables,
  table: TableState,
  { computed, assign = {} }: Pick<UpdateWhere, 'computed' | 'assign'>,
): Result<readonly Target[], KernelError> {
  const program = compileProgram(state, table, { ...computed, ...newValues(assign) });
  if (!program.ok) return program;
  const targets: Target[] = [];
  for (const column of Object.keys(assign)) {
    const place = table.places.get(column);
    if (place === undefined) return err(columnNotFound(table, column, columnNames(table)));
    if (table.inKey[place]) return err(keyColumnAssigned('assign', column));
    const name = nameFor(column);
    const type = program.value.columns.find((each) => each.name === name)?.term.type ?? 'null';
    const stored = (table.columns[place] as Column).type;
    if (commonType([type, stored]) === undefined) return err(notAssignable(table, column, stored, type));
    targets.push({ name, type, place });
  }
  return ok(targets);
}

/** Copies the new values from a row of the search. */
export function assignCells(
  table: TableState,
  targets: readonly Target[],
  found: Row,
  cells: RowCells,
): KernelError | undefined {
  for (const { name, type, place } of targets) {
    const column = table.columns[place] as Column;
    const value = found[name] ?? null;
    if (value === null && !column.nullable) return notNullViolation(table, column.name);
    const isCast = type !== column.type && type !== 'json' && column.type !== 'json';
    const cell =
      value === null ? null : isCast ? (castValue(value, column.type) ?? undefined) : toCell(column.type, value);
    if (cell === undefined) return notAssignable(table, column.name, column.type, type);
    cells.set(place, cell as Cell);
  }
  return undefined;
}
