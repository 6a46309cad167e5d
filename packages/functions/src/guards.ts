import type { PublicContext, QueryContext } from './context.ts';
import { isRejection, type Rejection } from './definition.ts';
import { isAsync } from './middleware.ts';

/** Allows a caller by returning nothing, or refuses with `reject(…)`. It may read rows, but must not write. */
export type Guard<Input, Denied = Rejection | void> = (context: PublicContext<QueryContext>, input: Input) => Denied;

/** The option that gives a query, a mutation or a channel its guard. */
export interface GuardOptions<Input, Denied> {
  /**
   * Decides who may call or subscribe, after the input is validated and before any middleware. Unlike a middleware, it
   * does not keep the viewers of a live query from sharing the handler's runs.
   */
  readonly guard?: Guard<Input, Denied>;
}

/**
 * Defines a guard that several functions and channels can use. It runs again for a subscriber only when a row that it
 * has read changes, so it must not depend on the time.
 * @example
 * const isMember = guard(({ tx, caller }, { room }: { room: string }) =>
 *   tx.table(members).get({ room, user: caller.id }) === null ? reject('NotAMember') : undefined,
 * );
 */
export const guard = <Input, Denied extends Rejection | void>(check: Guard<Input, Denied>): Guard<Input, Denied> =>
  check;

type Handler = (context: never, input: never) => unknown;

/** The two halves of a guarded handler. @internal */
export interface GuardedParts {
  /** Returns a rejection or undefined. */
  readonly guard: Handler;
  readonly handler: Handler;
}

/** It is a registered symbol, because the module may import another copy of this package than the node's. */
const partsMark = Symbol.for('kimberlite.guarded');

/** Undefined if the handler has no guard. @internal */
export const guardedParts = (handler: object): GuardedParts | undefined => Reflect.get(handler, partsMark);

/**
 * Returns one handler that runs the guard first. A caller that does not know about guards, such as a test or a node of
 * an earlier release, therefore still enforces it.
 * @internal
 */
export function withGuard<H>(kind: string, options: { readonly guard?: unknown }, given: H): H {
  // An undefined guard is refused too: it usually comes from a circular import, and would let everyone in.
  if (!('guard' in options)) return given;
  if (typeof options.guard !== 'function') throw new TypeError(`${kind}: the guard must be a function.`);
  if (isAsync(options.guard)) throw new TypeError(`${kind}: the guard must be synchronous.`);
  // Pass an invalid handler on unchanged, so that it is reported as without a guard.
  if (typeof given !== 'function' || isAsync(given)) return given;
  const [check, handler] = [options.guard as Handler, given as Handler];
  const guard: Handler = (context, input) => {
    const verdict = check(context, input);
    if (verdict === undefined || isRejection(verdict)) return verdict;
    throw new TypeError('the guard returned a value; return nothing to allow the caller, or reject(…) to refuse');
  };
  const whole: Handler = (context, input) => guard(context, input) ?? handler(context, input);
  return Object.assign(whole, { [partsMark]: { guard, handler } }) as H;
}
