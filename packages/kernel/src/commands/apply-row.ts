import { assert, unreachable } from '@kimberlite/base';
import { recordChange } from '../changes/record-change.ts';
import type { Delete, Insert, RowCommand, Update, Upsert } from '../command.ts';
import { includes } from '../derived/background-build.ts';
import { entryProblem, indexEntryKey, indexPartsKey, rowKey } from '../derived/index-entry.ts';
import { moveInProjections, projectionsGrowth } from '../derived/projection.ts';
import type { KernelError } from '../error.ts';
import { keyBytesMax, overheads, rowBytesMax } from '../limits.ts';
import { addEntry } from '../pages/entry-map.ts';
import * as reject from '../rejections/reject.ts';
import { Digest, zeroDigest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { expiryOf, moveExpiry } from '../state/expiry.ts';
import { RowRecord } from '../state/row-record.ts';
import type { TableState } from '../state/state.ts';
import type { Fields } from '../values/packed-fields.ts';
import type { RowView } from '../values/row-view.ts';
import { buildKey, buildRow, shownKey } from './build-row.ts';

// Insert, Update, Upsert and Delete. Each finds its table and builds the new row. `writeRow` and `removeRow` then check
// everything else before they change anything. They change the table's rows last, because that invalidates the old row's view.

type Failure = KernelError | undefined;

/** The new row, and the hash of the old one. */
const record = new RowRecord();
const oldHash = new Digest();

/** Checked before any other rejection names the key, because rejections may be remembered. */
function keyProblem(table: TableState, key: string): Failure {
  return key.length > keyBytesMax ? reject.rowTooLarge(table, 'primaryKey', key.length, keyBytesMax) : undefined;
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

/** Checks and stores the row in `record`, in place of `old`. */
function writeRow(draft: Draft, table: TableState, key: string, old: RowView | null): Failure {
  const row = record.seal(table.seed, key);
  const entries = table.indexes.length === 0 ? noEntries : newEntries(draft, table, key, row);
  if (entries !== noEntries && isError(entries)) return entries;
  const sizeBytes = row.countedBytes(1) - overheads[1].rowBytes;
  if (sizeBytes > rowBytesMax) return reject.rowTooLarge(table, 'row', sizeBytes, rowBytesMax);
  const tooMany = old === null ? draft.rowsProblem(table.tenantId) : undefined;
  if (tooMany !== undefined) return tooMany;
  const isProjected = table.projections.length > 0;
  const groupsGrowth = isProjected ? projectionsGrowth(draft, table, key, row) : 0;
  if (typeof groupsGrowth !== 'number') return groupsGrowth;
  const rowGrowth = row.countedBytes(draft.accounting) - (old === null ? 0 : old.countedBytes(draft.accounting));
  const former = oldEntries(draft, table, key, old);
  const growth = rowGrowth + entriesBytes(draft, entries) - entriesBytes(draft, former);
  const full = draft.growthProblem(table.tenantId, growth + groupsGrowth);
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

/** Builds a whole row in `record`, and returns its key. */
function buildWholeRow(
  draft: Draft,
  table: TableState,
  command: Insert<Fields> | Upsert<Fields>,
): string | KernelError {
  record.begin(draft.position, expiryOf(draft, command));
  const failure = buildRow(record, table, command.row, null);
  if (failure !== undefined) return failure;
  const key = rowKey(table, record.view());
  return keyProblem(table, key) ?? key;
}

function applyInsert(draft: Draft, table: TableState, command: Insert<Fields>): Failure {
  const key = buildWholeRow(draft, table, command);
  if (typeof key !== 'string') return key;
  const old = table.rows.get(key);
  if (old !== undefined) return reject.duplicateKey(table, shownKey(table, command.row), old.version);
  return writeRow(draft, table, key, null);
}

const inserted = Object.freeze({ inserted: true });
const replaced = Object.freeze({ inserted: false });

function applyUpsert(draft: Draft, table: TableState, command: Upsert<Fields>): Failure {
  const key = buildWholeRow(draft, table, command);
  if (typeof key !== 'string') return key;
  const old = table.rows.get(key) ?? null;
  const version = old?.version ?? 0;
  if (command.ifVersion !== undefined && command.ifVersion !== version) {
    return reject.preconditionFailed(table, shownKey(table, command.row), command.ifVersion, version);
  }
  const failure = writeRow(draft, table, key, old);
  if (failure === undefined) draft.result = old === null ? inserted : replaced;
  return failure;
}

export const isError = (found: object): found is KernelError => 'code' in found;

/** The key that the fields name, or why no row can have it. */
export function checkedKey(table: TableState, fields: Fields): string | KernelError {
  const key = buildKey(table, fields);
  return typeof key === 'string' ? (keyProblem(table, key) ?? key) : key;
}

function applyToExisting(draft: Draft, table: TableState, command: Update<Fields> | Delete<Fields>): Failure {
  const key = checkedKey(table, command.key);
  if (typeof key !== 'string') return key;
  const old = table.rows.get(key);
  if (old === undefined) return reject.rowNotFound(table, shownKey(table, command.key));
  const { ifVersion } = command;
  if (ifVersion !== undefined && ifVersion !== old.version) {
    return reject.preconditionFailed(table, shownKey(table, command.key), ifVersion, old.version);
  }
  if (command.type === 'Delete') {
    removeRow(draft, table, key, old);
    return undefined;
  }
  record.begin(draft.position, expiryOf(draft, command, old.expiresAt));
  return buildRow(record, table, command.set, old) ?? writeRow(draft, table, key, old);
}

/** Applies one command, or returns its rejection and changes nothing. */
export function applyRowCommand(draft: Draft, command: RowCommand<Fields>): Failure {
  const { tenantId, table: name } = command;
  assert(tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(tenantId, name);
  if (table === undefined) return draft.missingTable(tenantId, name);
  switch (command.type) {
    case 'Insert':
      return applyInsert(draft, table, command);
    case 'Upsert':
      return applyUpsert(draft, table, command);
    case 'Update':
    case 'Delete':
      return applyToExisting(draft, table, command);
    default:
      return unreachable(command);
  }
}
