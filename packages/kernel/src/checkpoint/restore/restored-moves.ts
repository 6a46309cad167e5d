import { removeTenant } from '../../commands/schema/apply-schema.ts';
import { changeTenant } from '../../draft/change-tenant.ts';
import { Draft } from '../../draft/draft.ts';
import { removeMove } from '../../draft/move-record.ts';
import { dropMoveTables, leavingTenants } from '../../schema/move-tables.ts';
import type { KernelState, MoveRecord } from '../../state/state.ts';

// Handles the tenant moves that were in progress when a backup was taken. The backup cannot show whether they later
// finished.

function recordsOf({ moves }: KernelState): MoveRecord[] {
  const records: MoveRecord[] = [];
  for (const at = moves.ascend(); at.key !== undefined; at.next()) records.push(at.value);
  return records;
}

/**
 * Freezes the tenants that were moving away when the backup was taken. Their targets may serve them by now, so the
 * operator must decide which copy takes writes.
 */
export function withLeavingFrozen(state: KernelState): KernelState {
  if (state.moves.size === 0) return state;
  const draft = new Draft(state);
  for (const tenantId of leavingTenants(state)) changeTenant(draft, tenantId, { isFrozen: true });
  return draft.finish();
}

/**
 * Removes all records of moves from a restored copy that is only for testing, which must not send its clients to a real
 * cluster. The copy then serves each tenant that it holds in full.
 */
export function withoutMoves(state: KernelState): KernelState {
  if (state.moves.size === 0) return state;
  const draft = new Draft(state);
  for (const { tenantId, phase } of recordsOf(state)) {
    dropMoveTables(draft, tenantId);
    if (phase === 'arriving') removeTenant(draft, tenantId);
    removeMove(draft, tenantId);
  }
  return draft.finish();
}
