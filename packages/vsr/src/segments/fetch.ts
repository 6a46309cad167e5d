import { assert, type Checksum, SegmentUnavailable } from '@kimberlite/base';
import { isSoleVoter, otherReplicas } from '../core/role.ts';
import { send } from '../core/send.ts';
import { awaitRest } from '../core/shares.ts';
import { segmentsPerMessageMax } from '../protocol/segmented-states.ts';
import { hasReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { isOverdue, isPastDelivery, nextToAsk, withTime } from '../retransmission/policy.ts';
import { armSegmentTimer, isKept, updateHeld } from './retention.ts';
import type { Rooted, SegmentFetch, SegmentRequest, Wanted } from './state.ts';

// Fetches segments by name, for state sync and for repair. A segment's name is the hash of its bytes, so any peer may
// supply any segment.

/** Requests in flight across all peers. This bounds the data that can delay a heartbeat or an ack. */
const requestsUsual = 4;
/**
 * The most requests beyond `requestsUsual` during state sync, to fill a link with long round trips. They are affordable
 * then, because no commit waits for a syncing replica's ack.
 */
const extraRequestsMax = 28;
/**
 * How much each prompt answer widens the window of requests in flight. The window then grows by a quarter per round
 * trip, too slowly to overshoot into timeouts.
 */
const extraPerAnswer = 1 / 4;
/** The delay that the extra requests may add to a link: half of the shortest failure timeout. */
const queuedUsMax = 100_000;
/** Late answers narrow the window only after their peer has given no prompt one for this long. */
const lateUsMin = 1_000_000;
/** The most answers from peers that may be waiting to be written. Answers that wait together share one disk sync. */
const storingMax = 32;
/** The most missing segments that the disk lists at once: enough to keep the requests and the disk busy. */
const listedMax = 2_048;
assert((requestsUsual + extraRequestsMax) * segmentsPerMessageMax <= listedMax / 2, 'half a list fills all requests');
/**
 * The most segments that are remembered from failed reads. The scan of the checkpoint that follows finds any others.
 */
const needsMax = 1_024;
/**
 * Two delays, in multiples of `repairTimeoutMs`: until an unanswered request goes to another peer, and until the
 * replica stops waiting for a silent peer.
 */
const requestTimeouts = 4;
const silenceTimeouts = 32;
assert(requestTimeouts < silenceTimeouts, 'a request expires before its peer counts as silent');

export const timeoutsUs = <S>(r: Replica<S>, count: number): number => count * r.timing.repairTimeoutMs * 1000;

/**
 * Arranges for work that threw `SegmentUnavailable` to be tried again, and returns the reason. Rethrows any other
 * error.
 */
export function awaitSegment<S>(r: Replica<S>, error: unknown, isCurrent: boolean): SegmentUnavailable['reason'] {
  if (!(error instanceof SegmentUnavailable)) throw error;
  if (error.reason === 'slow') awaitRest(r);
  else needSegment(r, error.segment, isCurrent);
  armSegmentTimer(r);
  return error.reason;
}

export function needSegment<S>(r: Replica<S>, name: Checksum, isCurrent: boolean): void {
  const { fetch: f, base } = r.segments;
  const known = f.needs.get(name);
  if (!r.execution.stateLoaded || (known === undefined && !isCurrent && f.needs.size >= needsMax)) return;
  const need = { firstUs: known?.firstUs ?? r.now, lastUs: r.now, isCurrent: isCurrent || known?.isCurrent === true };
  f.needs.set(name, need);
  if (need.isCurrent || r.now >= f.erasedUntilUs) want(r, name);
  // Schedule a check of the whole checkpoint that the state reads from, because damage rarely affects only one segment.
  if (known === undefined && base !== null) noteIncomplete(r, base);
  requestSegments(r);
}

/** Whether work on the current state has waited for one segment for so long that another primary should take over. */
export const waitsTooLong = <S>(r: Replica<S>): boolean =>
  [...r.segments.fetch.needs.values()].some(
    ({ isCurrent, firstUs, lastUs }) => isCurrent && lastUs - firstUs >= r.timing.forfeitMs * 1000,
  );

export function want<S>(r: Replica<S>, name: Checksum): void {
  const { wanted } = r.segments.fetch;
  if (!wanted.has(name)) wanted.set(name, { phase: 'queued', lacking: 0, sinceUs: r.now });
}

/** Schedules a walk through a checkpoint that lacks a segment. */
export function noteIncomplete<S>(r: Replica<S>, { ref, root }: Rooted): void {
  const f = r.segments.fetch;
  f.damaged = [...f.damaged.filter((each) => each.root !== root && isInUse(r, each)), { ref, root }];
}

const isInUse = <S>(r: Replica<S>, { ref, root }: Rooted): boolean =>
  root === r.segments.base?.root || isKept(r, ref.checksum);

/** Starts a walk through a checkpoint's segments, and abandons any other walk. */
export function beginWalk<S>(r: Replica<S>, { ref, root }: Rooted, isForLoading: boolean): void {
  const f = r.segments.fetch;
  if (f.walk !== null) abandonWalk(r);
  const isOfBase = !isForLoading && root === r.segments.base?.root;
  f.walk = { ref, root, id: ++f.walks, isForLoading, isOfBase, phase: 'due', unobtainable: new Set() };
  f.extraRequests = 0;
  f.fastestUs.clear();
  updateHeld(r);
}

/**
 * Stops fetching segments. An interrupted repair starts again later if its checkpoint is still in use. Work that waits
 * for a segment requests it again when its next attempt fails.
 */
export function abandonWalk<S>(r: Replica<S>): void {
  const f = r.segments.fetch;
  if (f.walk?.isForLoading === false) noteIncomplete(r, f.walk);
  if (f.check === 'walking' || f.loss !== null) f.check = 'due';
  f.walk = null;
  f.wanted.clear();
  updateHeld(r);
}

/** Continues the walk and the requests as far as their limits allow. */
export function requestSegments<S>(r: Replica<S>): void {
  const f = r.segments.fetch;
  continueWalk(r);
  if (f.walk === null && f.wanted.size + f.needs.size + f.requests.length === 0) return;
  armSegmentTimer(r);
  const all = otherReplicas(r);
  const up = all.filter((peer) => !hasReplica(r.detector.down, peer));
  let peers = up.length > 0 ? up : all;
  if (r.stateSync.syncing === null) f.extraRequests = 0;
  const requestsMax = requestsUsual + Math.floor(f.extraRequests);
  while (f.requests.length < requestsMax && f.storing < storingMax && r.now >= f.pausedUntilUs) {
    const peer = nextToAsk(r, peers, f.turn, f.unanswered);
    if (peer === null) return;
    if (requestFrom(r, peer)) f.turn += 1;
    else peers = peers.filter((other) => other !== peer);
  }
}

function continueWalk<S>(r: Replica<S>): void {
  const f = r.segments.fetch;
  if (f.walk === null) {
    const [next, ...rest] = f.damaged.filter((each) => isInUse(r, each));
    f.damaged = rest;
    if (next !== undefined) beginWalk(r, next, false);
  }
  if (f.walk?.phase !== 'due' || f.wanted.size - f.needs.size > listedMax / 2) return;
  f.walk = { ...f.walk, phase: 'listing' };
  r.out.push({ type: 'list-missing-segments', walk: f.walk.id, root: f.walk.root, countMax: listedMax });
}

/**
 * Requests a batch of missing segments from a peer, starting with those that a failed read is waiting for. Returns
 * false if there is nothing to ask this peer for.
 */
function requestFrom<S>(r: Replica<S>, peer: number): boolean {
  const f = r.segments.fetch;
  const names: Checksum[] = [];
  for (const name of [...f.needs.keys(), ...f.wanted.keys()]) {
    const wanted = f.wanted.get(name);
    if (wanted?.phase !== 'queued' || hasReplica(wanted.lacking, peer)) continue;
    f.wanted.set(name, { ...wanted, phase: 'requested' });
    if (names.push(name) === segmentsPerMessageMax) break;
  }
  if (names.length === 0) return false;
  f.requests = [...f.requests, { peer, names, sentUs: r.now }];
  send(r, peer, { type: 'request-segments', from: r.self, names });
  return true;
}

/** Queues again each of the named segments that is in the given phase. */
export function requeue(f: SegmentFetch, names: readonly Checksum[], phase: Wanted['phase']): void {
  for (const name of names) {
    const wanted = f.wanted.get(name);
    if (wanted?.phase === phase) f.wanted.set(name, { ...wanted, phase: 'queued' });
  }
}

/**
 * Ends a request that has been answered. If all of a peer's answers are much slower than its fastest, requests queue on
 * the link, and more of them would only add delay. If only some are, a busy event loop has delayed them, and more
 * requests keep the link in use meanwhile.
 */
export function endAnswered<S>(r: Replica<S>, request: SegmentRequest): void {
  const f = r.segments.fetch;
  const tookUs = r.now - request.sentUs;
  const fastestUs = Math.min(f.fastestUs.get(request.peer) ?? tookUs, tookUs);
  f.fastestUs.set(request.peer, fastestUs);
  const isPrompt = tookUs <= fastestUs + queuedUsMax;
  // Widen the window of requests only if it was full. Otherwise a prompt answer does not show that the link can carry
  // more.
  const isFull = f.requests.length >= requestsUsual + Math.floor(f.extraRequests);
  if (isPrompt) f.promptUs = withTime(f.promptUs, request.peer, r.now);
  const isQueued = r.now - (f.promptUs[request.peer] ?? 0) >= lateUsMin;
  if (isQueued) f.extraRequests = Math.max(0, f.extraRequests - extraPerAnswer);
  else if (isPrompt && isFull) f.extraRequests = Math.min(extraRequestsMax, f.extraRequests + extraPerAnswer);
  endRequest(f, request);
}

function endRequest(f: SegmentFetch, request: SegmentRequest): void {
  f.requests = f.requests.filter((other) => other !== request);
  requeue(f, request.names, 'requested');
}

/**
 * Ends overdue requests, so that other peers can be asked for their segments. The peer that did not answer is asked
 * again only when its answer can no longer be in transit.
 */
export function expireRequests<S>(r: Replica<S>): void {
  const f = r.segments.fetch;
  for (const request of f.requests) {
    if (r.now - request.sentUs < timeoutsUs(r, requestTimeouts)) continue;
    if (!isOverdue(r, request.peer, request.sentUs)) continue;
    f.unanswered = withTime(f.unanswered, request.peer, request.sentUs);
    f.extraRequests /= 2;
    endRequest(f, request);
  }
  for (const [name, { lastUs }] of f.needs) if (r.now - lastUs > timeoutsUs(r, silenceTimeouts)) f.needs.delete(name);
}

/** Removes and returns the names that every peer lacks, apart from peers that have long been silent. */
export function takeUnobtainable<S>(r: Replica<S>): readonly Checksum[] {
  const f = r.segments.fetch;
  const peers = otherReplicas(r);
  // Double the wait for each checkpoint that state sync failed to complete, because on a slow link a single answer may
  // take longer than the wait.
  const longAgoUs = r.now - timeoutsUs(r, silenceTimeouts * 2 ** f.incomplete.length);
  // A peer also counts as silent if it ignores only segment requests, because one whose disk hangs still answers pings.
  const ignoresRequests = (peer: number): boolean =>
    (f.answered[peer] ?? 0) < Math.min(longAgoUs, f.unanswered[peer] ?? 0);
  const isSilent = (peer: number): boolean => ignoresRequests(peer) || !isPastDelivery(r, peer, Math.max(1, longAgoUs));
  const names: Checksum[] = [];
  for (const [name, { phase, lacking, sinceUs }] of f.wanted) {
    // Give up on silent peers only if some peer has answered, or this is a sole voter. Without any answer, this replica
    // may be the one that is cut off.
    const hasWaited = sinceUs < longAgoUs && (lacking !== 0 || isSoleVoter(r));
    const isHopeless = (peer: number): boolean => hasReplica(lacking, peer) || (hasWaited && isSilent(peer));
    if (phase === 'queued' && peers.every(isHopeless)) names.push(name);
  }
  for (const name of names) f.wanted.delete(name);
  return names;
}
