import type { Replica } from '../replica.ts';
import type { WeighedRequest } from '../requests/state.ts';
import { newSlice, startPrefetch } from './prefetch.ts';

// Ops are applied in order, so one that waits for the disk delays every tenant. The primary therefore loads the
// segments that a request needs before it prepares the request, and lets other clients' requests pass meanwhile.
//
// For example, while the rows for one tenant's bulk update are searched for on disk, another tenant's insert is
// prepared and committed.

/**
 * The most tenants that may search for a request's rows in advance at once. Each search keeps a state and a page of
 * keys in memory.
 */
const searchesMax = 16;
/**
 * Limits on the unfinished prefetches of requests that need no search. The limit per tenant keeps one tenant from
 * filling the host's queue of reads.
 */
const prefetchesMax = { total: 192, tenant: 16 } as const;
/**
 * The work of a few rows, as a share of an op. An idle primary need not prefetch so small a request first, because it
 * can read the rows while it replicates the op.
 */
const loneWorkMax = 0.002;

interface Divided {
  readonly ready: WeighedRequest[];
  readonly waiting: readonly WeighedRequest[];
}

const isInFlight = <S>(r: Replica<S>, tenant: number): boolean =>
  r.intake.prepared.some(
    ({ op, ordinary, bulkGroups }) => op > r.applied && (ordinary.has(tenant) || bulkGroups?.includes(tenant) === true),
  );

export function forgetUnqueued<S>({ segments, intake }: Replica<S>): void {
  if (segments.searches.length === 0) return;
  segments.searches = segments.searches.filter((request) => intake.queue.includes(request));
}

/**
 * Starts the searches that prefetch a request's rows, and sets aside the requests that wait for one, with the later
 * requests of their clients. A write could invalidate a search. So a search starts only after its tenant's earlier
 * requests are applied, and the tenant's later requests wait until the searching request is prepared.
 */
function withoutSearching<S>(r: Replica<S>, queue: WeighedRequest[], timestamp: number): Divided {
  const s = r.segments;
  forgetUnqueued(r);
  if (s.searches.length === 0 && !queue.some(({ load }) => load?.needsSearch)) return { ready: queue, waiting: [] };
  const ready: WeighedRequest[] = [];
  const waiting: WeighedRequest[] = [];
  // The clients and tenants with a request that goes ahead, and those whose further requests must wait.
  const going = new Set<string | number | undefined>();
  const held = new Set<string | number | undefined>(s.searches.map(({ load }) => load?.group));
  const finished = new Set(s.searches.filter((request) => !s.prefetches.has(request)));
  for (const request of queue) {
    const { client, load } = request;
    if (load?.needsSearch === true && !held.has(client) && !held.has(load.group)) {
      held.add(load.group);
      const isNext = !going.has(client) && !going.has(load.group) && !isInFlight(r, load.group);
      if (isNext && s.searches.length < searchesMax) {
        s.searches = [...s.searches, request];
        s.prefetched.add(request);
        if (!startPrefetch(r, request, [request], { timestamp })) finished.add(request);
      }
    }
    const waits = held.has(client) || (held.has(load?.group) && !finished.has(request));
    if (waits) held.add(client);
    else going.add(client).add(load?.group);
    (waits ? waiting : ready).push(request);
  }
  return { ready, waiting };
}

/** Starts prefetches, and sets aside the requests that wait for one, with the later requests of their clients. */
export function withoutPrefetching<S>(r: Replica<S>, all: WeighedRequest[], timestamp: number): Divided {
  const searched = withoutSearching(r, all, timestamp);
  const { prefetches, prefetched, alertRows } = r.segments;
  const queue = searched.ready;
  if (prefetches.size + alertRows === 0 && !queue.some(({ load }) => load?.needsPrefetch)) return searched;
  const isLone = queue.length === 1 && r.head === r.applied && (queue[0]?.load?.work ?? 0) < loneWorkMax;
  const slice = newSlice(r);
  const counts = new Map<number, number>();
  const held = new Set<string>();
  const mustWait = (request: WeighedRequest): boolean => {
    const { load } = request;
    if (load === undefined) return false;
    const count = counts.get(load.group) ?? 0;
    if (!prefetched.has(request) && (load.needsPrefetch === true || (r.segments.alertRows > 0 && !isLone))) {
      if (count >= prefetchesMax.tenant || (prefetches.size >= prefetchesMax.total && count > 0)) return true;
      prefetched.add(request);
      startPrefetch(r, request, [request], { timestamp, slice });
    }
    if (prefetches.has(request)) counts.set(load.group, count + 1);
    return prefetches.has(request);
  };
  const ready: WeighedRequest[] = [];
  const waiting: WeighedRequest[] = [];
  for (const request of queue) {
    if (mustWait(request)) held.add(request.client);
    (held.has(request.client) ? waiting : ready).push(request);
  }
  return { ready, waiting: [...waiting, ...searched.waiting] };
}
