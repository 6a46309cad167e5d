import type { Effect } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { actionsTable, failedActionsTable, readyActionsTable } from '../../rows/internal-tables.ts';
import { isAway, isWorkHeld } from '../../state/gates.ts';
import type { KernelState, TenantState } from '../../state/state.ts';
import { type ActionListEntry, textKey } from './action-rows.ts';

// What the dispatcher and the metrics read of the lists of actions. No cost grows with the length of a list.

/** The most action names that `readyActions` returns for one tenant. */
const reportedNamesMax = 256;

const rowsOf = (state: KernelState, tenantId: number, table: string) =>
  state.tables.get(namedKey(tenantId, table))?.rows;

/**
 * The tenants that are known to have no table of actions. An entry cannot go stale, because a new table changes its
 * tenant's bytes and so replaces the tenant's record.
 */
const withoutActions = new WeakSet<TenantState>();

/**
 * Whether the tenant has no table of actions. The answer is cached, so that each scrape of the metrics need not search
 * for every tenant's table.
 */
function lacksActions(state: KernelState, tenant: TenantState): boolean {
  if (withoutActions.has(tenant)) return true;
  const lacks = rowsOf(state, tenant.tenantId, actionsTable) === undefined;
  if (lacks) withoutActions.add(tenant);
  return lacks;
}

/** The ids of a tenant's ready runs of one action, the longest due first. */
export function* readyRuns(state: KernelState, tenantId: number, name: string): Generator<string, undefined> {
  const prefix = textKey(name);
  const at = rowsOf(state, tenantId, readyActionsTable)?.ascend(prefix);
  for (; at?.key?.startsWith(prefix) === true; at.next()) yield (at.value.cells as ActionListEntry)[2];
}

/** The actions of which a tenant has ready runs, each with its earliest due time. */
export function readyActions(state: KernelState, tenantId: number): ReadonlyMap<string, number> {
  const rows = rowsOf(state, tenantId, readyActionsTable);
  const found = new Map<string, number>();
  let at = rows?.ascend();
  for (let left = reportedNamesMax; left > 0 && at?.key !== undefined; left--) {
    const [name, since] = at.value.cells as ActionListEntry;
    found.set(name, since);
    at = rows?.ascend(`${textKey(name)}\xff`);
  }
  return found;
}

export function tenantsWithReadyActions(state: KernelState): number[] {
  const tenantIds: number[] = [];
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (at.value.isFrozen || isWorkHeld(at.value) || isAway(at.value) || lacksActions(state, at.value)) continue;
    if ((rowsOf(state, at.value.tenantId, readyActionsTable)?.size ?? 0) > 0) tenantIds.push(at.value.tenantId);
  }
  return tenantIds;
}

const topicPrefix = 'actions/';

/** The tenant in which an action has become ready, if the effect announces that. */
export const tenantWokenBy = (effect: Effect): number | undefined =>
  effect.type === 'BroadcastMessage' && effect.topic.startsWith(topicPrefix)
    ? Number(effect.topic.slice(topicPrefix.length))
    : undefined;

/** The started actions of all tenants. `pending` includes those that run. */
export function countActions(state: KernelState): { readonly pending: number; readonly failed: number } {
  let [all, failed] = [0, 0];
  for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) {
    if (isAway(at.value) || lacksActions(state, at.value)) continue;
    const size = rowsOf(state, at.value.tenantId, actionsTable)?.size ?? 0;
    all += size;
    if (size > 0) failed += rowsOf(state, at.value.tenantId, failedActionsTable)?.size ?? 0;
  }
  return { pending: all - failed, failed };
}
