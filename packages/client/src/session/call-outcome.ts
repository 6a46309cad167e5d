import { type CallFailure, failure } from './failure.ts';
import type { Refusal } from './refusals.ts';

// Decides between `not-applied` and `unknown`, for the SDK's session and for the gateway's flights.
//
// A caller repeats a `not-applied` write, so reporting that wrongly applies the write twice. A refusal only proves
// that one transmission of a request was not admitted. The outcome is therefore `unknown` while any other transmission
// may have been. For example, a primary commits an insert and the reply is lost. The request is sent again with a
// token that has fewer rights, and is denied, although the row exists.

/** Takes the failure of a call that has changed nothing, and makes it `unknown` if the call may have been admitted. */
export function withOutcome(problem: CallFailure, mayHaveRun: boolean): CallFailure {
  if (!mayHaveRun) return problem;
  const message = `${problem.message.replace(/\.?$/, '.')} The command was sent and may still take effect.`;
  return { ...problem, message, outcome: 'unknown', retryable: false };
}

export const permissionDenied = ({ code, message }: Pick<Refusal, 'code' | 'message'>): CallFailure =>
  failure(code ?? 'PermissionDenied', 'not-applied', message ?? 'the token does not allow this call');

/** Whether the refusal ends calls. After any other, such as `overloaded`, the whole request is sent again. */
export const isFinal = ({ reason, heap }: Refusal): boolean =>
  reason === 'denied' || reason === 'invalid' || reason === 'heap-full' || heap !== undefined;

/** The failure that a final refusal stands for, and the indexes of the commands that it names. */
function meaningOf(refusal: Refusal): [problem: CallFailure, indexes: readonly number[]] {
  const { reason, heap, denied = [], command = -1, message = `the cluster refused with "${reason}"` } = refusal;
  const outcome = 'not-applied';
  if (reason === 'denied') return [permissionDenied(refusal), denied];
  if (reason === 'invalid') return [{ code: 'InvalidCommand', message, outcome, retryable: false }, [command]];
  const { commands, ...use } = heap ?? { commands: [] };
  const isDisk = reason === 'disk-full';
  const details = { scope: isDisk ? 'disk' : 'heap', ...use };
  return [{ code: isDisk ? 'DiskFull' : 'QuotaExceeded', message, outcome, retryable: true, details }, commands];
}

/**
 * Decides which of a request's calls a final refusal fails, and with what failure. Only the calls that it names fail,
 * and the rest are resent in a shorter body. All calls fail if it names none or if the body must not change, which is
 * the default once the request may have been admitted.
 */
export function verdictOf<Call>(
  refusal: Refusal,
  calls: readonly Call[],
  mayHaveRun: boolean,
  canChangeBody: boolean = !mayHaveRun,
): { readonly failed: readonly Call[]; readonly problem: CallFailure } {
  const [problem, indexes] = meaningOf(refusal);
  const named = indexes.flatMap((index) => calls[index] ?? []);
  return { failed: canChangeBody && named.length > 0 ? named : calls, problem: withOutcome(problem, mayHaveRun) };
}
