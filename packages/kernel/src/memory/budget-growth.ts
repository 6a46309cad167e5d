import { addsData, type CommandWith } from '../command-definitions.ts';
import type { ClientCommand, WriteCommand } from '../command.ts';
import { bulkBytesMax, keyBytesMax, overheads, returnedBytesMax, rowBytesMax, scheduledBytesMax } from '../limits.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { namedKey } from '../values/key.ts';
import type { Fields } from '../values/packed-fields.ts';
import { keyOf, pendingHeapBytes, sizeSamples } from './heap-estimate.ts';
import { heapGrowthBytes, matchesMax } from './heap-growth.ts';
import { sampleRows } from './row-sample.ts';

// How much of the budget a command may take, for admission control. No outcome or hash depends on it. What the state keeps
// on the heap counts against the budget too.

/** A cell's tag with its number or length. */
const cellBytes = 9;
/** The most text that a decimal has when it is sent as a number, or a uuid when it is generated. */
const expandedCellBytes = 41;
/** A timer's row and expiry, without its name and transaction. */
const timerBytes = 256;
/** A write stores its row in the table, and the old and new row in the change log. */
const rowCopies = 3;

/** Bytes that an index on these places takes for all rows of the table but `entriesBuilt`. */
function indexBytes(state: KernelState, table: TableState, places: readonly number[], entriesBuilt: number): number {
  const sample = sampleRows(table, sizeSamples);
  let keyBytes = 0;
  for (const [key, row] of sample) keyBytes += key.length + keyOf(table, places, row).length;
  const entryBytes = keyBytes / (sample.size || 1) + overheads[state.accounting].entryBytes;
  return Math.ceil(Math.max(0, table.rows.size - entriesBuilt) * entryBytes);
}

/** Budget that the state will use without any further write: the indexes, projections and copies that are still building. */
export function pendingBudgetBytes(state: KernelState): number {
  let bytes = pendingHeapBytes(state);
  for (const at = state.work.ascend(); at.key !== undefined; at.next()) {
    const index = at.value.kind === 'index' ? state.indexes.get(at.value.key) : undefined;
    const table = index && state.tables.get(namedKey(index.tenantId, index.table));
    if (index !== undefined && table !== undefined) bytes += indexBytes(state, table, index.places, index.entries.size);
    const altered = at.value.kind === 'alteration' ? state.tables.get(at.value.key) : undefined;
    if (altered?.alteration?.convertsRows) bytes += Math.max(0, altered.rowBytes - altered.alteration.target.rowBytes);
  }
  return bytes;
}

/**
 * A high estimate of the budget that the command takes; 0 for deletes, drops, settings and queries. `sentBytes` is its share
 * of the request's body, which stands for the size of its values.
 */
export function budgetGrowthBytes(state: KernelState, command: ClientCommand, sentBytes: number): number {
  switch (command.type) {
    case 'Insert':
    case 'Upsert':
    case 'Update':
    case 'Increment':
      return heapGrowthBytes(state, command) + writeBytes(state, command, sentBytes, 1);
    case 'InsertMany': {
      const { length } = command.rows;
      return heapGrowthBytes(state, command) + writeBytes(state, command, sentBytes / (length || 1), length);
    }
    case 'UpdateWhere':
      return heapGrowthBytes(state, command) + writeBytes(state, command, sentBytes, matchesMax(state, command));
    case 'Schedule':
      return (
        heapGrowthBytes(state, command) + timerBytes + Math.ceil(Math.min(scheduledBytesMax, sentBytes * cellBytes))
      );
    case 'Transaction': {
      const share = sentBytes / command.commands.length;
      return command.commands.reduce((bytes, part) => bytes + budgetGrowthBytes(state, part, share), 0);
    }
    case 'CreateIndex': {
      const table = state.tables.get(namedKey(command.tenantId, command.table));
      const places = command.columns.flatMap((name) => table?.places.get(name) ?? []);
      const isValid = table !== undefined && places.length === command.columns.length;
      const isNew = !state.indexes.has(namedKey(command.tenantId, command.index));
      return heapGrowthBytes(state, command) + (isValid && isNew ? indexBytes(state, table, places, 0) : 0);
    }
    default:
      command satisfies CommandWith<{ rows: 'none' } | { addsData: false }>;
      return addsData(command) ? heapGrowthBytes(state, command) + Math.ceil(sentBytes) : 0;
  }
}

/** For `rows` rows, each with values of `sentBytes`. */
function writeBytes(state: KernelState, write: WriteCommand<Fields>, sentBytes: number, rows: number): number {
  const table = state.tables.get(namedKey(write.tenantId, write.table));
  if (table === undefined) return 0;
  const { rowBytes: rowOverheadBytes, entryBytes } = overheads[state.accounting];
  let rowBytes = sentBytes;
  for (const cell of table.omitted) {
    rowBytes += cellBytes + (typeof cell === 'string' || cell instanceof Uint8Array ? cell.length : 0);
  }
  for (const { type } of table.columns) if (type === 'decimal' || type === 'uuid') rowBytes += expandedCellBytes;
  const indexEntryBytes = 2 * Math.min(keyBytesMax, rowBytes) + entryBytes;
  const allRowsBytes = Math.min(bulkBytesMax, rows * (Math.min(rowBytesMax, rowBytes) + rowOverheadBytes));
  // An idempotency window keeps the returned rows, whose other columns may be far larger than the command.
  const storedBytes = (rows * table.rowBytes) / (table.rows.size || 1);
  const resultBytes = write.returning === undefined ? 0 : Math.min(returnedBytesMax, allRowsBytes + storedBytes);
  return Math.ceil(rowCopies * allRowsBytes + rows * table.indexes.length * indexEntryBytes + resultBytes);
}
