import { compileGrouping } from '../derived/aggregate.ts';
import { toCell } from '../values/cell.ts';
import { wholeCells } from '../values/columns.ts';
import type { ClientCommand, Insert, Update, Upsert } from '../command.ts';
import { groupHeapBytes, indexEntryHeapBytes, projectionHeapBytes } from './heap-estimate.ts';
import { needsRoomForOutcome, windowTenant } from '../state/idempotency.ts';
import { findOutcome } from '../state/idempotency-window.ts';
import { rowKey } from '../derived/index-entry.ts';
import { namedKey, tenantKey } from '../values/key.ts';
import { columnsMax } from '../limits.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { type Fields, rowOfFields } from '../values/packed-fields.ts';
import type { Cell, Row } from '../values/value.ts';

// How much a command may add to the heap, for admission control. No outcome or hash depends on it.

/** A written row with its tree slot, change, expiry and remembered outcome, without its cells. */
const writeBytes = 640;
/** An index entry of a written row. */
const indexedBytes = 256;
/** A tenant, or the schema of a table, index or projection. */
const schemaBytes = 16_384;

const tableOf = (state: KernelState, named: { readonly tenantId: number; readonly table: string }) =>
  state.tables.get(namedKey(named.tenantId, named.table));

/** A high estimate of the heap that the command adds; 0 for deletes, drops, settings and queries. */
export function heapGrowthBytes(state: KernelState, command: ClientCommand): number {
  switch (command.type) {
    case 'Insert':
    case 'Upsert':
    case 'Update':
      return rowGrowthBytes(state, command);
    case 'Transaction':
      return command.commands.reduce((bytes, part) => bytes + heapGrowthBytes(state, part), 0);
    case 'CreateIndex': {
      const table = tableOf(state, command);
      if (table === undefined || state.indexes.has(namedKey(command.tenantId, command.index))) return schemaBytes;
      const places = command.columns.flatMap((name) => table.places.get(name) ?? []);
      // The kernel rejects an index on an unknown column, or on json, which has no key form.
      if (places.length < command.columns.length) return schemaBytes;
      if (places.some((place) => table.columns[place]?.type === 'json')) return schemaBytes;
      return schemaBytes + Math.ceil(table.rows.size * indexEntryHeapBytes(table, places));
    }
    case 'CreateProjection': {
      const table = tableOf(state, command);
      if (table === undefined || state.projections.has(namedKey(command.tenantId, command.projection)))
        return schemaBytes;
      const grouping = compileGrouping(table, command.groupBy, command.aggregates);
      return schemaBytes + (grouping.ok ? Math.ceil(projectionHeapBytes(table, grouping.value, 0)) : 0);
    }
    default:
      return needsRoomForOutcome(command) ? schemaBytes : 0;
  }
}

function rowGrowthBytes(state: KernelState, command: Insert<Fields> | Upsert<Fields> | Update<Fields>): number {
  const table = tableOf(state, command);
  let bytes = writeBytes + 8 * (table?.columns.length ?? columnsMax);
  for (const value of Object.values(rowOfFields(command.type === 'Update' ? command.set : command.row)))
    bytes += valueBytes(value);
  if (table === undefined) return bytes;
  for (const key of table.projections) {
    const projection = state.projections.get(key);
    if (projection !== undefined) bytes += groupHeapBytes(projection.grouping);
  }
  return bytes + table.indexes.length * indexedBytes;
}

/** Text may take two bytes a character. Validation has bounded the depth of json values. */
function valueBytes(value: unknown): number {
  if (typeof value === 'string') return 24 + 2 * value.length;
  if (typeof value !== 'object' || value === null) return 16;
  if (value instanceof Uint8Array) return 104;
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.entries(value).flat();
  return parts.reduce<number>((bytes, part) => bytes + valueBytes(part), 16);
}

/**
 * Whether the command leaves every table at most as large as it is. A retry under a remembered idempotency id does, and so
 * does an update to values that are no larger, such as a lock renewal.
 */
export function keepsSize(state: KernelState, command: ClientCommand): boolean {
  if (command.type === 'Query' || !needsRoomForOutcome(command)) return true;
  if (command.idempotencyId !== undefined) {
    const window = state.idempotency.get(tenantKey(windowTenant(command)));
    if (window !== undefined && findOutcome(window, command.idempotencyId) !== undefined) return true;
  }
  if (command.type === 'Transaction') return command.commands.every((part) => keepsSize(state, part));
  return command.type === 'Update' && updateKeepsSize(state, command);
}

function updateKeepsSize(state: KernelState, update: Update<Fields>): boolean {
  const table = tableOf(state, update);
  if (table === undefined) return false;
  const key = withValues(table, [], rowOfFields(update.key));
  if (table.keyPlaces.some((place) => (key[place] ?? null) === null)) return false;
  const row = table.rows.get(rowKey(table, key));
  // The kernel answers RowNotFound, by which a client learns that it has lost its lock.
  if (row === undefined) return true;
  const before = wholeCells(table, row.cells);
  return sizeOf(withValues(table, before, rowOfFields(update.set))) <= sizeOf(before);
}

/** A copy of the cells with the named values set. A value of the wrong type becomes null. */
function withValues(table: TableState, cells: readonly Cell[], values: Row): readonly Cell[] {
  return table.columns.map(({ name, type }, place) => {
    const value = Object.hasOwn(values, name) ? values[name] : undefined;
    if (value === undefined) return cells[place] ?? null;
    return value === null ? null : (toCell(type, value) ?? null);
  });
}

const sizeOf = (cells: readonly Cell[]): number =>
  cells.reduce<number>((bytes, cell) => bytes + valueBytes(cell) + (cell instanceof Uint8Array ? cell.length : 0), 0);
