import {
  bulkBytesMax,
  type ClientCommand,
  keyBytesMax,
  overheads,
  returnedBytesMax,
  rowBytesMax,
  scheduledBytesMax,
  type WriteCommand,
} from '@kimberlite/language';
import { addsData, type CommandWith } from '@kimberlite/language/commands';
import { type Fields, namedKey } from '@kimberlite/language/packed';
import { compileGrouping } from '../aggregates/aggregate.ts';
import { emptyGroupBytes } from '../aggregates/group.ts';
import { textIndexKeys } from '../indexes/text-index.ts';
import type { KernelState } from '../state/state.ts';
import { indexEstimate, projectionEstimate, textIndexEstimate } from './build-estimate.ts';
import { heapGrowthBytes, matchesMax } from './heap-growth.ts';

// How much of the budget a command may take, for admission control. No outcome or hash depends on it. What the state keeps
// on the heap counts against the budget too.

/** A cell's tag with its number or length. */
const cellBytes = 9;
/** The most text that a decimal has when it is sent as a number, or a uuid when it is generated. */
const expandedCellBytes = 41;
/** A timer's row and expiry, without its name and transaction. */
const timerBytes = 256;
/** A started action's row and its entry in a list, without its input. */
const actionBytes = 768;
/** A write stores its row in the table, and the old and new row in the change log. */
const rowCopies = 3;
/** The budget that each byte of a moving tenant's part takes, with the entries of a few indexes. */
const partGrowth = 4;
/** Bytes of a text index for each byte of text, if no word repeats. */
const wordBytesPerByte = 24;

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
    case 'StartAction':
      return heapGrowthBytes(state, command) + actionBytes + Math.ceil(sentBytes);
    case 'MoveTenant':
      return heapGrowthBytes(state, command) + (command.step === 'store' ? partGrowth * command.part.length : 0);
    case 'Transaction': {
      const share = sentBytes / command.commands.length;
      return command.commands.reduce((bytes, part) => bytes + budgetGrowthBytes(state, part, share), 0);
    }
    case 'CreateIndex': {
      const table = state.tables.get(namedKey(command.tenantId, command.table));
      const places = command.columns.flatMap((name) => table?.places.get(name) ?? []);
      const fits = (place: number): boolean => !command.search || table?.columns[place]?.type === 'text';
      const isValid = table !== undefined && places.length === command.columns.length && places.every(fits);
      const estimate = command.search ? textIndexEstimate : indexEstimate;
      const isNew = !state.indexes.has(namedKey(command.tenantId, command.index));
      return heapGrowthBytes(state, command) + (isValid && isNew ? estimate(state, table, places) : 0);
    }
    case 'CreateProjection': {
      const table = state.tables.get(namedKey(command.tenantId, command.table));
      const grouping = table && compileGrouping(table, command.groupBy, command.aggregates);
      const isNew = !state.projections.has(namedKey(command.tenantId, command.projection));
      return (
        heapGrowthBytes(state, command) +
        (table && grouping?.ok && isNew ? projectionEstimate(table, grouping.value) : 0)
      );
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
  // An assigned value can copy the row's other columns.
  if (write.type === 'UpdateWhere' && write.assign !== undefined) rowBytes += table.rowBytes / (table.rows.size || 1);
  for (const cell of table.omitted) {
    rowBytes += cellBytes + (typeof cell === 'string' || cell instanceof Uint8Array ? cell.length : 0);
  }
  for (const { type } of table.columns) if (type === 'decimal' || type === 'uuid') rowBytes += expandedCellBytes;
  const keyBytes = Math.min(keyBytesMax, rowBytes);
  let derivedBytes = table.indexes.length * (2 * keyBytes + entryBytes);
  for (const key of table.projections) {
    const projection = state.projections.get(key);
    if (projection !== undefined) derivedBytes += emptyGroupBytes(projection.grouping, '') + keyBytes;
  }
  const allRowsBytes = Math.min(bulkBytesMax, rows * (Math.min(rowBytesMax, rowBytes) + rowOverheadBytes));
  // An idempotency window keeps the returned rows, whose other columns may be far larger than the command.
  const storedBytes = (rows * table.rowBytes) / (table.rows.size || 1);
  const resultBytes = write.returning === undefined ? 0 : Math.min(returnedBytesMax, allRowsBytes + storedBytes);
  const wordBytes = textIndexKeys(state, table).length * wordBytesPerByte * Math.min(allRowsBytes, rows * sentBytes);
  return Math.ceil(rowCopies * allRowsBytes + wordBytes + rows * derivedBytes + resultBytes);
}
