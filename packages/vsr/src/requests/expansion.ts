import {
  assert,
  isInForce,
  prepareBody,
  prepareBodyBytesMax,
  requestBodyBytesMax,
  requestsPerPrepareMax,
} from '@kimberlite/base';
import { awaitRest, mustRest, type Sent, senderKey } from '../core/shares.ts';
import { decodeBatch, emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { OpInFlight, ProposedOp, ProposedRequest } from '../protocol/state-machine.ts';
import { decodeSystemOp, systemClient, systemRequest } from '../protocol/system-op.ts';
import type { DueAnswer } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { followsHalt, sessionFacts, sessionRow } from '../sessions/rules.ts';
import { waitingForFences } from './fences.ts';
import type { WeighedRequest } from './state.ts';
import { armTimer } from '../core/timers.ts';

// The state machine may replace the bodies of an op's requests before the primary prepares it, which is called
// expansion. For example, a mutation call is replaced by the writes that it made. A request keeps the client's
// checksum, so the session table recognises a retry whatever another expansion would give.

export const canExpand = <S>(r: Replica<S>): boolean =>
  r.machine.expand !== undefined && isInForce('expanded-requests', r.versions.inForce);

/**
 * Whether an op may be expanded while the one before it replicates. The `go-on` timer runs after each expansion, so
 * that the primary handles messages between two.
 */
export const mayOverlap = <S>(r: Replica<S>): boolean =>
  r.head === r.applied + 1 &&
  isInForce('logged-runs', r.versions.inForce) &&
  !r.armed.has('go-on') &&
  !r.shares.hasSlowCallers &&
  r.intake.queuedByGroup.size === 1;

/** Scheduled commands can be of any tenant, so together they count as one caller. */
const scheduler: Sent = { client: systemClient };

/** Whether a scheduled command must wait because a handler has been slow. If so, the replica looks again soon. */
export function schedulerRests<S>(r: Replica<S>): boolean {
  const rests = mustRest(r, 0, scheduler);
  if (rests) awaitRest(r);
  return rests;
}

/**
 * The age range in which an unanswered query is overdue, and holds back its client's later mutations. A query older
 * than `max` is waiting for something other than those writes, so holding them back would not help.
 */
const overdueUs = { min: 50_000, max: 2_000_000 } as const;

/**
 * Whether the request follows a query of its client that is overdue. Every write makes a captured state costlier to
 * read, so such a query might otherwise never catch up.
 */
function followsOverdueQuery<S>(r: Replica<S>, { client, number }: ClientRequest): boolean {
  const { waiting, running } = r.reading.answering;
  const isOverdue = ({ query, takenUs }: DueAnswer<S>): boolean =>
    query.after < number && r.now - takenUs > overdueUs.min && r.now - takenUs < overdueUs.max;
  const [unstarted] = waiting.get(client)?.values() ?? [];
  const [oldest] = running.of(client)?.values() ?? [];
  if (unstarted !== undefined && isOverdue(unstarted)) return true;
  return oldest?.slices === 1 && oldest.run.runsHandler === true && isOverdue(oldest.due);
}

/**
 * Sets aside each request that must wait because of slow handlers or a fence, with the later requests of its client.
 */
export function withoutResting<S>(
  r: Replica<S>,
  queue: WeighedRequest[],
  timestamp: number,
): { readonly ready: WeighedRequest[]; readonly resting: readonly WeighedRequest[] } {
  const { count, running } = r.reading.answering;
  const fenced = waitingForFences(r, queue, timestamp);
  if (!r.shares.hasSlowCallers && count + running.size === 0 && fenced.size === 0) return { ready: queue, resting: [] };
  const clients = new Set<string>();
  const ready: WeighedRequest[] = [];
  const resting: WeighedRequest[] = [];
  for (const request of queue) {
    const { client, load } = request;
    const mustWait =
      load?.needsExpansion === true
        ? mustRest(r, load.group, request) || followsOverdueQuery(r, request)
        : load?.isBulk === true && r.shares.holdsBulk(load.group, r.now / 1000);
    if (mustWait || fenced.has(request)) clients.add(client);
    (clients.has(client) ? resting : ready).push(request);
  }
  if (resting.length > 0) awaitRest(r);
  return { ready, resting };
}

/** How many of each tenant's first requests are ordered ahead of all tenants' remaining requests. */
const leadingRequests = 4;

/**
 * Orders a batch for expansion, which may stop before the last request. Clients whose callers have used less time (a
 * lower rank) come first. Within a rank, each tenant's first `leadingRequests` requests come first, because while ops
 * commit slowly a tenant can have a long backlog although it has used little time. The rest keep their order, because
 * each change of tenant costs the state machine time.
 */
export function leastUsedFirst<S>(r: Replica<S>, batch: readonly WeighedRequest[]): readonly WeighedRequest[] {
  const clients = new Map<string, { readonly rank: number; tier: number }>();
  const counts = new Map<number, number>();
  const places = batch.map((request) => {
    const tenant = request.load?.group ?? 0;
    const count = counts.get(tenant) ?? 0;
    counts.set(tenant, count + 1);
    let client = clients.get(request.client);
    if (client === undefined) {
      client = { rank: r.shares.rank(tenant, senderKey(request), r.now / 1000), tier: 0 };
      clients.set(request.client, client);
    }
    // Tier 0 leads, and tier 1 is the backlog. A client's tier never falls, so its requests keep their order across
    // tenants.
    client.tier = Math.max(client.tier, count < leadingRequests ? 0 : 1);
    return { request, rank: client.rank, tier: client.tier };
  });
  if (clients.size < 2) return batch;
  return places.sort((a, b) => a.rank - b.rank || a.tier - b.tier).map(({ request }) => request);
}

function charger<S>(r: Replica<S>): NonNullable<ProposedOp['spent']> {
  // The clock is read only once per step, so add up the handlers' times from there.
  let endMs = r.now / 1000;
  return (request, tookMs, longestMs) => {
    const tenant = request.load?.group ?? 0;
    const caller = senderKey(request);
    endMs += tookMs;
    r.shares.charge(tenant, caller, tookMs, r.now / 1000);
    r.shares.noteHandler(tenant, caller, longestMs, endMs);
  };
}

/** Returns the request, flagged `isSkipped` or `isHalted` if the session table already shows that it will not run. */
function withVerdict<S>(r: Replica<S>, request: WeighedRequest): ProposedRequest {
  const { apply } = sessionRow(sessionFacts(r, request, { inFlight: false, queueFull: false }));
  if (apply !== 'run') return { isSkipped: true, ...request };
  return followsHalt(r, request) ? { isHalted: true, ...request } : request;
}

function opsInFlight<S>(r: Replica<S>): OpInFlight[] {
  const version = r.versions.inForce;
  const ops: OpInFlight[] = [];
  for (let op = r.applied + 1; op <= r.head && isInForce('logged-runs', version); op++) {
    const prepare = r.wal.bodies.get(op);
    const batch = prepare && decodeBatch(prepareBody(prepare));
    if (prepare === undefined || !batch?.ok) break;
    const requests = batch.value.flatMap((request): ProposedRequest | never[] => {
      if (request.client !== systemClient) return withVerdict(r, request);
      const system = decodeSystemOp(request.body);
      return system?.type === 'command' ? { ...request, body: system.body } : [];
    });
    ops.push({ op, timestamp: prepare.header.timestamp, version, requests });
  }
  return ops;
}

/**
 * The requests to log: the scheduled `command` if there is one, and then as many of the batch as were expanded and fit.
 * There is at least one.
 */
export function expandBatch<S>(
  r: Replica<S>,
  timestamp: number,
  command: Uint8Array | null,
  batch: readonly WeighedRequest[],
): ClientRequest[] {
  const requests = batch.map((each) => withVerdict(r, each));
  if (command !== null) requests.unshift({ client: systemClient, checksum: r.hasher(command), body: command });
  const op = {
    op: r.head + 1,
    timestamp,
    version: r.versions.inForce,
    requests,
    inFlight: opsInFlight(r),
    isGrowthStopped: r.intake.isGrowthStopped,
    fullHeap: r.intake.fullHeap,
    spent: charger(r),
  };
  const bodies = r.machine.expand?.(r.state, op) ?? [];
  if (isInForce('logged-runs', op.version)) armTimer(r, 'go-on', 0);
  const logged: ClientRequest[] = [];
  let bytes = emptyBatchBytes;
  for (const body of bodies.slice(0, requestsPerPrepareMax)) {
    const given = batch[logged.length - (command === null ? 0 : 1)];
    const request = given === undefined ? systemRequest(r.hasher, { type: 'command', body }) : withBody(given, body);
    assert(request.body.length <= requestBodyBytesMax, 'an expanded body is within the limit of a request');
    bytes += requestBytes(request);
    if (bytes > prepareBodyBytesMax) break;
    logged.push(request);
  }
  assert(logged.length > 0 && logged.length <= requests.length, 'an expansion gives bodies for the first requests');
  return logged;
}

const withBody = (
  { client, session, number, floor, checksum, sender }: ClientRequest,
  body: Uint8Array,
): ClientRequest => ({
  client,
  session,
  number,
  floor,
  checksum,
  body,
  sender,
});
