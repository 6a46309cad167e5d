import type {
  Assignments,
  Cell,
  ClientCommand,
  Column,
  ColumnType,
  Increment,
  Update,
  UpdateWhere,
} from '@kimberlite/language';
import { addsData } from '@kimberlite/language/commands';
import { type Fields, namedKey, rowOfFields, tenantKey, utf8Key } from '@kimberlite/language/packed';
import { toCell } from '@kimberlite/language/values';
import { findPackedRow } from '../commands/rows/point-read.ts';
import { windowTenant } from '../draft/idempotency.ts';
import { cellAt } from '../rows/columns.ts';
import { movedProblem } from '../state/gates.ts';
import { findOutcome } from '../state/idempotency-window.ts';
import type { KernelState } from '../state/state.ts';

/**
 * Whether the command leaves every table at most as large as it is. A retry under a remembered idempotency key does,
 * and so does an update to values that are no larger, such as a lock renewal.
 */
export function keepsSize(state: KernelState, command: ClientCommand): boolean {
  if (command.type === 'Query' || !addsData(command)) return true;
  // Admit a moved tenant's command even in a full cluster, so that its caller learns where the tenant is.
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
  // Admit an update of a missing row. It adds nothing, and its RowNotFound is how a client learns that it has lost its
  // lock.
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

/**
 * Whether an UpdateWhere enlarges no row. It judges by the column types and the given values, because finding the rows
 * could take long. The caller rules out `returning`, since returned rows may be stored with an idempotency key.
 */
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
