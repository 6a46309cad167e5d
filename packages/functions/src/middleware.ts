import { isRejection, type Rejection } from './definition.ts';

/** The members that a middleware adds. They are optional if it can also return nothing. */
export type Added<Returned> = [Exclude<Returned, Rejection | void>] extends [never]
  ? unknown
  : undefined extends Returned
    ? Partial<Exclude<Returned, Rejection | void>>
    : Exclude<Returned, Rejection>;

/** The context after a middleware has run. */
export type Extended<Context, Returned> = Omit<Context, keyof Added<Returned>> & Added<Returned>;

/** A middleware's rejection types. If it also returns `{}`, that type absorbs them, so any rejection is assumed. */
export type Rejections<Returned> = Rejection extends Returned ? Rejection : Extract<Returned, Rejection>;

type Handler = (context: object, input: unknown) => unknown;
/** Makes one handler of a middleware and the handler after it. */
type Compose = (middleware: Handler, handler: Handler) => Handler;

/** The stack frame that called a function such as `mutation`. */
export const callSite = (): string => new Error().stack?.split('\n')[3]?.trim() ?? '';

export const isAsync = (handler: object): boolean => Reflect.get(handler, Symbol.toStringTag) === 'AsyncFunction';

/**
 * Continues to the handler with what a middleware has returned. Throws for a value such as false or null, with which
 * the middleware probably meant to refuse the call.
 */
function proceed(returned: unknown, handler: Handler, context: object, input: unknown): unknown {
  if (returned === undefined) return handler(context, input);
  if (typeof returned !== 'object' || returned === null)
    throw new TypeError(`a middleware returned ${String(returned)}; return an object, reject(…) or nothing`);
  // Return a promise unchanged, like a rejection, so that the runner sees it and fails the call.
  if (isRejection(returned) || 'then' in returned) return returned;
  return handler(Object.assign({}, context, returned), input);
}

/**
 * Composes a middleware and a handler. If either is async, that function is returned instead, so that the runner
 * recognizes it and refuses to start it.
 */
export const composeSync: Compose = (middleware, handler) =>
  [middleware, handler].find(isAsync) ??
  ((context, input) => proceed(middleware(context, input), handler, context, input));

export const composeAsync: Compose = (middleware, handler) => async (context, input) =>
  proceed(await middleware(context, input), handler, context, input);

/**
 * Implements `use` for a function such as `mutation`. The definitions are ordinary ones, whose handlers run the
 * middleware first.
 */
export function middlewareFor<Use>(
  define: (input: never, handler: never, options: never) => object,
  compose: Compose,
): Use {
  const use = (middleware: Handler): unknown => {
    if (typeof middleware !== 'function') throw new TypeError('use: the middleware must be a function.');
    const extended = (input: never, handler: Handler, options: never): object => {
      // Pass an invalid handler on unchanged, so that `defineFunctions` reports it with the function's name.
      const composed = typeof handler === 'function' ? compose(middleware, handler) : handler;
      return { ...define(input, composed as never, options), site: callSite() };
    };
    return Object.assign(extended, { use: middlewareFor(extended, compose) });
  };
  return use as Use;
}
