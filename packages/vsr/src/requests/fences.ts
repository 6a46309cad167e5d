import type { Replica } from '../replica.ts';
import type { WeighedRequest } from './state.ts';

// The state machine can fence a tenant, whose requests then stay in the primary's queue. A request of several tenants
// waits for the fences of all of them. If new fences could begin meanwhile, it might never find a moment without one,
// so they wait for it.

/** Whether a fence holds the request at this log time. */
export function isHeld<S>(r: Replica<S>, { load }: WeighedRequest, timestamp: number): boolean {
  const isFenced = (tenant: number): boolean => (r.machine.fencedUntilUs?.(r.state, tenant) ?? 0) > timestamp;
  return load !== undefined && (load.groups?.some(isFenced) ?? isFenced(load.group));
}

const none: ReadonlySet<WeighedRequest> = new Set();

/** The queued requests that a fence holds, and those that would begin a further fence for an earlier one of them. */
export function waitingForFences<S>(
  r: Replica<S>,
  queue: readonly WeighedRequest[],
  timestamp: number,
): ReadonlySet<WeighedRequest> {
  if (!queue.some((request) => isHeld(r, request, timestamp))) return none;
  const waiting = new Set<WeighedRequest>();
  const awaited = new Set<number>();
  for (const request of queue) {
    const { groups: tenants = [], fences = [] } = request.load ?? {};
    if (isHeld(r, request, timestamp)) {
      waiting.add(request);
      for (const tenant of tenants) awaited.add(tenant);
    } else if (fences.some((tenant) => awaited.has(tenant))) waiting.add(request);
  }
  return waiting;
}
