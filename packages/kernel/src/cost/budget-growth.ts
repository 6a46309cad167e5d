import type { CreateIndex, CreateProjection, WriteCommand } from '@kimberlite/language';
import { bulkBytesMax, keyBytesMax, overheads, returnedBytesMax, rowBytesMax } from '@kimberlite/language';
import { type Fields, namedKey } from '@kimberlite/language/packed';
import { compileGrouping } from '../aggregates/aggregate.ts';
import { emptyGroupBytes } from '../aggregates/group.ts';
import { textIndexKeys } from '../indexes/text-index.ts';
import type { KernelState } from '../state/state.ts';
import { indexEstimate, projectionEstimate, textIndexEstimate } from './build-estimate.ts';

/** A cell's tag with its number or length. */
export const cellBytes = 9;
/** The most text that a decimal has when it is sent as a number, or a uuid when it is generated. */
const expandedCellBytes = 41;
/** A write stores its row in the table, and the old and new row in the change log. */
const rowCopies = 3;
/** Bytes of a text index for each byte of text, if no word repeats. */
const wordBytesPerByte = 24;

/** For `rows` rows, each with values of `sentBytes`. */
export function rowsBudgetBytes(
  state: KernelState,
  write: WriteCommand<Fields>,
  sentBytes: number,
  rows: number,
): number {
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

export function indexBudgetBytes(state: KernelState, command: CreateIndex): number {
  const table = state.tables.get(namedKey(command.tenantId, command.table));
  if (table === undefined || state.indexes.has(namedKey(command.tenantId, command.index))) return 0;
  const places = command.columns.flatMap((name) => table.places.get(name) ?? []);
  if (places.length !== command.columns.length) return 0;
  if (!command.search) return indexEstimate(state, table, places);
  return places.every((place) => table.columns[place]?.type === 'text') ? textIndexEstimate(state, table, places) : 0;
}

export function projectionBudgetBytes(state: KernelState, command: CreateProjection): number {
  const table = state.tables.get(namedKey(command.tenantId, command.table));
  if (table === undefined || state.projections.has(namedKey(command.tenantId, command.projection))) return 0;
  const grouping = compileGrouping(table, command.groupBy, command.aggregates);
  return grouping.ok ? projectionEstimate(table, grouping.value) : 0;
}
