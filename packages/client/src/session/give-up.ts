import { formatView } from '@kimberlite/base';
import { type CallFailure, type ClientErrorCode, failure } from './failure.ts';
import { diskFullText } from './refusals.ts';
import { certainlyNotAdmitted } from './request.ts';
import type { SessionState } from './session-state.ts';
import type { CallId } from './session-types.ts';

// Fails calls that have no reply yet: on a timeout, an abort, a missing token or a close.

/** The outcome is `unknown` if any transmission of the call's request may have been admitted. */
export function giveUp(
  state: SessionState,
  id: CallId,
  code: ClientErrorCode,
  why: string,
  details?: CallFailure['details'],
): void {
  const call = state.calls.find(id);
  if (call === undefined) return;
  const { at } = call;
  if (at !== null && 'query' in at) state.sender.cancel(at);
  const certain = at === null || 'query' in at || certainlyNotAdmitted(at);
  const text = certain ? why : `${why} The command was sent and may still take effect.`;
  state.calls.fail(call, { ...failure(code, certain ? 'not-applied' : 'unknown', text), ...(details && { details }) });
}

/**
 * Fails the calls whose deadline has passed. Only a `tick` sets `sent`, because it comes after the sockets were read:
 * after a stall of this process, the reply may be in the next frame.
 */
export function expire(state: SessionState, nowMs: number, sent: boolean): void {
  for (const id of state.calls.late(nowMs, sent)) {
    // A full disk does not affect reads.
    const isFull = state.refusals.isDiskFull(nowMs) && state.calls.find(id)?.type === 'command';
    const why = isFull ? diskFullText : `The call timed out: ${situation(state)}.`;
    giveUp(state, id, state.refusals.lateCode(isFull), why);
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
  for (const id of state.calls.ids()) {
    if (!isPatient || state.calls.find(id)?.deadlineMs !== Infinity)
      giveUp(state, id, 'Unauthenticated', `${problem}.`, details);
  }
}
