import type { Replica } from '../replica.ts';
import type { WeighedRequest } from './state.ts';

// The state machine can fence a tenant, whose requests then stay in the primary's queue. A request that involves
// several tenants waits until none of them is fenced. Later requests that would fence one of those tenants wait behind
// it, or it could starve.

/**
 * Whether the request must stay queued at this log time, because one of its tenants is fenced (its writes are paused).
 */
export function isHeld<S>(r: Replica<S>, { load }: WeighedRequest, timestamp: number): boolean {
  const isFenced = (tenant: number): boolean => (r.machine.fencedUntilUs?.(r.state, tenant) ?? 0) > timestamp;
  return load !== undefined && (load.groups?.some(isFenced) ?? isFenced(load.group));
}

const none: ReadonlySet<WeighedRequest> = new Set();

/** The queued requests that a fence holds, and the later requests that would fence a tenant of a held request. */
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
