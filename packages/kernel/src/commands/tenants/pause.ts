// One tenant's backlog of timers or expired rows could fill op after op, and delay everything else. So a tenant that
// still has due work after its turn must pause in proportion to the work done, and other tenants' due work goes first.
//
// For example, after a turn with 20,000 units of work, the tenant's next turn is at least 4 ms later in log time.

import { restUsMax, timersWorkMax, workPerRestUs } from '@kimberlite/language';
import { changeTenant } from '../../draft/change-tenant.ts';
import type { Draft } from '../../draft/draft.ts';
import type { Pause } from '../../state/state.ts';

function setPause(draft: Draft, tenantId: number, pause: Pause | null): void {
  changeTenant(draft, tenantId, { pause });
  draft.context.timerMoved = true;
}

/** Holds back the tenant's timers, but not its expiries. Call it only during that tenant's turn. */
export function pauseTimers(draft: Draft, tenantId: number, timersUntil: number): void {
  setPause(draft, tenantId, { allUntil: 0, timersUntil });
}

/** Holds back all of the tenant's due work until `allUntil`. It then queues behind the tenants that are waiting. */
export function pauseDueWork(draft: Draft, tenantId: number, allUntil: number): void {
  setPause(draft, tenantId, { allUntil, timersUntil: draft.tenant(tenantId)?.pause?.timersUntil ?? 0 });
}

export const areTimersPaused = (draft: Draft, tenantId: number): boolean =>
  (draft.tenant(tenantId)?.pause?.timersUntil ?? 0) > draft.timestamp;

/**
 * The time at which a tenant's timers may run again after a turn that took `work`, or 0 for no extra pause. They pause
 * only after more than twice the op's limit, which only a costly timer can cause.
 */
function timersRestEnd(draft: Draft, work: number): number {
  if (work <= 2 * timersWorkMax) return 0;
  const workPerUs = draft.turns.size > 1 ? workPerRestUs.crowded : workPerRestUs.usual;
  return draft.timestamp + Math.min(restUsMax, Math.ceil((work - timersWorkMax) / workPerUs));
}

/**
 * Ends a tenant's round-robin turn at timers and expiries, which took `work`. If it has more due work or has exceeded
 * `timersWorkMax`, its due work pauses. Its timers pause for longer if one of them was costly.
 */
export function endTurn(draft: Draft, tenantId: number, work: number, hasMore: boolean): void {
  const pause = draft.tenant(tenantId)?.pause ?? null;
  const quotaUntil = pause !== null && areTimersPaused(draft, tenantId) ? pause.timersUntil : 0;
  if (hasMore || work > timersWorkMax) {
    const allUntil = draft.timestamp + Math.ceil(Math.min(work, timersWorkMax) / workPerRestUs.usual);
    setPause(draft, tenantId, { allUntil, timersUntil: Math.max(quotaUntil, timersRestEnd(draft, work)) });
  } else if (pause !== null && quotaUntil === 0) setPause(draft, tenantId, null);
}
