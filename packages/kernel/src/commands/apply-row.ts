import { assert, unreachable } from '@kimberlite/base';
import { recordChange } from '../changes/change-log.ts';
import { showCell, toCell } from '../values/cell.ts';
import { columnNames, renewedCells } from '../values/columns.ts';
import type { Delete, Insert, RowCommand, Update, Upsert } from '../command.ts';
import { includes } from '../derived/background-build.ts';
import type { Draft } from '../state/draft.ts';
import { makeRow } from '../state/entry-digest.ts';
import type { KernelError } from '../error.ts';
import { expiryOf, moveExpiry } from '../state/expiry.ts';
import { entryProblem, indexEntryKey, indexPartsKey, rowKey } from '../derived/index-entry.ts';
import { indexEntryOverheadBytes, keyBytesMax, rowBytesMax, rowOverheadBytes } from '../limits.ts';
import { moveInProjections, projectionsGrowth } from '../derived/projection.ts';
import { type Fields, rowOfFields } from '../values/packed-fields.ts';
import * as reject from '../rejections/reject.ts';
import type { TableState } from '../state/state.ts';
import type { Cell, Column, Row, StoredRow, Value } from '../values/value.ts';

// Insert, Update, Upsert and Delete. Each finds its table, builds the new cells, and hands over to
// `writeRow` or `removeRow`, which check everything else and only then change anything.

/** Reads a column's own member of a row. A name such as `constructor` finds a function on the prototype. */
function member(row: Row, name: string): Value | undefined {
  const value: unknown = row[name];
  return typeof value === 'function' ? undefined : (value as Value | undefined);
}

/** Either what was asked for or why not; undefined stands for no error. */
type Failure = KernelError | undefined;

/** Puts the canonical cell of `value` into `cells`, or says why it cannot be. */
function setCell(table: TableState, cells: (Cell | undefined)[], place: number, value: Value): Failure {
  const column = table.columns[place] as Column;
  if (value === null) {
    if (!column.nullable) return reject.notNullViolation(table, column.name);
    cells[place] = null;
    return undefined;
  }
  const cell = toCell(column.type, value);
  if (cell === undefined) return reject.wrongValueType(table, column, value);
  cells[place] = cell;
  return undefined;
}

function unknownColumn(table: TableState, row: Row): KernelError {
  const stranger = Object.keys(row).find((name) => !table.places.has(name));
  assert(stranger !== undefined, 'a row with unmatched fields has an unknown column');
  return reject.columnNotFound(table, stranger, columnNames(table));
}

const memberCount = (row: Row): number => Object.keys(row).length;

/** Fills `cells` with the whole row. */
function fillRow(table: TableState, row: Row, cells: Cell[]): Failure {
  const { columns, defaults } = table;
  let found = 0;
  for (let i = 0; i < columns.length; i++) {
    const { name } = columns[i] as Column;
    const value = member(row, name);
    if (value !== undefined) {
      found++;
      const failure = setCell(table, cells, i, value);
      if (failure !== undefined) return failure;
      continue;
    }
    const fallback = defaults[i];
    if (fallback === undefined) return reject.notNullViolation(table, name);
    cells[i] = fallback;
  }
  assert(cells.length === columns.length, 'a row has a cell for every column');
  return memberCount(row) === found ? undefined : unknownColumn(table, row);
}

/** Fills the primary key's places of `cells`, from a record that names all of them and nothing else. */
function fillKey(table: TableState, key: Row, cells: Cell[]): Failure {
  const { keyPlaces } = table;
  assert(keyPlaces.length > 0, 'a table has a primary key');
  for (let i = 0; i < table.columns.length; i++) cells[i] = null;
  for (let i = 0; i < keyPlaces.length; i++) {
    const place = keyPlaces[i] as number;
    const { name } = table.columns[place] as Column;
    const value = member(key, name);
    if (value === undefined) {
      return reject.keyColumnMissing(name);
    }
    const failure = setCell(table, cells, place, value);
    if (failure !== undefined) return failure;
  }
  if (memberCount(key) === keyPlaces.length) return undefined;
  const other = Object.keys(key).find((name) => !table.inKey[table.places.get(name) ?? -1]) ?? '';
  if (!table.places.has(other)) return unknownColumn(table, key);
  return reject.notKeyColumn(String(other));
}

/** Why there can be no row with this key. Asked before the key is named in any other rejection, which may be remembered. */
function keyProblem(table: TableState, key: string): Failure {
  return key.length > keyBytesMax ? reject.rowTooLarge(table, 'primaryKey', key.length, keyBytesMax) : undefined;
}

/** The primary key as people see it. */
export function shownKey(table: TableState, cells: readonly Cell[]): Row {
  const shown: Record<string, Value> = {};
  for (const place of table.keyPlaces) {
    const { name, type } = table.columns[place] as Column;
    shown[name] = showCell(type, cells[place] as Cell);
  }
  return shown;
}

const noEntries: Entries = [];

/** The entry of a row in each index of its table, null where the index has not come to the row yet. */
type Entries = readonly (string | null)[];

/** The entries of the new row, or why there can be none. */
function newEntries(
  draft: Draft,
  table: TableState,
  key: string,
  cells: readonly Cell[],
  into: (string | null)[],
): Failure {
  for (const indexKey of table.indexes) {
    const index = draft.indexOf(indexKey);
    if (!includes(index, key, draft.position)) {
      into.push(null);
      continue;
    }
    const parts = indexPartsKey(table, index.places, cells);
    const failure = entryProblem(table, index, parts, key, cells);
    if (failure !== undefined) return failure;
    into.push(parts + key);
  }
  assert(into.length === table.indexes.length, 'a row has one entry in every index');
  return undefined;
}

function entryBytes(entries: Entries): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i] as string | null;
    if (entry !== null) bytes += entry.length + indexEntryOverheadBytes;
  }
  return bytes;
}

function oldEntries(draft: Draft, table: TableState, key: string, row: StoredRow): Entries {
  return table.indexes.map((indexKey) => {
    const index = draft.indexOf(indexKey);
    return includes(index, key, row.version) ? indexEntryKey(table, index, key, row.cells) : null;
  });
}

/** Moves a row's entries; null: the row was not there, or goes away. */
function moveEntries(draft: Draft, table: TableState, from: Entries | null, to: Entries | null, key: string): void {
  for (let i = 0; i < table.indexes.length; i++) {
    const oldEntry = from?.[i] ?? null;
    const newEntry = to?.[i] ?? null;
    if (oldEntry === newEntry) continue;
    const index = draft.ownIndex(draft.indexOf(table.indexes[i] as string));
    if (oldEntry !== null) {
      assert(index.entries.get(oldEntry) === key, 'the entry of a stored row is in its index');
      index.entries = index.entries.delete(oldEntry, draft.edit);
      index.entryBytes -= oldEntry.length + indexEntryOverheadBytes;
    }
    if (newEntry !== null) {
      index.entries = index.entries.set(newEntry, key, draft.edit);
      index.entryBytes += newEntry.length + indexEntryOverheadBytes;
    }
  }
}

/** Checks and writes a row that was `old` (null: was not there). */
function writeRow(
  draft: Draft,
  table: TableState,
  key: string,
  old: StoredRow | null,
  cells: Cell[],
  expiresAt: number | undefined,
): Failure {
  assert(key.length <= keyBytesMax, 'a key was measured before its row is written');
  const indexed = table.indexes.length > 0;
  const entries: (string | null)[] = [];
  const failure = indexed ? newEntries(draft, table, key, cells, entries) : undefined;
  if (failure !== undefined) return failure;

  const row = makeRow(table.seed, key, draft.position, cells, expiresAt);
  if (row.bytes - rowOverheadBytes > rowBytesMax) {
    return reject.rowTooLarge(table, 'row', row.bytes - rowOverheadBytes, rowBytesMax);
  }
  const tooMany = old === null ? draft.rowsProblem(table.tenantId) : undefined;
  if (tooMany !== undefined) return tooMany;
  const viewed = table.projections.length > 0;
  const room = viewed ? projectionsGrowth(draft, table, key, row) : 0;
  if (typeof room !== 'number') return room;
  const rowGrowth = row.bytes - (old === null ? 0 : old.bytes);
  const from = old === null || !indexed ? noEntries : oldEntries(draft, table, key, old);
  const growth = rowGrowth + (indexed ? entryBytes(entries) - entryBytes(from) : 0);
  const full = draft.growthProblem(table.tenantId, growth + room);
  if (full !== undefined) return full;

  const own = draft.ownTable(table);
  own.rows = own.rows.set(key, row, draft.edit);
  own.rowBytes += rowGrowth;
  if (old !== null) {
    own.digest.subtract(old);
    draft.digest.subtract(old);
  }
  own.digest.add(row);
  draft.digest.add(row);
  if (indexed) moveEntries(draft, own, old === null ? null : from, entries, key);
  if (moveExpiry(draft, own, key, { from: old?.expiresAt, to: expiresAt })) draft.timerMoved = true;
  draft.count(own.tenantId, growth, old === null ? 1 : 0);
  if (viewed) moveInProjections(draft, own, key, old, row);
  recordChange(draft, own, key, old, row);
  return undefined;
}

export function removeRow(draft: Draft, table: TableState, key: string, old: StoredRow): void {
  const own = draft.ownTable(table);
  const entries = oldEntries(draft, own, key, old);
  own.rows = own.rows.delete(key, draft.edit);
  own.rowBytes -= old.bytes;
  own.digest.subtract(old);
  draft.digest.subtract(old);
  moveEntries(draft, own, entries, null, key);
  if (moveExpiry(draft, own, key, { from: old.expiresAt, to: undefined })) draft.timerMoved = true;
  draft.count(own.tenantId, -old.bytes - entryBytes(entries), -1);
  if (own.projections.length > 0) moveInProjections(draft, own, key, old, null);
  assert(own.rowBytes >= 0, 'a table never has negative bytes');
  assert(own.rows.size > 0 || own.rowBytes === 0, 'an empty table has no bytes');
  recordChange(draft, own, key, old, null);
}

function applyInsert(draft: Draft, command: Insert<Fields>): Failure {
  assert(command.tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(command.tenantId, command.table);
  if (table === undefined) return draft.missingTable(command.tenantId, command.table);
  const cells = new Array<Cell>(table.columns.length);
  const failure = fillRow(table, rowOfFields(command.row), cells);
  if (failure !== undefined) return failure;
  const key = rowKey(table, cells);
  const tooLarge = keyProblem(table, key);
  if (tooLarge !== undefined) return tooLarge;
  const old = table.rows.get(key);
  if (old !== undefined) return reject.duplicateKey(table, shownKey(table, cells), old.version);
  return writeRow(draft, table, key, null, cells, expiryOf(draft, command));
}

function applyUpsert(draft: Draft, command: Upsert<Fields>): Failure {
  assert(command.tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(command.tenantId, command.table);
  if (table === undefined) return draft.missingTable(command.tenantId, command.table);
  const cells = new Array<Cell>(table.columns.length);
  const failure = fillRow(table, rowOfFields(command.row), cells);
  if (failure !== undefined) return failure;
  const key = rowKey(table, cells);
  const tooLarge = keyProblem(table, key);
  if (tooLarge !== undefined) return tooLarge;
  const old = table.rows.get(key);
  const version = old?.version ?? 0;
  if (command.ifVersion !== undefined && command.ifVersion !== version) {
    return reject.preconditionFailed(table, shownKey(table, cells), command.ifVersion, version);
  }
  const refused = writeRow(draft, table, key, old ?? null, cells, expiryOf(draft, command));
  if (refused === undefined) draft.result = { inserted: old === undefined };
  return refused;
}

/** Overwrites the cells that `set` names. */
function fillSet(table: TableState, set: Row, cells: Cell[]): Failure {
  for (const name of Object.keys(set)) {
    const place = table.places.get(name);
    if (place === undefined) return unknownColumn(table, set);
    if (table.inKey[place]) {
      return reject.keyColumnSet(name);
    }
    const failure = setCell(table, cells, place, set[name] as Value);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

/** A row that somebody names by its key. */
interface Named {
  readonly table: TableState;
  readonly key: string;
  /** The key's columns; the others null. */
  readonly keyCells: readonly Cell[];
  /** Undefined: there is none. */
  readonly row: StoredRow | undefined;
}

export const isError = (found: object): found is KernelError => 'code' in found;

/** Finds the row that `given` names, or says why there can be none. */
export function findRow(draft: Draft, tenantId: number, name: string, given: Row): Named | KernelError {
  assert(tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(tenantId, name);
  if (table === undefined) return draft.missingTable(tenantId, name);
  const keyCells = new Array<Cell>(table.columns.length);
  const failure = fillKey(table, given, keyCells);
  if (failure !== undefined) return failure;
  const key = rowKey(table, keyCells);
  return keyProblem(table, key) ?? { table, key, keyCells, row: table.rows.get(key) };
}

/** The row found, if there is one and it is at the version a command is for. */
function expectedRow({ table, keyCells, row }: Named, ifVersion: number | undefined): StoredRow | KernelError {
  if (row === undefined) return reject.rowNotFound(table, shownKey(table, keyCells));
  if (ifVersion === undefined || ifVersion === row.version) return row;
  return reject.preconditionFailed(table, shownKey(table, keyCells), ifVersion, row.version);
}

function applyUpdate(draft: Draft, command: Update<Fields>): Failure {
  const found = findRow(draft, command.tenantId, command.table, rowOfFields(command.key));
  if (isError(found)) return found;
  const row = expectedRow(found, command.ifVersion);
  if (isError(row)) return row;
  const cells = renewedCells(found.table, row.cells);
  const expiresAt = expiryOf(draft, command, row.expiresAt);
  return (
    fillSet(found.table, rowOfFields(command.set), cells) ??
    writeRow(draft, found.table, found.key, row, cells, expiresAt)
  );
}

function applyDelete(draft: Draft, command: Delete<Fields>): Failure {
  const found = findRow(draft, command.tenantId, command.table, rowOfFields(command.key));
  if (isError(found)) return found;
  const row = expectedRow(found, command.ifVersion);
  if (isError(row)) return row;
  removeRow(draft, found.table, found.key, row);
  return undefined;
}

/** Does what one command says, or gives the reason why not and changes nothing. */
export function applyRowCommand(draft: Draft, command: RowCommand<Fields>): Failure {
  switch (command.type) {
    case 'Insert':
      return applyInsert(draft, command);
    case 'Update':
      return applyUpdate(draft, command);
    case 'Upsert':
      return applyUpsert(draft, command);
    case 'Delete':
      return applyDelete(draft, command);
    default:
      return unreachable(command);
  }
}
