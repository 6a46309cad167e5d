import {
  type Assignments,
  bulkRowsMax,
  type Cell,
  type ClientCommand,
  type Column,
  type ColumnType,
  type Increment,
  type Update,
  type UpdateWhere,
} from '@kimberlite/language';
import { addsData, type CommandWith } from '@kimberlite/language/commands';
import { type Fields, namedKey, rowOfFields, tenantKey, utf8Key } from '@kimberlite/language/packed';
import { toCell } from '@kimberlite/language/values';
import { findPackedRow } from '../commands/rows/point-read.ts';
import { windowTenant } from '../draft/idempotency.ts';
import { cellAt } from '../rows/columns.ts';
import { movedProblem } from '../state/gates.ts';
import { findOutcome } from '../state/idempotency-window.ts';
import type { KernelState } from '../state/state.ts';

// How much a command may add to the heap, for admission control. No outcome or hash depends on it.

/** A written row's share of the objects that manage its page and its change. The row itself is outside the heap. */
const writeBytes = 64;
/** The rows that a mutation is assumed to write. They are known only once it has run. */
const callWrites = 16;
/** A tenant, or the schema of a table, index or projection. */
const schemaBytes = 16_384;

/** The size of a small row in a part of a moving tenant. */
const partRowBytes = 64;

/** About the most rows that a part holds. */
export const partRows = (part: Uint8Array): number => Math.ceil(part.length / partRowBytes);

const tableOf = (state: KernelState, named: { readonly tenantId: number; readonly table: string }) =>
  state.tables.get(namedKey(named.tenantId, named.table));

/** A high estimate of the heap that the command adds; 0 for deletes, drops, settings and queries. */
export function heapGrowthBytes(state: KernelState, command: ClientCommand): number {
  switch (command.type) {
    case 'Insert':
    case 'Upsert':
    case 'Update':
    case 'Increment':
      return writeBytes;
    case 'InsertMany':
      return command.rows.length * writeBytes;
    case 'UpdateWhere':
      return matchesMax(state, command) * writeBytes;
    case 'Publish':
    case 'Send':
    case 'Schedule':
    case 'StartAction':
      return writeBytes;
    case 'MoveTenant':
      if (command.step === 'store') return schemaBytes + partRows(command.part) * writeBytes;
      return addsData(command) ? schemaBytes : 0;
    case 'Invoke':
      return callWrites * writeBytes;
    case 'Transaction':
      return command.commands.reduce((bytes, part) => bytes + heapGrowthBytes(state, part), 0);
    default:
      command satisfies CommandWith<{ rows: 'none' } | { addsData: false }>;
      return addsData(command) ? schemaBytes : 0;
  }
}

/** The most rows that the command can update. At least one, since earlier commands may be about to insert some. */
export const matchesMax = (state: KernelState, command: UpdateWhere<Fields>): number =>
  Math.min(command.limit ?? bulkRowsMax, Math.max(1, tableOf(state, command)?.rows.size ?? 0));

/**
 * Whether the command leaves every table at most as large as it is. A retry under a remembered idempotency key does, and so
 * does an update to values that are no larger, such as a lock renewal.
 */
export function keepsSize(state: KernelState, command: ClientCommand): boolean {
  if (command.type === 'Query' || !addsData(command)) return true;
  // A full cluster must still send the callers of a moved tenant on.
  if (command.type !== 'MoveTenant' && 'tenantId' in command && movedProblem(state, command.tenantId)) return true;
  if (command.idempotencyId !== undefined) {
    const window = state.idempotency.get(tenantKey(windowTenant(command)));
    if (window !== undefined && findOutcome(window, utf8Key(command.idempotencyId)) !== undefined) return true;
  }
  if (command.type === 'Transaction') return command.commands.every((part) => keepsSize(state, part));
  if (command.type === 'UpdateWhere') return command.returning === undefined && keepsAllSizes(state, command);
  return (command.type === 'Update' || command.type === 'Increment') && updateKeepsSize(state, command);
}

function updateKeepsSize(state: KernelState, update: Update<Fields> | Increment<Fields>): boolean {
  const found = findPackedRow(state, update.tenantId, update.table, update.key);
  if (found === undefined) return false;
  const { table, row } = found;
  // The kernel answers RowNotFound, by which a client learns that it has lost its lock.
  if (row === null) return true;
  let growth = 0;
  const { set, min, max }: Assignments<Fields> = update;
  for (const [name, value] of [set, min, max].flatMap((fields) => Object.entries(rowOfFields(fields ?? {})))) {
    const place = table.places.get(name);
    if (place === undefined) continue;
    const cell = value === null ? null : toCell((table.columns[place] as Column).type, value);
    growth += sizeOf(cell ?? null) - sizeOf(cellAt(table, row, place));
  }
  return growth <= 0;
}

const sizedTypes: readonly ColumnType[] = ['text', 'bytes', 'json', 'decimal'];

/** Judges by the columns alone, because finding the rows could take long. Returned rows are stored with an idempotency key. */
function keepsAllSizes(state: KernelState, update: UpdateWhere<Fields>): boolean {
  const table = state.tables.get(namedKey(update.tenantId, update.table));
  const isSized = (name: string): boolean =>
    table?.columns.some((column) => column.name === name && sizedTypes.includes(column.type)) ?? true;
  const { set, min, max, assign = {} } = update;
  const values = [set, min, max].flatMap((fields) => Object.entries(rowOfFields(fields ?? {})));
  return (
    !Object.keys(assign).some(isSized) &&
    values.every(([name, value]) => value === null || value === '' || !isSized(name))
  );
}

const sizeOf = (cell: Cell): number => (typeof cell === 'string' || cell instanceof Uint8Array ? cell.length : 0);
