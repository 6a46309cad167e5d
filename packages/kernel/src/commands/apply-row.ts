import { assert } from '@kimberlite/base';
import { recordChange } from '../changes/record-change.ts';
import type { Delete, Expiring, Increment, Insert, InsertMany, RowCommand, Update, Upsert } from '../command.ts';
import { includes } from '../derived/background-build.ts';
import { entryProblem, indexEntryKey, indexPartsKey, rowKey } from '../derived/index-entry.ts';
import { moveInProjections, projectionsGrowth } from '../derived/projection.ts';
import type { KernelError } from '../error.ts';
import { keyBytesMax, overheads, rowBytesMax } from '../limits.ts';
import { addEntry } from '../pages/entry-map.ts';
import { duplicateKey, preconditionFailed, rowNotFound, rowTooLarge } from '../rejections/reject-row.ts';
import { Digest, zeroDigest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { expiryOf, moveExpiry } from '../state/expiry.ts';
import { RowRecord } from '../state/row-record.ts';
import type { TableState } from '../state/state.ts';
import { keyNames } from '../values/columns.ts';
import type { Fields } from '../values/packed-fields.ts';
import type { RowView } from '../values/row-view.ts';
import { shownKey, shownKeyOf } from '../values/shown-key.ts';
import type { Row } from '../values/value.ts';
import { CheckedAssignments } from './assignments.ts';
import { idOf, idProblem, lacksId, noteId } from './generated-columns.ts';
import { guardFailure } from './guard.ts';
import { type ReturnedRows, returnedRows } from './returning.ts';
import { RowCells } from './row-cells.ts';

// The commands for one row. Each finds its table and builds the new row. `writeRow` and `removeRow` then check
// everything else before they change anything. They change the table's rows last, because that invalidates the old row's view.

type Failure = KernelError | undefined;
/** Null if the command returns no rows. */
type Returned = ReturnedRows | null;

/** The new row, and the hash of the old one. */
const record = new RowRecord();
const oldHash = new Digest();
/** The checked fields of the current command. */
const keyCells = new RowCells();
const newCells = new RowCells();
export const assignments = new CheckedAssignments();

/** Checked before any other rejection names the key, because rejections may be remembered. */
function keyProblem(table: TableState, key: string): Failure {
  return key.length > keyBytesMax ? rowTooLarge(table, 'primaryKey', key.length, keyBytesMax) : undefined;
}

/** A row's entry in each index of its table; null where a build has not reached the row. Empty if there is no row. */
type Entries = readonly (string | null)[];

const noEntries: Entries = [];

function newEntries(draft: Draft, table: TableState, key: string, row: RowView): Entries | KernelError {
  const entries: (string | null)[] = [];
  for (const indexKey of table.indexes) {
    const index = draft.indexOf(indexKey);
    if (!includes(index, key, draft.position)) {
      entries.push(null);
      continue;
    }
    const parts = indexPartsKey(table, index.places, row);
    const failure = entryProblem(table, index, parts, key, row);
    if (failure !== undefined) return failure;
    entries.push(parts + key);
  }
  return entries;
}

function oldEntries(draft: Draft, table: TableState, key: string, row: RowView | null): Entries {
  if (row === null || table.indexes.length === 0) return noEntries;
  return table.indexes.map((indexKey) => {
    const index = draft.indexOf(indexKey);
    return includes(index, key, row.version) ? indexEntryKey(table, index, key, row) : null;
  });
}

const entryBytes = ({ accounting }: Draft, entry: string | null): number =>
  entry === null ? 0 : entry.length + overheads[accounting].entryBytes;

function entriesBytes(draft: Draft, entries: Entries): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) bytes += entryBytes(draft, entries[i] as string | null);
  return bytes;
}

function moveEntries(draft: Draft, table: TableState, from: Entries, to: Entries, key: string): void {
  for (let i = 0; i < table.indexes.length; i++) {
    const oldEntry = from[i] ?? null;
    const newEntry = to[i] ?? null;
    if (oldEntry === newEntry) continue;
    const index = draft.ownIndex(draft.indexOf(table.indexes[i] as string));
    if (oldEntry !== null) index.entries = index.entries.delete(oldEntry, draft.edit);
    if (newEntry !== null) index.entries = addEntry(index.entries, newEntry, key, draft.edit);
    index.entryBytes += entryBytes(draft, newEntry) - entryBytes(draft, oldEntry);
  }
}

/** Subtracts a stored row's hash from the sums, and returns that hash. */
function subtractHash(draft: Draft, table: TableState, old: RowView): Digest {
  oldHash.read(old.memory.data, old.to);
  table.digest.subtract(oldHash);
  draft.digest.subtract(oldHash);
  return oldHash;
}

/** Checks and stores the row in `record`, in place of `old`. `isExempt` skips the byte quota and the budget. */
function writeRow(draft: Draft, table: TableState, key: string, old: RowView | null, isExempt = false): Failure {
  const row = record.seal(table.seed, key);
  const entries = table.indexes.length === 0 ? noEntries : newEntries(draft, table, key, row);
  if (entries !== noEntries && isError(entries)) return entries;
  const sizeBytes = row.countedBytes(1) - overheads[1].rowBytes;
  if (sizeBytes > rowBytesMax) return rowTooLarge(table, 'row', sizeBytes, rowBytesMax);
  const tooMany = old === null ? draft.rowsProblem(table.tenantId) : undefined;
  if (tooMany !== undefined) return tooMany;
  const isProjected = table.projections.length > 0;
  const groupsGrowth = isProjected ? projectionsGrowth(draft, table, key, row) : 0;
  if (typeof groupsGrowth !== 'number') return groupsGrowth;
  const rowGrowth = row.countedBytes(draft.accounting) - (old === null ? 0 : old.countedBytes(draft.accounting));
  const former = oldEntries(draft, table, key, old);
  const growth = rowGrowth + entriesBytes(draft, entries) - entriesBytes(draft, former);
  const full = isExempt ? undefined : draft.growthProblem(table.tenantId, growth + groupsGrowth);
  if (full !== undefined) return full;

  const own = draft.ownTable(table);
  own.rowBytes += rowGrowth;
  const beforeHash = old === null ? zeroDigest : subtractHash(draft, own, old);
  own.digest.add(record.hash);
  draft.digest.add(record.hash);
  moveEntries(draft, own, former, entries, key);
  if (moveExpiry(draft, own, key, old?.expiresAt, row.expiresAt)) draft.timerMoved = true;
  draft.count(own.tenantId, growth, old === null ? 1 : 0);
  if (isProjected) moveInProjections(draft, own, key, old, row);
  recordChange(draft, own, { key, before: old, after: row, beforeHash, afterHash: record.hash });
  own.rows = own.rows.put(key, record.writer.data, record.at, draft.edit);
  return undefined;
}

export function removeRow(draft: Draft, table: TableState, key: string, old: RowView): void {
  const own = draft.ownTable(table);
  const entries = oldEntries(draft, own, key, old);
  const rowBytes = old.countedBytes(draft.accounting);
  own.rowBytes -= rowBytes;
  const beforeHash = subtractHash(draft, own, old);
  moveEntries(draft, own, entries, noEntries, key);
  if (moveExpiry(draft, own, key, old.expiresAt, undefined)) draft.timerMoved = true;
  draft.count(own.tenantId, -rowBytes - entriesBytes(draft, entries), -1);
  if (own.projections.length > 0) moveInProjections(draft, own, key, old, null);
  recordChange(draft, own, { key, before: old, after: null, beforeHash, afterHash: zeroDigest });
  own.rows = own.rows.delete(key, draft.edit);
  assert(own.rowBytes >= 0, 'a table never has negative bytes');
  assert(own.rows.size > 0 || own.rowBytes === 0, 'an empty table has no bytes');
}

/** Writes the row in `record`, and adds it to the rows that the command returns, if any. */
function writeAndReturn(
  draft: Draft,
  table: TableState,
  key: string,
  old: RowView | null,
  returned: Returned,
): Failure {
  return returned?.add(draft, table, record.view()) ?? writeRow(draft, table, key, old);
}

/** Writes a whole row. Only an Upsert may replace one, and sets the result. */
export function insertRow(
  draft: Draft,
  table: TableState,
  fields: Fields,
  command: Insert<Fields> | Upsert<Fields> | InsertMany<Fields>,
  returned: Returned,
): Failure {
  const invalid = idProblem(table, fields) ?? newCells.fillRow(table, fields, draft.timestamp);
  if (invalid !== undefined) return invalid;
  newCells.write(record.begin(draft.position, expiryOf(draft, command)), table, null);
  const row = record.view();
  const key = rowKey(table, row);
  const tooLong = keyProblem(table, key);
  if (tooLong !== undefined) return tooLong;
  const old = table.rows.get(key) ?? null;
  const version = old?.version ?? 0;
  const isUpsert = command.type === 'Upsert';
  if (!isUpsert && old !== null) return duplicateKey(table, shownKeyOf(table, row), version);
  if (isUpsert && command.ifVersion !== undefined && command.ifVersion !== version) {
    return preconditionFailed(table, shownKeyOf(table, row), command.ifVersion, version);
  }
  // `writeRow` would copy the table, and the id must be noted in that same copy.
  const id = table.lastId === null ? undefined : idOf(table, row);
  const own = id === undefined ? table : draft.ownTable(table);
  const failure = writeAndReturn(draft, own, key, old, returned);
  if (failure !== undefined) return failure;
  noteId(draft, own, id);
  if (isUpsert) draft.result = old === null ? inserted : replaced;
  return undefined;
}

const inserted = Object.freeze({ inserted: true });
const replaced = Object.freeze({ inserted: false });

/** A stored row and its key. */
interface Existing {
  readonly key: string;
  readonly old: RowView;
}

/** Updates a row by the command that `assignments` has checked. */
export function updateRow(
  draft: Draft,
  table: TableState,
  { key, old }: Existing,
  expiring: Expiring,
  returned: Returned,
): Failure {
  const overflow = assignments.applyTo(table, old);
  if (overflow !== undefined) return overflow;
  assignments.cells.write(record.begin(draft.position, expiryOf(draft, expiring, old.expiresAt)), table, old);
  return writeAndReturn(draft, table, key, old, returned);
}

/** Updates a row of the kernel's own, which must succeed even if the tenant or the cluster is full. */
export function rewriteRow(draft: Draft, table: TableState, { key, old }: Existing, set: Row, expiresAt: number): void {
  const invalid = newCells.fillSet(table, set);
  newCells.write(record.begin(draft.position, expiresAt), table, old);
  assert((invalid ?? writeRow(draft, table, key, old, true)) === undefined, 'an internal row fits its table');
}

export function deleteRow(draft: Draft, table: TableState, { key, old }: Existing, returned: Returned): Failure {
  const failure = returned?.add(draft, table, old);
  if (failure === undefined) removeRow(draft, table, key, old);
  return failure;
}

export const isError = (found: object): found is KernelError => 'code' in found;

/** The key that the fields name, or why no row can have it. */
export function checkedKey(table: TableState, fields: Fields): string | KernelError {
  const key = keyCells.keyOf(table, fields);
  return typeof key === 'string' ? (keyProblem(table, key) ?? key) : key;
}

function applyToExisting(
  draft: Draft,
  table: TableState,
  command: Update<Fields> | Delete<Fields> | Increment<Fields>,
  returned: Returned,
): Failure {
  const key = checkedKey(table, command.key);
  if (typeof key !== 'string') return key;
  const old = table.rows.get(key);
  if (old === undefined) return rowNotFound(table, shownKey(table, command.key));
  const { ifVersion } = command;
  if (ifVersion !== undefined && ifVersion !== old.version) {
    return preconditionFailed(table, shownKeyOf(table, old), ifVersion, old.version);
  }
  if (command.type === 'Delete') return deleteRow(draft, table, { key, old }, returned);
  const where = command.type === 'Increment' ? command.where : undefined;
  return (
    assignments.check(table, command) ??
    (where && guardFailure(draft, table, old, where)) ??
    updateRow(draft, table, { key, old }, command, returned)
  );
}

/** Applies one command, or returns its rejection and changes nothing. */
export function applyRowCommand(draft: Draft, command: RowCommand<Fields> | Increment<Fields>): Failure {
  const { tenantId, table: name } = command;
  assert(tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(tenantId, name);
  if (table === undefined) return draft.missingTable(tenantId, name);
  const isWhole = command.type === 'Insert' || command.type === 'Upsert';
  const generatesId = isWhole && table.lastId !== null && lacksId(table, command.row);
  const returned = returnedRows(table, command.returning ?? (generatesId ? keyNames(table) : undefined));
  if (returned !== null && isError(returned)) return returned;
  const failure = isWhole
    ? insertRow(draft, table, command.row, command, returned)
    : applyToExisting(draft, table, command, returned);
  if (failure === undefined && returned !== null) draft.result = { row: returned.rows[0] as Row, ...draft.result };
  return failure;
}
