import { namedKey } from '@kimberlite/language/packed';
import { changeTenant } from '../../draft/change-tenant.ts';
import { Draft } from '../../draft/draft.ts';
import { actionsTable, timersTable } from '../../rows/internal-tables.ts';
import { isAway } from '../../state/gates.ts';
import type { KernelState } from '../../state/state.ts';

// A backup does not know which of its timers and started actions the original cluster has run since.

/** Pending timers or started actions. */
export interface WorkCount {
  readonly due: number;
  readonly later: number;
}

function* servedTenants({ tenants }: KernelState): Generator<number> {
  for (const at = tenants.ascend(); at.key !== undefined; at.next()) if (!isAway(at.value)) yield at.value.tenantId;
}

function countIn(state: KernelState, name: string, nowUs: number): WorkCount {
  const count = { due: 0, later: 0 };
  for (const tenantId of servedTenants(state)) {
    const table = state.tables.get(namedKey(tenantId, name));
    if (table === undefined) continue;
    const place = table.columns.findIndex((column) => column.name === 'dueAt');
    for (const at = table.rows.ascend(); at.key !== undefined; at.next()) {
      const dueAt = at.value.cells[place];
      if (typeof dueAt === 'number') count[dueAt <= nowUs ? 'due' : 'later'] += 1;
    }
  }
  return count;
}

/** Counts the pending work of all tenants. It reads every timer and action, so it is not for a running node. */
export const countWork = (state: KernelState, nowUs: number): Record<'timers' | 'actions', WorkCount> => ({
  timers: countIn(state, timersTable, nowUs),
  actions: countIn(state, actionsTable, nowUs),
});

/**
 * Puts on hold the timers and started actions of every tenant that this cluster serves. It uses the state's timestamp
 * instead of a clock, because nodes that restore separately must get equal states.
 */
export function withWorkHeld(state: KernelState): KernelState {
  const draft = new Draft(state);
  for (const tenantId of servedTenants(state)) changeTenant(draft, tenantId, { heldAt: state.timestamp });
  return draft.finish();
}
