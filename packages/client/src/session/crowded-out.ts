import type { KernelError, Outcome } from '@kimberlite/language';
import type { Call } from './call-records.ts';

// The commands of one op share limits, and a command that exceeds them is rejected without effect. The client can
// resend it transparently as long as no later call has taken effect.

/**
 * Whether a command is likely to exceed the limits that the commands of a request share. Later calls then wait for its
 * outcome.
 */
export const isLarge = ({ replyShare }: Call): boolean => replyShare >= 0.5;

export const isCrowdedOut = (error: KernelError): boolean => error.code === 'QuotaExceeded' && error.scope === 'batch';

/** Whether the call has changed nothing, and its next run is likely to succeed. */
export function mayRepeat({ isMutation }: Pick<Call, 'isMutation'>, outcome: Outcome): boolean {
  if (outcome.ok) return false;
  const { code, retryable } = outcome.error;
  // A mutation can also get a retryable `StateTransitionFailed` without having run, if it is chained to a Query that
  // has reached the limits of the op.
  const isPassing = code === 'Conflict' || (code === 'StateTransitionFailed' && retryable);
  return isCrowdedOut(outcome.error) || (isMutation && isPassing);
}
