import { formatView } from '@kimberlite/base';
import { withOutcome } from './call-outcome.ts';
import type { Call } from './call-records.ts';
import { type CallFailure, type ClientErrorCode, failure } from './failure.ts';
import { diskFullText } from './refusals.ts';
import { certainlyNotAdmitted } from './request.ts';
import type { SessionState } from './session-state.ts';

// Fails calls that have no reply yet: on a timeout, an abort, a missing token or a close.

/** Fails a call. The outcome is `unknown` if any transmission of the call's request may have been admitted. */
export function giveUp(
  state: SessionState,
  call: Call | undefined,
  code: ClientErrorCode,
  why: string,
  details?: CallFailure['details'],
): void {
  if (call === undefined) return;
  const { at } = call;
  if (at !== null && 'query' in at) state.sender.cancel(at);
  const certain = at === null || 'query' in at || certainlyNotAdmitted(at);
  const problem = { ...failure(code, 'not-applied', why), ...(details && { details }) };
  state.calls.fail(call, withOutcome(problem, !certain));
}

/**
 * Fails the queued calls whose deadline has passed and, with `sent`, also those in flight. Only a `tick` passes `sent`,
 * because a tick comes after the sockets were read: after a stall of this process, a reply may be waiting unread.
 */
export function expire(state: SessionState, nowMs: number, sent: boolean): void {
  for (const call of state.calls.late(nowMs, sent)) {
    // A full disk does not affect reads.
    const isFull = state.refusals.isDiskFull(nowMs) && call.type === 'command';
    const why = isFull ? diskFullText : `The call timed out: ${situation(state)}.`;
    giveUp(state, call, state.refusals.lateCode(isFull), why);
  }
}

/** Describes why calls are not answered, for the message of a timeout. */
function situation(state: SessionState): string {
  const { active, known } = state.links;
  if (state.refusals.last !== null) {
    const { reason, message } = state.refusals.last;
    return `the cluster refused with "${reason}"${message === undefined ? '' : ` (${message})`}`;
  }
  if (state.options.credentials?.current() === null) return 'the token function has not returned';
  const troubles = state.policy.troubles().join('; ') || 'still connecting';
  if (active === null) return `no endpoint answers (${troubles})`;
  if (!state.links.isPrimary(active))
    return `${active.endpoint} answers, but primary ${known?.primary} of ${formatView(known?.view ?? 0)} is unreachable (${troubles})`;
  return `${active.endpoint} has not replied`;
}

/** Fails the waiting calls if they need a new connection and there is no token for it. */
export function requireToken(state: SessionState): void {
  const problem = state.calls.size === 0 ? null : state.options.credentials?.request();
  if (typeof problem !== 'string' || state.links.toPrimary() !== null) return;
  const details = state.options.credentials?.isProblemTemporary?.() === true ? { temporary: true } : undefined;
  const isPatient = state.options.credentials?.keepsCalls;
  if (isPatient && state.calls.nextDeadlineMs === Infinity) return;
  for (const call of state.calls.values()) {
    if (!isPatient || call.deadlineMs !== Infinity) giveUp(state, call, 'Unauthenticated', `${problem}.`, details);
  }
}
