import type { CallFailure } from '../session/failure.ts';

/** Options for every read and write. */
export interface CallOptions {
  /**
   * Stops waiting and fails the call with `Aborted`. A write that was already sent may still take effect; check the
   * error's `outcome`.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Milliseconds allowed for the call, including retries. `Infinity` disables the timeout.
   * @default the `timeoutMs` passed to `connect`, or 30000
   */
  readonly timeoutMs?: number | undefined;
}

/**
 * Marks the options of a write whose result is urgent, and so waits neither for live queries nor for earlier results.
 */
export const urgent = Symbol('urgent');
export type InternalCallOptions = CallOptions & { readonly [urgent]?: true };

export const isDuration = (value: unknown): value is number => typeof value === 'number' && value >= 0;
export const durationRule = 'must be a non-negative number of milliseconds, or Infinity';

/** Plain JavaScript may pass an AbortController by mistake, which would crash the process when a listener is added. */
export const isSignal = (value: unknown): value is AbortSignal | undefined =>
  value === undefined || (typeof value === 'object' && value !== null && 'addEventListener' in value);
export const signalRule = 'must be an AbortSignal; for an AbortController, pass controller.signal';

/** The failure for an invalid option, which is found before anything is sent. */
export const invalidOption = (message: string): CallFailure => ({
  code: 'InvalidCommand',
  message,
  retryable: false,
  outcome: 'not-applied',
});
