import type { Call, Request } from './call-records.ts';
import type { Link } from './connections.ts';
import { failDenied, permissionDenied } from './denial.ts';
import { type CallFailure, failure } from './failure.ts';
import { failRefusedGrowth } from './heap-refusal.ts';
import { withMissingFeature } from './missing-feature.ts';
import { diskFullText, type Refusal, type Reply } from './refusals.ts';
import { refusedCommand } from './legacy/released-wording.ts';
import { certainlyNotAdmitted } from './request.ts';
import { restartSending, type SessionState } from './session-state.ts';

// Handles a node's refusal to admit a request or run a query: the calls either fail or are sent again.

/** Fails a call as invalid, and names the release that it needs if the node lacks a feature. */
export function reject(state: SessionState, link: Link, call: Call, problem: CallFailure): void {
  const missing = state.dialect.missingOfCall(call, problem, link.version);
  state.calls.fail(call, missing === null ? problem : withMissingFeature(problem, missing));
}

export function onDenied(
  state: SessionState,
  link: Link,
  { session, number, refusal }: Extract<Reply, { type: 'refused' }>,
  nowMs: number,
): void {
  const request = session === state.sender.session ? state.flight.requests.get(number) : undefined;
  if (request === undefined || link !== state.links.active) return;
  if (request.lost > request.lostElsewhere) {
    // A second copy on this connection would be denied too, with indexes into a body that has changed by then.
    state.links.drop(link, null, nowMs);
    return state.sender.loseWire();
  }
  request.onWire = 0;
  state.flight.resendWithout(request, failDenied(state.calls, request, refusal));
}

export function onRefused(
  state: SessionState,
  link: Link,
  { session, number, refusal }: Extract<Reply, { type: 'refused' }>,
  nowMs: number,
): void {
  if (session !== state.sender.session) return;
  if (number === 0) state.sender.registrationSentMs = null;
  const request = state.flight.requests.get(number);
  if (request !== undefined && request.onWire > 0) request.onWire--;
  if (refusal.reason === 'heap-full' || refusal.heap) {
    if (request !== undefined) failRefusedGrowth(state.calls, request, refusal);
    state.refusals.succeeded();
    state.flight.resendWanted = true;
    return;
  }
  // Reads must not wait for an empty batch that cannot be written.
  if (request !== undefined && refusal.reason === 'disk-full') request.fillsGap = false;
  if (refusal.reason === 'invalid' && request !== undefined) {
    const certain = certainlyNotAdmitted(request) ? 'not-applied' : 'unknown';
    const message = refusal.message ?? 'the primary rejected the request as invalid';
    // Only the first invalid command of a batch fails. The others are sent again.
    const index = refusal.command ?? refusedCommand(message, link.version);
    const named = certain === 'not-applied' && index !== undefined && request.calls[index];
    for (const call of named ? [named] : request.calls) {
      reject(state, link, call, { code: 'InvalidCommand', message, retryable: false, outcome: certain });
    }
    state.flight.resendWanted = true;
    return;
  }
  retryRefused(state, refusal, nowMs);
  failOnFullDisk(state, refusal, request, nowMs);
}

/**
 * A write waits while another replica may still take over. After that it fails if it certainly was not admitted, so
 * that later calls, above all reads, do not wait for disk space.
 */
function failOnFullDisk(state: SessionState, refusal: Refusal, request: Request | undefined, nowMs: number): void {
  if (!state.refusals.diskStaysFull(refusal, nowMs)) return;
  if (request !== undefined && !certainlyNotAdmitted(request)) return;
  const { queue } = state.calls;
  // If the registration was refused there is no request, so fail the commands that wait for the session.
  const calls = request?.calls ?? (queue.peek()?.type === 'command' ? queue.batch() : []);
  for (const call of calls) state.calls.fail(call, failure('DiskFull', 'not-applied', diskFullText));
}

export function onQueryRefused(state: SessionState, link: Link, number: number, refusal: Refusal, nowMs: number): void {
  const query = state.flight.queries.get(number);
  if (query === undefined) return;
  query.onWire = false;
  if (refusal.reason === 'denied') {
    state.flight.queries.take(number);
    return state.calls.fail(query.call, permissionDenied(refusal));
  }
  if (refusal.reason === 'invalid') {
    state.flight.queries.take(number);
    const message = refusal.message ?? 'the replica rejected the query as invalid';
    return reject(state, link, query.call, {
      code: 'InvalidCommand',
      message,
      retryable: false,
      outcome: 'not-applied',
    });
  }
  retryRefused(state, refusal, nowMs);
}

/** Resends at once if the refusal names a newer view, and otherwise after a pause. */
function retryRefused(state: SessionState, refusal: Refusal, nowMs: number): void {
  state.flight.resendWanted = true;
  state.refusals.last = refusal;
  if (state.links.learn(refusal.view, refusal.primary)) return restartSending(state);
  state.refusals.pause(refusal, nowMs);
}
