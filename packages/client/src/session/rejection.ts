import type { KernelError } from '@kimberlite/language';
import type { CallFailure } from './failure.ts';

/** Converts a rejection by the state machine, after which the command certainly changed nothing. */
export function rejection(error: KernelError, position?: number): CallFailure {
  const { code, message, retryable, ...details } = error;
  return {
    code,
    message,
    retryable,
    outcome: 'not-applied',
    details,
    ...(position === undefined ? {} : { position }),
  };
}
