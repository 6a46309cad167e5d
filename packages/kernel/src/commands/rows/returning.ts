import { utf8Length } from '@kimberlite/base';
import type { Cell, Column, KernelError, Returning, Row, Value } from '@kimberlite/language';
import { outcomeReserveBytes, returnedBy, returnedBytesMax } from '@kimberlite/language';
import { cellEnd, type RowView } from '@kimberlite/language/packed';
import { keptValue } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { reserveReturned } from '../../draft/write-limits.ts';
import { columnNotFound } from '../../rejections/reject-schema.ts';
import { cellAt, columnNames } from '../../rows/columns.ts';
import type { OutcomeView } from '../../state/outcome-record.ts';
import type { TableState } from '../../state/state.ts';

const rowFields = ['$version', '$expiresAt'];

/** Sizes in a reply: of a value's type tag and length, and of the longest number. */
const headerBytes = 5;
const numberBytes = 9;
/**
 * The most reply bytes per byte of JSON text. In the worst case, the four characters `0.5,` become a nine-byte float.
 */
const jsonGrowthMax = numberBytes / 4;

function defaultBytes(cell: Cell | undefined): number {
  if (typeof cell === 'string') return headerBytes + utf8Length(cell);
  return cell instanceof Uint8Array ? headerBytes + cell.length : numberBytes;
}

function cellBytes({ columns, defaults }: TableState, row: RowView, place: number): number {
  const at = row.locate(place);
  const bytes = at < 0 ? defaultBytes(defaults[place]) : cellEnd(row.memory.data, at) - at;
  return columns[place]?.type === 'json' ? Math.ceil(bytes * jsonGrowthMax) : bytes;
}

/**
 * Collects the rows that a command returns. A row is added before it is written, so that one that does not fit changes
 * nothing.
 */
export class ReturnedRows {
  readonly rows: Row[] = [];
  /** Whether a row was refused for its size. */
  isFull = false;
  private readonly names: readonly string[];

  constructor(names: readonly string[]) {
    this.names = names;
  }

  add(draft: Draft, table: TableState, stored: RowView): KernelError | undefined {
    const problem = reserveReturned(draft, this.bytesOf(table, stored));
    this.isFull = problem !== undefined;
    if (problem !== undefined) return problem;
    const row: Record<string, Value> = {};
    for (const name of this.names) {
      const place = table.places.get(name);
      if (place === undefined) row[name] = name === '$version' ? stored.version : (stored.expiresAt ?? null);
      else row[name] = keptValue((table.columns[place] as Column).type, cellAt(table, stored, place));
    }
    this.rows.push(row);
    return undefined;
  }

  /** An upper bound on the row's size in a reply. Nothing is decoded, so that refusing a row costs little. */
  private bytesOf(table: TableState, stored: RowView): number {
    let bytes = headerBytes;
    for (const name of this.names) {
      const place = table.places.get(name);
      bytes += headerBytes + name.length + (place === undefined ? numberBytes : cellBytes(table, stored, place));
    }
    return bytes;
  }
}

/** Null if the command returns no rows. */
export function returnedRows(table: TableState, returning: Returning['returning']): ReturnedRows | KernelError | null {
  if (returning === undefined) return null;
  if (returning === true) return new ReturnedRows(columnNames(table));
  const names = returning.includes('*')
    ? returning.flatMap((name) => (name === '*' ? columnNames(table) : name))
    : returning;
  const unknown = names.find((name) => !table.places.has(name) && !rowFields.includes(name));
  return unknown === undefined
    ? new ReturnedRows(names)
    : columnNotFound(table, unknown, [...columnNames(table), ...rowFields]);
}

/**
 * Reserves space in the reply for the rows of a replayed outcome, or returns why they do not fit. They always fit in an
 * otherwise empty reply.
 */
export function returnAgain(draft: Draft, remembered: OutcomeView): KernelError | undefined {
  if (!remembered.isCompactSuccess) return undefined;
  // Skip decoding an outcome above `outcomeReserveBytes`, because one that large must contain returned rows.
  const outcome = remembered.bytes > outcomeReserveBytes ? null : remembered.outcome;
  if (outcome?.ok === true && returnedBy(outcome.result ?? null).length === 0) return undefined;
  return reserveReturned(draft, Math.min(remembered.bytes, returnedBytesMax));
}
