import type { CallArguments } from '@kimberlite/client/internal';
import type { TypesOf } from './action-types.ts';
import type { CallTiming, MutationTransaction, StartOptions } from './context.ts';

/** The names of a module's functions of one kind. */
export type NameOfKind<App, Kind> = {
  [Name in keyof App & string]: App[Name] extends { readonly kind: Kind } ? Name : never;
}[keyof App & string];

/** The methods of `tx` that name a function of `App`. */
export interface CheckedTransaction<App> {
  /** `tx.start` for one of the module's actions. */
  start<Name extends NameOfKind<App, 'action'>>(
    action: Name,
    ...args: CallArguments<TypesOf<App[Name]>['input'], StartOptions>
  ): { readonly runId: string };
  /** `tx.schedule` for one of the module's mutations. */
  schedule<Name extends NameOfKind<App, 'mutation'>>(
    timer: string,
    timing: CallTiming,
    mutation: Name,
    ...input: CallArguments<TypesOf<App[Name]>['input'], never>
  ): ReturnType<MutationTransaction['schedule']>;
}

/**
 * Returns `tx`, with types that check the names and inputs of `start` and `schedule`. To return their result from a
 * handler of `App`, keep it in a variable with a declared type, because the type of `App` depends on what its handlers
 * return.
 * @example
 * const app = defineFunctions({
 *   order: mutation(z.int(), ({ tx }, id) => {
 *     checked<typeof app>(tx).start('charge', { id });
 *   }),
 *   charge,
 * });
 */
export function checked<App>(tx: MutationTransaction): CheckedTransaction<App> {
  return tx as CheckedTransaction<App>;
}
