import { SegmentUnavailable } from '@kimberlite/base';
import { armTimer } from '../core/timers.ts';
import type { SearchSteps } from '../protocol/segmented-states.ts';
import type { Replica } from '../replica.ts';
import type { WeighedRequest } from '../requests/state.ts';

// A write that searches data on disk would block the replica, so that search runs in slices first. The primary does it while the
// request is queued, and a backup when it reaches the request in the log. This affects only the order and timing of work.

/** Tenants that search at once. Each keeps a state and a page of keys in memory. */
const searchesMax = 16;
/** One slice: a few milliseconds of work, or of reads. */
const slice = { stepsMax: 4, readUsMax: 2_000 } as const;
/** A backup this far behind searches in one piece. That holds up the primary, which would otherwise outrun it for good. */
const lagUsMax = 2_000_000;

export function startSearch<S>(r: Replica<S>, body: Uint8Array): SearchSteps | undefined {
  armTimer(r, 'search', 0);
  return r.segments.states?.searchAhead?.(() => r.execution.partial?.state ?? r.state, body, r.versions.inForce);
}

/** Whether the op with this timestamp may pause for a search. A serving primary must apply each op as it commits. */
export function mayDefer<S>(r: Replica<S>, timestamp: number): boolean {
  if (r.intake.serving || r.segments.base === null) return false;
  return (r.wal.entries.get(r.commit)?.header?.timestamp ?? timestamp) - timestamp <= lagUsMax;
}

const isInFlight = <S>(r: Replica<S>, tenant: number): boolean =>
  r.intake.prepared.some(
    ({ op, ordinary, bulkGroups }) => op > r.applied && (ordinary.has(tenant) || bulkGroups?.includes(tenant) === true),
  );

function forgetUnqueued<S>({ segments, intake }: Replica<S>): void {
  if (segments.searches.length === 0) return;
  segments.searches = segments.searches.filter(({ request }) => intake.queue.includes(request));
}

/**
 * Starts searches, and sets aside the requests that wait for one, with the later requests of their clients. A write could void
 * a search, so it starts after its tenant's earlier requests are applied, and the later ones wait until it is prepared.
 */
export function withoutSearching<S>(
  r: Replica<S>,
  queue: WeighedRequest[],
): { readonly ready: WeighedRequest[]; readonly searching: readonly WeighedRequest[] } {
  const s = r.segments;
  forgetUnqueued(r);
  if (s.searches.length === 0 && !queue.some(({ load }) => load?.needsSearch)) return { ready: queue, searching: [] };
  const ready: WeighedRequest[] = [];
  const searching: WeighedRequest[] = [];
  // Both hold clients and tenants.
  const going = new Set<string | number | undefined>();
  const held = new Set<string | number | undefined>(s.searches.map(({ request }) => request.load?.group));
  const finished = new Set(s.searches.flatMap(({ request, steps }) => (steps === undefined ? [request] : [])));
  for (const request of queue) {
    const { client, load } = request;
    if (load?.needsSearch === true && !held.has(client) && !held.has(load.group)) {
      held.add(load.group);
      const isNext = !going.has(client) && !going.has(load.group) && !isInFlight(r, load.group);
      if (isNext && s.searches.length < searchesMax)
        s.searches = [...s.searches, { request, steps: startSearch(r, request.body) }];
    }
    const waits = held.has(client) || (held.has(load?.group) && !finished.has(request));
    if (waits) held.add(client);
    else going.add(client).add(load?.group);
    (waits ? searching : ready).push(request);
  }
  return { ready, searching };
}

/** Returns the steps unless they have ended. */
function runSlice<S>(r: Replica<S>, steps: SearchSteps): SearchSteps | undefined {
  const { port, states } = r.segments;
  const untilUs = (port?.readUs() ?? 0) + slice.readUsMax;
  try {
    for (let count = 0; count < slice.stepsMax && (port?.readUs() ?? 0) < untilUs; count++)
      if (steps.next().done === true) return undefined;
    return steps;
  } catch (error) {
    // Applying the request meets the same segment, and waits for it.
    if (error instanceof SegmentUnavailable) return undefined;
    throw error;
  } finally {
    states?.trim();
  }
}

/** Runs one slice of the next search in turn. Returns false if that search is unfinished. */
export function continueSearch<S>(r: Replica<S>): boolean {
  const { segments: s, execution } = r;
  const { partial } = execution;
  forgetUnqueued(r);
  const next = s.searches.find(({ steps }) => steps !== undefined);
  const due = partial?.search ?? next?.steps;
  if (due === undefined) return true;
  const steps = runSlice(r, due);
  if (partial?.search !== undefined) {
    execution.partial = { ...partial, search: steps };
    // Searching counts as progress, so that a new primary does not forfeit meanwhile.
    r.detector.progress = { applied: r.applied, atUs: r.now };
  } else if (next !== undefined) s.searches = [...s.searches.filter((each) => each !== next), { ...next, steps }];
  armTimer(r, 'search', 0);
  return steps === undefined;
}
