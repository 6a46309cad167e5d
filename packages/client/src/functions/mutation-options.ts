import type { WriteOptions } from '../calls/call-types.ts';
import type { CallerOptions } from './caller-options.ts';

/** Options for a call of a mutation. */
export interface MutationOptions extends WriteOptions, CallerOptions {
  /**
   * Makes the `idempotencyKey` remember only a commit. After a rejection, a later call with that key runs the mutation
   * again.
   * @default false
   */
  readonly retryRejected?: boolean | undefined;
}
