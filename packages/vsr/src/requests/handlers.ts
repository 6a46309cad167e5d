import { randomChance, requestBodyBytesMax, unreachable } from '@kimberlite/base';
import { clockVerdict } from '../clock/agreement.ts';
import { notify, refuseRequest } from '../core/send.ts';
import { awaitRest } from '../core/shares.ts';
import { armTimer, disarm } from '../core/timers.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import { systemClient } from '../protocol/system-op.ts';
import { resumeAnswers } from '../reads/answers.ts';
import { wantRound } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { replyOutcome, replySession } from '../sessions/replies.ts';
import { sessionFacts, sessionRow } from '../sessions/rules.ts';
import { admit, isQueueFull, refuseWaiting, stopWaiting, weighed } from './admission.ts';
import { isHeld } from './fences.ts';
import { whyNotServing } from './serving.ts';
import { admissionKey, type WeighedRequest } from './state.ts';

/** Why the request is invalid in any state, or null if it is well formed. */
function malformed(request: ClientRequest): string | null {
  if (request.client === systemClient) return 'this client id is reserved';
  const register = request.session === 0;
  if (register !== (request.number === 0)) return 'session and request number must both be 0 or both be nonzero';
  if (register && request.body.length > 0) return 'a registration must have an empty body';
  if (request.body.length > requestBodyBytesMax)
    return `the request is too large: ${request.body.length} bytes, limit ${requestBodyBytesMax}; split it`;
  return null;
}

/** Admits all requests before preparing, so that they share a batch. */
export function onClientRequests<S>(r: Replica<S>, requests: readonly ClientRequest[]): void {
  for (const request of requests) onClientRequest(r, request);
  startPrepares(r);
}

function weighIfReadable<S>(r: Replica<S>, request: ClientRequest): WeighedRequest | null {
  try {
    return weighed(r, request);
  } catch (error) {
    awaitSegment(r, error, true);
    return null;
  }
}

/**
 * Whether a tenant that is fenced for a move has queued too much. Its requests cannot leave the queue, so it gets only
 * one session's share, which leaves space for the command that ends the fence.
 */
function exceedsHeldShare<S>(r: Replica<S>, request: WeighedRequest): boolean {
  const queued = request.load && r.intake.queuedByGroup.get(request.load.group);
  return queued !== undefined && isQueueFull(r.intake, request, queued) && isHeld(r, request, r.clock.timestamp);
}

function onClientRequest<S>(r: Replica<S>, request: ClientRequest): void {
  const wrong = malformed(request);
  if (wrong !== null) return refuseRequest(r, request, 'invalid', wrong);
  const reason = whyNotServing(r);
  if (reason !== null) return refuseRequest(r, request, reason);
  const admission = r.intake.admissions.get(admissionKey(request));
  const inFlight = (admission?.inFlight.has(request.number) || admission?.waiting.has(request.number)) ?? false;
  const candidate = inFlight ? request : weighIfReadable(r, request);
  if (candidate === null) return refuseRequest(r, request, 'recovering');
  if (isQueueFull(r.intake, candidate, admission)) refuseWaiting(r, 'overloaded');
  const queueFull = isQueueFull(r.intake, candidate, admission) || exceedsHeldShare(r, candidate);
  const { primary } = sessionRow(sessionFacts(r, request, { inFlight, queueFull }));
  switch (primary) {
    case 'resend-session':
      r.mark('session-told-again');
      return replySession(r, request);
    case 'resend-outcome': {
      r.mark('outcome-told-again');
      const outcome = r.clientTable.sessions.get(request.client)?.outcomes.get(request.number);
      if (outcome !== undefined) replyOutcome(r, request, outcome);
      return;
    }
    case 'evicted':
      r.mark('evicted');
      // Send the refusal before the eviction notice, which alone would leave the outcome unknown. A client that sent
      // the request only once then knows that it did not run, and can retry it.
      refuseRequest(r, request, 'window-full');
      return notify(r, request.client, { type: 'evicted', session: request.session });
    case 'mismatch': {
      r.mark('mismatch');
      const { session, number } = request;
      return notify(r, request.client, { type: 'mismatch', session, number });
    }
    case 'window-full':
    case 'overloaded':
      r.mark(primary);
      return refuseRequest(r, request, primary);
    case 'silence':
      r.mark(r.applied < request.session ? 'session-unknown-yet' : 'below-floor');
      return;
    case 'ignore':
      return stopWaiting(r, request, admission);
    case 'admit':
      if (r.wal.diskFull) {
        r.mark('disk-full-refused');
        return refuseRequest(r, request, 'disk-full');
      }
      if (clockVerdict(r).type !== 'agreed') {
        r.mark('clock-unsynchronized');
        wantRound(r);
        return refuseRequest(r, request, 'clock-unsynchronized');
      }
      return admit(r, candidate);
    default:
      return unreachable(primary);
  }
}

/** Continues the requests and queries that were held back because their caller had run a slow handler. */
export function onRestTimer<S>(r: Replica<S>): void {
  disarm(r, 'rest');
  resumeAnswers(r);
  const hasQueries = r.reading.answering.running.size > 0;
  if (hasQueries) armTimer(r, 'answer', 0);
  // Let queries go first half of the time. A slow handler delays the next one, so queries would starve if requests
  // always went first.
  if (hasQueries && randomChance(r.random, 1 / 2)) awaitRest(r);
  else startPrepares(r);
}

export function onDueTimer<S>(r: Replica<S>): void {
  r.intake.due.changed = true;
  startPrepares(r);
}
