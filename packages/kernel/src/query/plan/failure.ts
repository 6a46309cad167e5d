import type { KernelError } from '@kimberlite/language';

/**
 * Thrown when an expression fails, for example by overflow. The scanning code in between cannot return an error, so the
 * query's top level catches this and returns `rejection`.
 */
export class ComputationFailure extends Error {
  readonly rejection: KernelError;

  constructor(rejection: KernelError) {
    super(rejection.message);
    this.rejection = rejection;
  }
}
