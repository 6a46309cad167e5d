import type { LiveOptions } from '../live/live-types.ts';
import type { FunctionCalls, FunctionOptions } from './function-calls.ts';
import type { FunctionsApi, SubscribeOptions } from './function-types.ts';
import { liveCall } from './live-call.ts';
import { encodeInput, finishCall } from './results.ts';
import { subscribe } from './subscription.ts';

/**
 * Whether a member of the API can stand for a function. Promises, `JSON.stringify` and UI frameworks probe objects for
 * other members, which must be undefined.
 */
const isFunctionName = (name: string): boolean =>
  /^([A-Za-z]|_(batch|channel)$)/.test(name) && name !== 'then' && name !== 'toJSON';

/** Creates a live call from an encoded input. */
type Live = (name: string, input: string, options?: LiveOptions) => unknown;
type Subscribe = (name: string, input: string, options?: SubscribeOptions) => unknown;
type Calls = Pick<FunctionCalls, 'call'>;

/** The member of the API for one function. */
function memberOf(calls: Calls, live: Live, open: Subscribe, name: string): unknown {
  const call = (input?: unknown, options?: FunctionOptions): Promise<unknown> => {
    try {
      return calls.call(name, encodeInput(input), options, finishCall);
    } catch (error) {
      return Promise.reject(error);
    }
  };
  call.live = (input?: unknown, options?: LiveOptions): unknown => live(name, encodeInput(input), options);
  call.subscribe = (input?: unknown, options?: SubscribeOptions): unknown => open(name, encodeInput(input), options);
  return call;
}

/** Returns an object with a member for any function name, because the client has only the module's type. */
export function apiOf<App>(calls: Calls, live: Live, open: Subscribe): FunctionsApi<App> {
  const members: Record<string | symbol, unknown> = {};
  const get = (_: object, name: string | symbol): unknown =>
    members[name] ??
    (typeof name === 'string' && isFunctionName(name)
      ? (members[name] = memberOf(calls, live, open, name))
      : undefined);
  return new Proxy(members, { get }) as FunctionsApi<App>;
}

export const createApi = <App>(calls: FunctionCalls): FunctionsApi<App> =>
  apiOf(
    calls,
    (name, input, options) => liveCall(calls, name, input, options),
    (name, input, options) => {
      const { subscription, use } = subscribe(name, input, options, { whenShown: (show) => show() });
      use(calls);
      return subscription;
    },
  );
