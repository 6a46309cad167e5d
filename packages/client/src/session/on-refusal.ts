import { isFinal, verdictOf } from './call-outcome.ts';
import type { Call, Request } from './call-records.ts';
import type { Link } from './connections.ts';
import { type CallFailure, failure } from './failure.ts';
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

function failRefused(
  state: SessionState,
  link: Link,
  calls: readonly Call[],
  refusal: Refusal,
  mayHaveRun: boolean,
): void {
  const command = refusal.command ?? refusedCommand(refusal.message ?? '', link.version) ?? -1;
  const { failed, problem } = verdictOf({ ...refusal, command }, calls, mayHaveRun);
  for (const call of failed) {
    if (refusal.reason === 'invalid') reject(state, link, call, problem);
    else state.calls.fail(call, problem);
  }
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
    // Drop the connection, because it carries another copy of this request. That would be denied too, with indexes into
    // a body that has changed by then.
    state.links.drop(link, null, nowMs);
    return state.sender.loseWire();
  }
  request.onWire = 0;
  // Pass `true` to resend the request without the denied calls, even if an earlier transmission may have been admitted.
  // `dropDenied` explains why that is safe.
  const { failed, problem } = verdictOf(refusal, request.calls, !certainlyNotAdmitted(request), true);
  for (const call of failed) state.calls.fail(call, problem);
  state.flight.resendWithout(request, failed);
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
  const isInvalid = refusal.reason === 'invalid';
  // A final refusal fails the request's calls. The exception is an invalid session registration, which has no request
  // and no calls, and is retried after a pause.
  if (isFinal(refusal) && (request !== undefined || !isInvalid)) {
    if (request !== undefined) failRefused(state, link, request.calls, refusal, !certainlyNotAdmitted(request));
    if (!isInvalid) state.refusals.succeeded();
    state.flight.resendWanted = true;
    return;
  }
  // On a full disk, do not keep resending an emptied request just to use up its number. Even an empty batch cannot be
  // written, and reads would wait behind it.
  if (request !== undefined && refusal.reason === 'disk-full') request.fillsGap = false;
  retryRefused(state, refusal, nowMs);
  failOnFullDisk(state, refusal, request, nowMs);
}

/**
 * Handles a refusal for a full disk. A write waits while another replica may still take over. After that it fails if it
 * certainly was not admitted, so that later calls, above all reads, do not wait for disk space.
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
  if (!isFinal(refusal)) return retryRefused(state, refusal, nowMs);
  state.flight.queries.take(number);
  failRefused(state, link, [query.call], refusal, false);
}

/** Resends at once if the refusal names a newer view, and otherwise after a pause. */
function retryRefused(state: SessionState, refusal: Refusal, nowMs: number): void {
  state.flight.resendWanted = true;
  state.refusals.last = refusal;
  if (state.links.learn(refusal.view, refusal.primary)) return restartSending(state);
  state.refusals.pause(refusal, nowMs);
}
