import { protocolVersion } from '@kimberlite/base';
import type { Parsed, TransactionPart } from '../command.ts';
import { ChangeReader, entryKinds } from '../runs/change-entries.ts';
import { type RunChanges, runOf } from '../runs/logged-run.ts';
import { windowTenant } from '../state/idempotency.ts';
import type { KernelState } from '../state/state.ts';
import { namedKey, tenantKey, utf8Key } from '../values/key.ts';
import type { PackedFields } from '../values/packed-fields.ts';
import { RowCells } from './row-cells.ts';

const keyCells = new RowCells();

function announceRows(
  state: KernelState,
  { tenantId, table: name }: { readonly tenantId: number; readonly table: string },
  rows: readonly PackedFields[],
): void {
  const table = state.tables.get(namedKey(tenantId, name));
  if (table === undefined) return;
  for (const row of rows) {
    const key = keyCells.keyOf(table, row, protocolVersion, true);
    // The key is generated or invalid, and so are probably the others.
    if (typeof key !== 'string') return;
    table.rows.readAhead(key);
  }
}

function announceChanges(state: KernelState, tenantId: number, { memory, from, to }: RunChanges): void {
  for (const entry = new ChangeReader(memory, from, to); entry.next(); ) {
    if (entry.kind !== entryKinds.counter) state.tables.get(namedKey(tenantId, entry.table))?.rows.readAhead(entry.key);
  }
}

function announceWrites(state: KernelState, command: Parsed | TransactionPart<PackedFields>): void {
  const { type } = command;
  if (type === 'Insert' || type === 'Upsert') announceRows(state, command, [command.row]);
  else if (type === 'Update' || type === 'Delete' || type === 'Increment') announceRows(state, command, [command.key]);
  else if (type === 'InsertMany') announceRows(state, command, command.rows);
  else if (type === 'Transaction') {
    const changes = runOf(command)?.changes;
    if (changes != null) announceChanges(state, command.tenantId, changes);
    for (const part of command.commands) announceWrites(state, part);
  }
}

/** Announces the segments of a command's idempotency key and of the rows that it writes by key. It reads none of them. */
export function readAhead(state: KernelState, command: Parsed): void {
  const id = (command as { readonly idempotencyId?: string }).idempotencyId;
  if (id !== undefined) state.idempotency.get(tenantKey(windowTenant(command)))?.ids.readAhead(utf8Key(id));
  announceWrites(state, command);
}
