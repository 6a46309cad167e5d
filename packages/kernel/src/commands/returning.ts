import { type Plain, scratch } from '../codec/packed.ts';
import type { Returning } from '../command.ts';
import type { KernelError } from '../error.ts';
import { type CommandResult, returnedBy } from '../outcome.ts';
import { columnNotFound } from '../rejections/reject.ts';
import type { Draft } from '../state/draft.ts';
import type { TableState } from '../state/state.ts';
import { showCell } from '../values/cell.ts';
import { cellAt, columnNames } from '../values/columns.ts';
import type { Column, Row, StoredRow, Value } from '../values/value.ts';
import { returnProblem, spend } from './write-limits.ts';

const rowFields = ['$version', '$expiresAt'];

/** The packed size, which is at least the size in a reply. */
const bytesOf = (row: Row): number => {
  scratch.reset().plain(row as Plain);
  return scratch.length;
};

/** Collects the rows that a command returns. A row is added before it is written, so that one that does not fit changes nothing. */
export class ReturnedRows {
  readonly rows: Row[] = [];
  /** Whether a row was refused for its size. */
  isFull = false;
  private readonly names: readonly string[];

  constructor(names: readonly string[]) {
    this.names = names;
  }

  add(draft: Draft, table: TableState, stored: StoredRow): KernelError | undefined {
    const row: Record<string, Value> = {};
    for (const name of this.names) {
      const place = table.places.get(name);
      if (place === undefined) row[name] = name === '$version' ? stored.version : (stored.expiresAt ?? null);
      else row[name] = showCell((table.columns[place] as Column).type, cellAt(table, stored, place));
    }
    const bytes = bytesOf(row);
    const problem = returnProblem(draft, bytes);
    this.isFull = problem !== undefined;
    if (problem !== undefined) return problem;
    spend(draft, 0, bytes);
    this.rows.push(row);
    return undefined;
  }
}

/** Null if the command returns no rows. */
export function returnedRows(table: TableState, returning: Returning['returning']): ReturnedRows | KernelError | null {
  if (returning === undefined) return null;
  const columns = columnNames(table);
  const names = returning === true ? columns : returning.flatMap((name) => (name === '*' ? columns : name));
  const unknown = names.find((name) => !table.places.has(name) && !rowFields.includes(name));
  return unknown === undefined ? new ReturnedRows(names) : columnNotFound(table, unknown, [...columns, ...rowFields]);
}

/** Counts the rows of a remembered result as they were counted at first, or returns why they do not fit this time. */
export function returnAgain(draft: Draft, result: CommandResult): KernelError | undefined {
  const bytes = returnedBy(result).reduce((sum, row) => sum + bytesOf(row), 0);
  if (bytes === 0) return undefined;
  const problem = returnProblem(draft, bytes);
  if (problem === undefined) spend(draft, 0, bytes);
  return problem;
}
