import { protocolVersion } from '@kimberlite/base';
import type { Cell, Column, Parsed, TransactionPart, Value } from '@kimberlite/language';
import { type MutationChanges, runOf } from '@kimberlite/language/commands';
import { MutationReader, entryKinds } from '@kimberlite/language/mutations';
import { namedKey, type PackedFields, PackedReader, tenantKey, utf8Key } from '@kimberlite/language/packed';
import { toCell } from '@kimberlite/language/values';
import { FieldReader, RowCells } from '../commands/rows/row-cells.ts';
import { windowTenant } from '../draft/idempotency.ts';
import { entryParts } from '../indexes/index-entry.ts';
import { wordEntries } from '../indexes/words/word-entries.ts';
import { findReleaseRows, releaseRowKey } from '../schema/release-rows.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';

const keyCells = new RowCells();
const fields = new FieldReader();

/**
 * Starts reading from disk the index pages that a row's new entries will go into. It skips an index unless `valueAt`
 * has valid values for all its columns.
 */
function announceEntries(
  state: KernelState,
  table: TableState,
  key: string,
  valueAt: (place: number) => Value | undefined,
): void {
  const cells: Cell[] = [];
  const take = (place: number): boolean => {
    const { type, nullable } = table.columns[place] as Column;
    const value = valueAt(place);
    const cell = value === undefined || value === null ? value : toCell(type, value);
    cells[place] = cell ?? null;
    return cell === null ? nullable : cell !== undefined;
  };
  for (const name of table.indexes) {
    const index = state.indexes.get(name) as IndexState;
    if (!index.entries.hasGaps) continue;
    if (index.search) {
      const texts = index.places.map(valueAt).filter((value) => typeof value === 'string');
      for (const entry of wordEntries(texts, key)) index.entries.readAhead(entry);
    } else if (index.places.every(take)) index.entries.readAhead(entryParts(table, index, { version: 0, cells }) + key);
  }
}

function fieldAt(place: number): Value | undefined {
  const index = fields.places.indexOf(place);
  return index < 0 ? undefined : fields.value(index);
}

function announceRows(
  state: KernelState,
  { tenantId, table: name }: { readonly tenantId: number; readonly table: string },
  rows: readonly PackedFields[],
  set?: PackedFields,
): void {
  const table = state.tables.get(namedKey(tenantId, name));
  if (table === undefined) return;
  for (const row of rows) {
    const key = keyCells.keyOf(table, row, protocolVersion, true);
    if (typeof key === 'string') table.rows.readAhead(key);
    // This row's key is generated or invalid, and the other rows' keys probably are too. Without indexes, there is then
    // nothing to read ahead.
    else if (table.indexes.length === 0) return;
    fields.open(table, set ?? row);
    // If the key is not known yet, use one above all others, which is where a generated id will sort.
    announceEntries(state, table, typeof key === 'string' ? key : '\u00ff', fieldAt);
  }
}

function announceChanges(state: KernelState, tenantId: number, { memory, from, to }: MutationChanges): void {
  const tables: (TableState | undefined)[] = [];
  for (const entry = new MutationReader(memory, from, to); entry.next();) {
    if (entry.tableIndex === tables.length) tables.push(state.tables.get(namedKey(tenantId, entry.table)));
    const table = tables[entry.tableIndex];
    if (table === undefined || entry.kind === entryKinds.counter) continue;
    const key = entry.readKey();
    table.rows.readAhead(key);
    // Read index pages ahead only for rows that are logged in full. An update that reuses bytes of the old row (`head`,
    // `tail`) cannot be decoded without that row, which may not be cached.
    if (entry.kind !== entryKinds.put || entry.head + entry.tail > 0 || table.indexes.length === 0) continue;
    const reader = new PackedReader(memory.bytes.subarray(entry.bytesAt, entry.at));
    const cells = table.columns.map(() => reader.cell());
    if (!reader.failed) announceEntries(state, table, key, (place) => cells[place]);
  }
}

function announceWrites(state: KernelState, command: Parsed | TransactionPart<PackedFields>): void {
  const { type } = command;
  if (type === 'Insert' || type === 'Upsert') announceRows(state, command, [command.row]);
  else if (type === 'Update') announceRows(state, command, [command.key], command.set);
  else if (type === 'Delete' || type === 'Increment') announceRows(state, command, [command.key]);
  else if (type === 'InsertMany') announceRows(state, command, command.rows);
  else if (type === 'StoreRelease') {
    for (const name of [...command.remove, ...command.put.map((row) => row.name)])
      findReleaseRows(state)?.rows.readAhead(releaseRowKey(name));
  } else if (type === 'Transaction') {
    const changes = runOf(command)?.changes;
    if (changes != null) announceChanges(state, command.tenantId, changes);
    for (const part of command.commands) announceWrites(state, part);
  }
}

/**
 * Starts the disk reads that a command will need, without waiting for them: for its idempotency key, the rows that it
 * writes by key, and their new index entries.
 */
export function readAhead(state: KernelState, command: Parsed): void {
  const id = (command as { readonly idempotencyId?: string }).idempotencyId;
  if (id !== undefined) state.idempotency.get(tenantKey(windowTenant(command)))?.ids.readAhead(utf8Key(id));
  announceWrites(state, command);
}
