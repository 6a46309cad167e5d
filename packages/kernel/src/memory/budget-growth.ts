import type { ClientCommand, Insert, Update, Upsert } from '../command.ts';
import { keyBytesMax, overheads, rowBytesMax } from '../limits.ts';
import { needsRoomForOutcome } from '../state/idempotency.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { namedKey } from '../values/key.ts';
import type { Fields } from '../values/packed-fields.ts';
import { keyOf, pendingHeapBytes, sizeSamples } from './heap-estimate.ts';
import { heapGrowthBytes } from './heap-growth.ts';
import { sampleRows } from './row-sample.ts';

// How much of the budget a command may take, for admission control. No outcome or hash depends on it. What the state keeps
// on the heap counts against the budget too.

/** A cell's tag with its number or length. */
const cellBytes = 9;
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

/** Budget that the state will use without any further write: the indexes and projections that are still building. */
export function pendingBudgetBytes(state: KernelState): number {
  let bytes = pendingHeapBytes(state);
  for (const at = state.work.ascend(); at.key !== undefined; at.next()) {
    const index = at.value.kind === 'index' ? state.indexes.get(at.value.key) : undefined;
    const table = index && state.tables.get(namedKey(index.tenantId, index.table));
    if (index !== undefined && table !== undefined) bytes += indexBytes(state, table, index.places, index.entries.size);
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
      return heapGrowthBytes(state, command) + writeBytes(state, command, sentBytes);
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
      return needsRoomForOutcome(command) ? heapGrowthBytes(state, command) + Math.ceil(sentBytes) : 0;
  }
}

function writeBytes(
  state: KernelState,
  write: Insert<Fields> | Upsert<Fields> | Update<Fields>,
  sentBytes: number,
): number {
  const table = state.tables.get(namedKey(write.tenantId, write.table));
  if (table === undefined) return 0;
  const { rowBytes: rowOverheadBytes, entryBytes } = overheads[state.accounting];
  let rowBytes = sentBytes;
  for (const cell of table.defaults) {
    rowBytes += cellBytes + (typeof cell === 'string' || cell instanceof Uint8Array ? cell.length : 0);
  }
  const indexEntryBytes = 2 * Math.min(keyBytesMax, rowBytes) + entryBytes;
  return Math.ceil(
    rowCopies * (Math.min(rowBytesMax, rowBytes) + rowOverheadBytes) + table.indexes.length * indexEntryBytes,
  );
}
