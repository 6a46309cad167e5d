import {
  type ActionStep,
  actionLeaseMs,
  actionTextLengthMax,
  countActions,
  type Effect,
  findAction,
  findTenant,
  heldUntil,
  isWorkHeld,
  movedProblem,
  type KernelState,
  readyActions,
  readyRuns,
  type StartedAction,
  tenantsWithReadyActions,
  tenantWokenBy,
} from '@kimberlite/kernel';
import { encodeCommands } from '@kimberlite/wire/internal';

export type { ActionCaller, ActionEnd, ActionStep, StartedAction } from '@kimberlite/kernel';

/**
 * What a host needs to run a state machine's started actions. A function that reads rows may throw
 * `SegmentUnavailable`.
 */
export interface ActionQueue<State, E = unknown> {
  readonly leaseMs: number;
  /** The tenants that have ready actions. */
  readonly tenants: (state: State) => readonly number[];
  /** The tenant in which an action has become ready, if the effect announces that. */
  wokenBy(effect: E): number | undefined;
  /** The actions of which a tenant has ready runs, each with its earliest due time. It may leave some out. */
  readonly readyActions: (state: State, tenantId: number) => ReadonlyMap<string, number>;
  /** The ids of the ready runs of one action, the longest due first. */
  readonly readyRuns: (state: State, tenantId: number, name: string) => Iterator<string, undefined>;
  /**
   * The log time before which none of the tenant's actions may begin. If it is infinite, there is no need to poll: an
   * effect that `wokenBy` recognises follows when they may begin again.
   */
  readonly heldUntil: (state: State, tenantId: number) => number;
  /** The started action with this id. Undefined if there is none, or if the tenant has moved away. */
  readonly find: (state: State, tenantId: number, runId: string) => StartedAction | undefined;
  readonly count: (state: State) => { readonly pending: number; readonly failed: number };
  /** The body of the system command that takes these steps, which are given by tenant. */
  readonly encode: (steps: ReadonlyMap<number, readonly ActionStep[]>) => Uint8Array;
}

/** Truncates a failure's message and replaces lone surrogates, because the log takes only short, well-formed text. */
function loggable(step: ActionStep): ActionStep {
  const { event } = step;
  if (event.type !== 'failed') return step;
  const message = event.message.slice(0, actionTextLengthMax).replace(/\p{Surrogate}/gu, '\uFFFD');
  const { isFinal, jitterPermille } = event;
  return {
    ...step,
    event: { type: 'failed', message, isFinal: isFinal === true, ...(jitterPermille && { jitterPermille }) },
  };
}

export const kernelActionQueue: ActionQueue<KernelState, Effect> = {
  leaseMs: actionLeaseMs,
  tenants: tenantsWithReadyActions,
  wokenBy: tenantWokenBy,
  readyActions,
  readyRuns,
  heldUntil: (state, tenantId) => {
    const tenant = findTenant(state, tenantId);
    return isWorkHeld(tenant) ? Number.POSITIVE_INFINITY : heldUntil(tenant);
  },
  find: (state, tenantId, runId) => (movedProblem(state, tenantId) ? undefined : findAction(state, tenantId, runId)),
  count: countActions,
  encode: (byTenant) =>
    encodeCommands(
      [...byTenant].map(([tenantId, steps]) => ({ type: 'AdvanceActions', tenantId, steps: steps.map(loggable) })),
    ),
};
