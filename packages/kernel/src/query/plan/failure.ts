import type { KernelError } from '@kimberlite/language';

/**
 * Ends a query from within an expression. Scans and sinks have no results to carry an error, so the query catches this.
 */
export class ComputationFailure extends Error {
  readonly rejection: KernelError;

  constructor(rejection: KernelError) {
    super(rejection.message);
    this.rejection = rejection;
  }
}
