import { assert } from '@kimberlite/base';
import { type Column, type KernelError, overheads, rowBytesMax } from '@kimberlite/language';
import { cellEnd, Digest, type PackedWriter, type RowView } from '@kimberlite/language/packed';
import { scalarText } from '@kimberlite/language/rejections';
import { convertCell } from '@kimberlite/language/values';
import type { Draft } from '../draft/draft.ts';
import { copyIndex, copyTable } from '../draft/mutable-copies.ts';
import { entryParts, entryProblem } from '../indexes/index-entry.ts';
import type { Violation } from '../rejections/build-problem.ts';
import { tableBusy } from '../rejections/reject-constraint.ts';
import { cellAt, isDropped, type Layout } from '../rows/columns.ts';
import { emptyRows, RowRecord } from '../rows/row-record.ts';
import type { Alteration, StoredReference } from '../state/schema-records.ts';
import type { IndexState, TableState } from '../state/state.ts';
import { addEntry, emptyEntries } from '../storage/pages/entry-map.ts';

// A column's type decides the form of its cells, and its type and nullability that of its key parts. To change them, an
// alteration builds a copy of the rows or of the affected indexes, which writes keep current, and which replaces the
// original at the end. Like an index, the copy is derived: the flat encoding holds only the last key that it covers.

/** The state that is being changed: a batch's draft, or one that a decoder is building. */
type Editing = Pick<Draft, 'edit' | 'accounting' | 'indexes'>;

const isSameReference = (a: StoredReference, b: StoredReference): boolean =>
  a.table === b.table && a.places.join() === b.places.join() && a.name === b.name && a.onDelete === b.onDelete;

/** `altered` is the table with its new schema. */
export function makeAlteration(
  table: TableState,
  altered: TableState,
  created: number,
  purges: boolean,
  filled = '',
): Alteration {
  const purged = table.columns.flatMap((column, place) => (purges && isDropped(column) ? place : []));
  const differs = (by: 'type' | 'nullable'): number[] =>
    table.columns.flatMap((column, place) => (column[by] === altered.columns[place]?.[by] ? [] : place));
  const empty = { rows: emptyRows(table.seed), expiries: emptyEntries(), rowBytes: 0, digest: new Digest() };
  return {
    created,
    filled,
    target: { ...altered, ...empty, edit: null, alteration: null },
    added: altered.references.filter((wanted) => !table.references.some((each) => isSameReference(each, wanted))),
    purges,
    convertsRows: differs('type').length + purged.length > 0,
    rekeyed: [...differs('type'), ...differs('nullable'), ...purged],
    indexes: new Map(),
  };
}

/**
 * Returns the table's alteration in a form that this edit may change in place, which takes a copy on the first call.
 * `own` must already be this edit's copy of the table.
 */
export function ownAlteration({ edit }: Editing, own: TableState): Alteration {
  const { alteration } = own;
  assert(alteration !== null, 'the table is being altered');
  if (alteration.target.edit === edit) return alteration;
  const indexes = new Map([...alteration.indexes].map(([key, index]) => [key, copyIndex(index, edit)]));
  own.alteration = { ...alteration, target: copyTable(alteration.target, edit), indexes };
  return own.alteration;
}

/**
 * The indexes on a column in `rekeyed`, whose entries the alteration must rebuild. It omits failed indexes, which are
 * empty, and text indexes, whose entries hold words instead of encoded column values.
 */
export const rekeyedIndexes = (
  state: Pick<Editing, 'indexes'>,
  table: TableState,
  rekeyed: readonly number[],
): readonly IndexState[] =>
  table.indexes
    .flatMap((key) => state.indexes.get(key) ?? [])
    .filter(
      ({ places, problem, search }) => problem === null && !search && places.some((place) => rekeyed.includes(place)),
    );

/**
 * Gives an alteration the empty copies of its indexes. Call it before its first row, when those indexes are complete.
 */
export function beginCopies(into: Editing, own: TableState): void {
  const { rekeyed, indexes } = ownAlteration(into, own);
  for (const index of rekeyedIndexes(into, own, rekeyed)) {
    indexes.set(index.key, copyIndex({ ...index, entries: emptyEntries(), entryBytes: 0 }, into.edit));
  }
}

/**
 * Rejects a change to a table's indexes or projections while an alteration is re-encoding its columns. The alteration
 * chose which indexes to rebuild when it began.
 */
export const rekeyingProblem = (table: TableState): KernelError | undefined =>
  table.alteration?.rekeyed.length ? tableBusy(table, table.alteration.created) : undefined;

/** Bytes that the copies count for. */
export function copiedBytes({ alteration }: TableState): number {
  let bytes = alteration?.target.rowBytes ?? 0;
  for (const index of alteration?.indexes.values() ?? []) bytes += index.entryBytes;
  return bytes;
}

export const isViolation = (found: RowView | Violation): found is Violation => 'kind' in found;

/** Writes a row's cells with the types of other columns. Returns the violation if a value has no such form. */
export function convertCells(
  writer: PackedWriter,
  from: Layout,
  to: readonly Column[],
  row: RowView,
): Violation | undefined {
  for (const [place, { type }] of from.columns.entries()) {
    const column = to[place] as Column;
    const at = row.locate(place);
    if (isDropped(column)) writer.cell(null);
    else if (at >= 0 && column.type === type) writer.range(row.memory.data, at, cellEnd(row.memory.data, at));
    else {
      const old = cellAt(from, row, place);
      const cell = convertCell(type, column.type, old);
      if (cell === undefined)
        return { kind: 'type', name: column.name, type: column.type, value: scalarText(old) ?? '' };
      writer.cell(cell);
    }
  }
  return undefined;
}

const converted = new RowRecord();

/** A row as the altered table will store it, with its version and expiry. The view is valid until the next call. */
export function asAltered(table: TableState, alteration: Alteration, key: string, row: RowView): RowView | Violation {
  if (!alteration.convertsRows) return row;
  const violation = convertCells(converted.begin(row.version, row.expiresAt), table, alteration.target.columns, row);
  if (violation !== undefined) return violation;
  const sealed = converted.seal(table.seed, key);
  return sealed.countedBytes(1) - overheads[1].rowBytes > rowBytesMax ? { kind: 'size', name: '' } : sealed;
}

/** Converts a row that is already known to satisfy the alteration. */
function testedRow(table: TableState, alteration: Alteration, key: string, row: RowView): RowView {
  const altered = asAltered(table, alteration, key, row);
  assert(!isViolation(altered), 'a row that an alteration covers can be converted');
  return altered;
}

/**
 * The rejection if a converted row does not fit one of the indexes that the alteration is rebuilding. Conversion can
 * make two values equal in a unique index, or make a key too long.
 */
export function copyProblem(
  table: TableState,
  alteration: Alteration,
  key: string,
  row: RowView,
): KernelError | undefined {
  const { target, indexes } = alteration;
  if (indexes.size === 0) return undefined;
  const altered = testedRow(table, alteration, key, row);
  for (const index of indexes.values()) {
    const problem = entryProblem(target, index, entryParts(target, index, altered), key, altered);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/**
 * Whether an alteration has already copied the table's rows or index entries up to this key, so that a write must
 * update the copies too.
 */
export const isCopied = ({ alteration }: TableState, key: string): boolean =>
  alteration !== null && alteration.rekeyed.length > 0 && key <= alteration.filled;

export const rekeyProblem = (table: TableState, key: string, row: RowView): KernelError | undefined =>
  isCopied(table, key) ? copyProblem(table, table.alteration as Alteration, key, row) : undefined;

/**
 * Adds a row to the rewritten rows and indexes of an alteration, or removes it. The row must be known to convert, and
 * the edit must own the table. Returns the change in bytes.
 */
export function changeCopies(into: Editing, own: TableState, key: string, row: RowView, by: 1 | -1): number {
  const { edit, accounting } = into;
  const alteration = ownAlteration(into, own);
  const { target } = alteration;
  const altered = testedRow(own, alteration, key, row);
  let bytes = 0;
  for (const index of alteration.indexes.values()) {
    const entry = entryParts(target, index, altered) + key;
    index.entries = by > 0 ? addEntry(index.entries, entry, key, edit) : index.entries.delete(entry, edit);
    index.entryBytes += by * (entry.length + overheads[accounting].entryBytes);
    bytes += by * (entry.length + overheads[accounting].entryBytes);
  }
  if (!alteration.convertsRows) return bytes;
  const rowBytes = by * altered.countedBytes(accounting);
  target.rowBytes += rowBytes;
  if (by > 0) target.digest.add(converted.hash);
  else target.digest.subtract(converted.hash);
  target.rows =
    by > 0 ? target.rows.put(key, converted.writer.data, converted.at, edit) : target.rows.delete(key, edit);
  return bytes + rowBytes;
}
