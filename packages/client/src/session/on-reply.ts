import { type RequestNumber, type SessionNumber, unreachable } from '@kimberlite/base';
import { decodeOutcomes, decodeQueryAnswer } from '@kimberlite/wire/client';
import type { Call } from './call-records.ts';
import type { Link } from './connections.ts';
import { crowdedOutFrom } from './crowded-out.ts';
import { failure } from './failure.ts';
import { onDenied, onQueryRefused, onRefused, reject } from './on-refusal.ts';
import type { Reply } from './refusals.ts';
import { rejection } from './rejection.ts';
import { answeredCalls, certainlyNotAdmitted } from './request.ts';
import { noSession } from './sender.ts';
import type { SessionState } from './session-state.ts';

// Settles calls from the replies to requests and queries.

export function onReply(state: SessionState, link: Link, reply: Reply, nowMs: number): void {
  switch (reply.type) {
    case 'registered':
      if (state.sender.registered(reply.session)) state.refusals.wrote();
      return;
    case 'outcome':
      return onOutcome(state, link, reply, nowMs);
    case 'answer':
      return onAnswer(state, link, reply, nowMs);
    case 'refused':
      if (reply.refusal.reason === 'denied') return onDenied(state, link, reply, nowMs);
      return onRefused(state, link, reply, nowMs);
    case 'query-refused':
      return onQueryRefused(state, link, reply.query, reply.refusal, nowMs);
    case 'evicted':
      return onEvicted(state, reply.session);
    case 'mismatch':
      return onMismatch(state, reply.session, reply.number);
    default:
      return unreachable(reply);
  }
}

function onOutcome(state: SessionState, link: Link, reply: Extract<Reply, { type: 'outcome' }>, nowMs: number): void {
  const request = reply.session === state.sender.session ? state.flight.requests.get(reply.number) : undefined;
  if (request === undefined) return;
  state.flight.forget(request);
  state.flight.noteReply(request, nowMs);
  state.flight.noteOp(reply.op);
  state.links.answered(nowMs - request.sentMs);
  state.refusals.wrote();
  const outcomes = decodeOutcomes(reply.body);
  const calls = outcomes.ok ? answeredCalls(request, outcomes.value.length) : [];
  if (!outcomes.ok || outcomes.value.length !== calls.length) {
    const text = `cannot decode the reply: ${outcomes.ok ? 'the number of outcomes does not match the request' : outcomes.error.message}`;
    for (const call of request.calls) state.calls.fail(call, failure('ProtocolError', 'unknown', text));
    return;
  }
  if (request.replyShare > 0) state.calls.queue.sizes?.learn(calls, outcomes.value, reply.body.length);
  const end = state.flight.isLastIssued(request) ? crowdedOutFrom(outcomes.value) : calls.length;
  if (end < calls.length) state.calls.requeue(calls.slice(end));
  calls.forEach((call, i) => {
    const outcome = i < end ? outcomes.value[i] : undefined;
    if (outcome?.ok === true) state.calls.settle(call, { type: 'outcome', outcome });
    else if (outcome !== undefined) reject(state, link, call, rejection(outcome.error, outcome.position));
  });
}

function onAnswer(state: SessionState, link: Link, reply: Extract<Reply, { type: 'answer' }>, nowMs: number): void {
  const query = state.flight.queries.take(reply.query);
  if (query === undefined) return;
  state.flight.noteReply(query, nowMs);
  state.flight.noteOp(reply.op);
  state.refusals.succeeded();
  const answer = decodeQueryAnswer(reply.body);
  if (!answer.ok) {
    return state.calls.fail(
      query.call,
      failure('ProtocolError', 'not-applied', `cannot decode the query result: ${answer.error.message}`),
    );
  }
  if (!answer.value.ok) return reject(state, link, query.call, rejection(answer.value.error));
  const staleForUs = reply.staleForUs ?? null;
  state.calls.settle(query.call, { type: 'answer', answer: answer.value.value, op: reply.op, staleForUs });
}

/** Calls that may have been admitted fail with an unknown outcome. The rest are sent again in a new session. */
function onEvicted(state: SessionState, session: SessionNumber): void {
  if (session !== state.sender.session || session === noSession) return;
  const again: Call[] = [];
  // Requests run in order, so none can have run after one that was never admitted.
  let isAfterGap = false;
  for (const request of state.flight.requests.values()) {
    isAfterGap ||= certainlyNotAdmitted(request);
    if (isAfterGap) {
      again.push(...request.calls);
      continue;
    }
    const text =
      'The session was evicted while the command was in flight (too many clients, idle for too long, or a token for another identity). Check whether it took effect, or retry with its idempotency key.';
    for (const call of request.calls) state.calls.fail(call, failure('SessionEvicted', 'unknown', text));
  }
  for (const { call } of state.flight.queries.values()) again.push(call);
  state.flight.clear();
  state.calls.requeue(again);
  state.sender.evicted();
  state.refusals.startOver();
}

/**
 * The cluster ran another body under this request number: a denied batch had already run, or there is a bug. The
 * outcomes cannot be learned.
 */
function onMismatch(state: SessionState, session: SessionNumber, number: RequestNumber): void {
  const request = session === state.sender.session ? state.flight.requests.get(number) : undefined;
  if (request === undefined) return;
  state.flight.forget(request);
  const problem =
    request.earlierBodies === undefined
      ? failure(
          'ProtocolError',
          'unknown',
          `Request ${number} of session ${session} was already used with a different body.`,
        )
      : failure(
          'PermissionDenied',
          'unknown',
          'The command ran in a batch whose results the current token may not read. Check whether it took effect.',
        );
  for (const call of request.calls) state.calls.fail(call, problem);
}
