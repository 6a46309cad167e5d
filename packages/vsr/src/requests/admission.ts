import { assert, type ClientId, isInForce, prepareBody, requestQueueBytesMax, requestQueueMax } from '@kimberlite/base';
import { fitsShare } from '@kimberlite/base/internal';
import { isNormalPrimary } from '../core/role.ts';
import { notify, refusal, refuseRequest } from '../core/send.ts';
import { armTimer } from '../core/timers.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { decodeBatch, requestBytes, senderBytesMax } from '../protocol/batch.ts';
import type { ClientRequest, RefusalReason } from '../protocol/client-messages.ts';
import { systemClient, systemRequest } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';
import { withoutPrefetching } from '../segments/prefetch-queue.ts';
import { type Excess, fitOp, withWaitingFirst } from '../space/fit-op.ts';
import { checkpointBytes } from '../space/state.ts';
import { postponeDue } from './due-commands.ts';
import { canExpand, expandBatch, leastUsedFirst, mayOverlap, withoutResting } from './expansion.ts';
import { takeFairBatch } from './fair-queue.ts';
import { OpLoad } from './op-load.ts';
import { chargePace, withoutPaced } from './pace.ts';
import {
  type Admission,
  admissionKey,
  createDue,
  type IntakeState,
  type Queued,
  type WeighedRequest,
} from './state.ts';

// The primary's request queue. It bounds waiting requests and releases each session's requests in number order.

/**
 * A session may use as much of the queue as remains free. One flooding client gets half and two get a third each, so
 * capacity remains for the next client. A tenant may use a multiple of that, however many sessions it has.
 */
export function isQueueFull(total: IntakeState, request: WeighedRequest, session: Queued = nothingQueued): boolean {
  const exceeds = ({ queuedCount, queuedBytes }: Queued, multiple: number): boolean =>
    !fitsShare(queuedCount + 1, requestQueueMax - total.queuedCount, multiple) ||
    !fitsShare(queuedBytes + requestBytes(request), requestQueueBytesMax - total.queuedBytes, multiple);
  const tenant = request.load && total.queuedByGroup.get(request.load.group);
  return exceeds(session, 1) || (tenant !== undefined && exceeds(tenant, tenantMultiple));
}

/**
 * A tenant may queue this many times the capacity that remains free. A lone tenant thus leaves an eighth of the queue,
 * which holds several of the largest requests.
 */
const tenantMultiple = 7;

export function weighed<S>(r: Replica<S>, request: ClientRequest): WeighedRequest {
  const load = request.number === 0 ? undefined : r.machine.weigh?.(r.state, request);
  if (load === undefined) return request;
  const { client, session, number, floor, checksum, body, caller, callers } = request;
  const sender = r.machine.describeSender?.(request, r.versions.inForce);
  assert((sender?.length ?? 0) <= senderBytesMax, 'a request fits into a prepare with its sender');
  return { client, session, number, floor, checksum, body, caller, callers, sender, load };
}

const nothingQueued: Readonly<Queued> = { queuedCount: 0, queuedBytes: 0 };

/** Updates the total, tenant and session counts when a request enters (1) or leaves (-1) the queue. */
function countQueued<S>(r: Replica<S>, admission: Admission, request: WeighedRequest, by: 1 | -1): void {
  if (request.load !== undefined) countInTenant(r.intake, request.load.group, by, by * requestBytes(request));
  if (by === 1) noteTenant(r, request.load?.group ?? 0);
  for (const queued of [r.intake, admission]) {
    queued.queuedCount += by;
    queued.queuedBytes += by * requestBytes(request);
  }
  assert(
    admission.queuedCount >= 0 && admission.queuedCount <= r.intake.queuedCount,
    'the queued count of a session is between 0 and the total',
  );
}

/** How long bulk ops stay small after two consecutive requests came from different tenants. */
const sharedForUs = 2_000_000;

function noteTenant<S>({ intake, now }: Replica<S>, tenant: number): void {
  if (tenant === 0 || tenant === intake.lastGroup) return;
  if (intake.lastGroup !== 0) intake.sharedUntilUs = now + sharedForUs;
  intake.lastGroup = tenant;
}

function countInTenant({ queuedByGroup }: IntakeState, tenant: number, count: number, bytes: number): void {
  const { queuedCount, queuedBytes } = queuedByGroup.get(tenant) ?? nothingQueued;
  if (queuedCount + count === 0) queuedByGroup.delete(tenant);
  else queuedByGroup.set(tenant, { queuedCount: queuedCount + count, queuedBytes: queuedBytes + bytes });
}

function admissionOf<S>(r: Replica<S>, request: ClientRequest): Admission {
  const key = admissionKey(request);
  const known = r.intake.admissions.get(key);
  if (known !== undefined) return known;
  const entry = r.clientTable.sessions.get(request.client);
  const executed =
    entry !== undefined && entry.session === request.session ? Math.max(entry.executed, entry.floor - 1) : 0;
  const admission: Admission = {
    next: request.session === 0 ? 0 : executed + 1,
    inFlight: new Set(),
    waiting: new Map(),
    ...nothingQueued,
  };
  r.intake.admissions.set(key, admission);
  return admission;
}

function admissionOfQueued<S>(r: Replica<S>, request: ClientRequest): Admission {
  const admission = r.intake.admissions.get(admissionKey(request));
  assert(admission !== undefined, 'every queued request has an admission record');
  return admission;
}

/** Queues the request if it is its session's next; a later one waits for the gap to close, an earlier one is stale. */
export function admit<S>(r: Replica<S>, request: WeighedRequest): void {
  assert(r.intake.serving, 'only a serving primary admits requests');
  const admission = admissionOf(r, request);
  // The client has abandoned numbers below its floor, so do not wait for them.
  if (request.session !== 0) raiseNext(r, admission, request.floor);
  if (request.number < admission.next) return;
  assert(!admission.waiting.has(request.number), 'a request is admitted once');
  countQueued(r, admission, request, 1);
  if (request.number > admission.next) r.mark('waits-for-predecessor');
  admission.waiting.set(request.number, request);
  queueWaiting(r, admission);
}

/**
 * Handles a resent request that is waiting for an earlier one. If its floor has risen, the client has abandoned the
 * numbers below the floor, so the request stops waiting for them.
 */
export function stopWaiting<S>(r: Replica<S>, request: ClientRequest, admission: Admission | undefined): void {
  if (admission === undefined || !admission.waiting.has(request.number)) return;
  raiseNext(r, admission, request.floor);
  queueWaiting(r, admission);
}

/** Queues waiting requests whose predecessors have all arrived. */
function queueWaiting<S>(r: Replica<S>, admission: Admission): void {
  for (;;) {
    const next = admission.waiting.get(admission.next);
    if (next === undefined) break;
    admission.waiting.delete(admission.next);
    admission.inFlight.add(admission.next);
    admission.next++;
    r.intake.queue.push(next);
  }
}

function raiseNext<S>(r: Replica<S>, admission: Admission, floor: number): void {
  if (floor <= admission.next) return;
  admission.next = floor;
  for (const [number, request] of admission.waiting) {
    if (number >= floor) continue;
    admission.waiting.delete(number);
    countQueued(r, admission, request, -1);
  }
}

/**
 * Takes the requests of the next op. There are none if all must wait for an op in the pipeline. A scheduled `command`
 * that needs expansion comes first, so that neither it nor the requests can keep the other waiting.
 */
export function takeBatch<S>(
  r: Replica<S>,
  timestamp: number,
  command: Uint8Array | null = null,
): readonly ClientRequest[] {
  const load = new OpLoad(r.intake.prepared, r.applied, r.now < r.intake.sharedUntilUs);
  const { ready: allowed, paced } = withoutPaced(r, r.intake.queue);
  const { ready: rested, resting } = withoutResting(r, allowed, timestamp);
  const { ready: fetched, waiting } = withoutPrefetching(r, rested, timestamp);
  const { ready, passed } = withWaitingFirst(r, fetched);
  load.holdFor(ready, mayOverlap(r));
  const { batch: fair, rest } = takeFairBatch(ready, load);
  const isExpanded = command !== null || (fair.some((request) => request.load?.needsExpansion) && canExpand(r));
  const batch = isExpanded ? leastUsedFirst(r, fair) : fair;
  const { count, logged, excess } = fitOp(r, timestamp, isExpanded ? expandBatch(r, timestamp, command, batch) : batch);
  if (excess !== undefined) {
    if (command !== null) postponeDue(r, command);
    else if (r.space.wantedBytes === null) refuseExcess(r, batch[0] as WeighedRequest, excess);
    return [];
  }
  const taken = count - (command === null ? 0 : 1);
  r.intake.prepared = load.preparedAs(r.head + 1, isExpanded);
  for (const tenant of load.largeTenants) r.shares.startBulk(tenant, r.now / 1000);
  r.intake.queue =
    taken === batch.length && passed.length + waiting.length + resting.length + paced.length === 0
      ? rest
      : [...paced, ...batch.slice(taken), ...rest, ...passed, ...waiting, ...resting];
  const dequeued = batch.slice(0, taken);
  for (const request of dequeued) countQueued(r, admissionOfQueued(r, request), request, -1);
  if (taken > 0) chargePace(r, dequeued, logged);
  if (load.isGap && logged.length === 0) return [systemRequest(r.hasher, { type: 'nothing' })];
  return isInForce('logged-senders', r.versions.inForce) ? logged : logged.map(withoutSender);
}

/**
 * Refuses a request that the disks cannot store even though all reclaimable space has been freed. The later requests of
 * its session are refused too.
 */
function refuseExcess<S>(r: Replica<S>, request: WeighedRequest, { bytes, commands }: Excess): void {
  const admission = admissionOfQueued(r, request);
  const usedBytes = checkpointBytes(r);
  const [neededBytes, limitBytes] = [bytes - usedBytes, Math.max(0, Math.floor(r.space.limitBytes - usedBytes))];
  const heap = { commands, usedBytes: 0, neededBytes, limitBytes };
  const message = `the write would rewrite up to ${Math.ceil(neededBytes / 2 ** 20)} MiB, and the disks have ${Math.floor(limitBytes / 2 ** 20)} MiB for that; change fewer rows at once, drop tables or enlarge the volumes`;
  const { client, session, number } = request;
  r.mark('op-refused-for-space');
  notify(r, client, { type: 'refused', session, number, refusal: { heap, ...refusal(r, 'disk-full', message) } });
  const isOwn = (each: ClientRequest): boolean => each.client === client && each.session === session;
  for (const each of r.intake.queue.filter(isOwn)) {
    if (each !== request) refuseRequest(r, each, 'overloaded');
    dequeueRefused(r, each);
  }
  r.intake.queue = r.intake.queue.filter((each) => !isOwn(each));
  if (admission.inFlight.size === 0 && admission.waiting.size === 0) r.intake.admissions.delete(admissionKey(request));
  armTimer(r, 'rest', 0);
}

function dequeueRefused<S>(r: Replica<S>, request: WeighedRequest): void {
  const admission = admissionOfQueued(r, request);
  admission.inFlight.delete(request.number);
  countQueued(r, admission, request, -1);
  // Let the session resend this number.
  admission.next = Math.min(admission.next, request.number);
}

const withoutSender = (request: ClientRequest): ClientRequest =>
  request.sender === undefined ? request : { ...request, sender: undefined };

/**
 * Starts serving. It first indexes all unapplied requests, including inherited ones, so that a retry is not prepared
 * twice.
 */
export function openAdmission<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r) || r.intake.serving || r.applied < r.commit || !r.execution.stateLoaded || mayHaveDiverged(r))
    return;
  if (r.head > r.applied) r.mark('inherited-requests-indexed');
  for (let op = r.applied + 1; op <= r.head; op++) {
    const prepare = r.wal.bodies.get(op);
    assert(prepare !== undefined, () => `the primary serves without op ${op}`);
    const batch = decodeBatch(prepareBody(prepare));
    assert(batch.ok, () => `op ${op} holds no batch`);
    for (const request of batch.value) {
      if (request.client === systemClient) continue;
      const admission = admissionOf(r, request);
      admission.inFlight.add(request.number);
      admission.next = Math.max(admission.next, request.number + 1);
    }
  }
  r.intake.due = createDue();
  r.intake.prepared = [];
  r.space.wantedBytes = r.space.waitingClient = null;
  r.intake.serving = true;
}

/** Stops tracking an applied request, which the session table now covers. */
export function releaseRequest<S>(r: Replica<S>, request: ClientRequest): void {
  if (r.intake.admissions.size === 0) return;
  const key = admissionKey(request);
  const admission = r.intake.admissions.get(key);
  if (admission === undefined) return;
  admission.inFlight.delete(request.number);
  if (admission.inFlight.size === 0 && admission.waiting.size === 0) r.intake.admissions.delete(key);
}

/** Refuses all queued and waiting requests. None was prepared, so clients can safely retry. */
export function refuseQueued<S>(r: Replica<S>, reason: RefusalReason): void {
  if (r.intake.queue.length > 0) r.mark('queued-then-refused');
  for (const request of r.intake.queue) {
    refuseRequest(r, request, reason);
    dequeueRefused(r, request);
  }
  r.intake.queue = [];
  refuseWaiting(r, reason);
  for (const [key, admission] of r.intake.admissions)
    if (admission.inFlight.size === 0) r.intake.admissions.delete(key);
  assert(r.intake.queuedCount === 0 && r.intake.queuedBytes === 0, 'the queue is empty after all requests are refused');
}

/**
 * Refuses requests that wait for a predecessor. The client may be gone and never resend it, and they must not occupy
 * the queue forever.
 */
export function refuseWaiting<S>(r: Replica<S>, reason: RefusalReason): void {
  if (r.intake.queuedCount === r.intake.queue.length) return;
  for (const [key, admission] of r.intake.admissions) {
    for (const request of admission.waiting.values()) {
      refuseRequest(r, request, reason);
      countQueued(r, admission, request, -1);
    }
    admission.waiting.clear();
    if (admission.inFlight.size === 0) r.intake.admissions.delete(key);
  }
}

/** Forgets one client's requests that wait for a predecessor. A client that reconnects sends them again. */
export function dropWaiting<S>(r: Replica<S>, client: ClientId): void {
  const entry = r.clientTable.sessions.get(client);
  if (entry === undefined) return;
  const key = admissionKey({ client, session: entry.session });
  const admission = r.intake.admissions.get(key);
  if (admission === undefined) return;
  for (const request of admission.waiting.values()) countQueued(r, admission, request, -1);
  admission.waiting.clear();
  if (admission.inFlight.size === 0) r.intake.admissions.delete(key);
}
