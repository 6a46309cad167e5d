import type { KernelError } from '@kimberlite/kernel';
import type { WatchedChange } from '@kimberlite/wire/client';
import { answerOf, levelOf } from '../calls/read-results.ts';
import { invalidOption } from '../driver/call-options.ts';
import { liveOptionsProblem } from '../live/live-options.ts';
import { type Follow, LiveStore } from '../live/live-store.ts';
import type { LiveOptions } from '../live/live-types.ts';
import { restarting } from '../live/restarting.ts';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { Watch } from '../watch/watch.ts';
import type { FunctionCalls } from './function-calls.ts';
import { decodeFailure } from './results.ts';
import { decodeValue } from './values.ts';

/** The state of a live call. After a failure, `value` holds the last result, if there was one. */
export type LiveCallSnapshot<T> =
  | { readonly status: 'loading'; readonly value?: undefined; readonly error?: undefined }
  | { readonly status: 'ready'; readonly value: T; readonly position: number; readonly error?: undefined }
  | { readonly status: 'failed'; readonly value: T | undefined; readonly error: KimberliteError };

interface EncodedResult {
  readonly json: string;
  readonly position: number;
}

const loading = { status: 'loading' } as const;

/**
 * The current result of a query function and each later one, across reconnects and failovers. Iterate with `for await`, or pass
 * {@link subscribe} and {@link getSnapshot} to React's `useSyncExternalStore`.
 *
 * All iterators and subscribers share one watch. Without any, a live call holds nothing open.
 */
export class LiveCall<T> implements AsyncIterable<T> {
  private readonly store: LiveStore<EncodedResult, LiveCallSnapshot<T>>;

  constructor(follow: Follow<EncodedResult>, signal: AbortSignal | undefined) {
    let lastJson: string | undefined;
    this.store = new LiveStore<EncodedResult, LiveCallSnapshot<T>>({
      follow,
      signal,
      loading,
      ready: ({ json, position }, last) => {
        // After a reconnect, the replica does not know the last result.
        if (last.status === 'ready' && json === lastJson) return last;
        lastJson = json;
        return { status: 'ready', value: decodeValue(json) as T, position };
      },
      failed: (error, { value }) => ({ status: 'failed', value, error }),
    });
  }

  /**
   * Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes. The first subscriber
   * starts the call, and the last one to leave stops it.
   * @example
   * const { status, value, error } = useSyncExternalStore(live.subscribe, live.getSnapshot);
   */
  readonly subscribe = (listener: () => void): (() => void) => this.store.subscribe(listener);

  /** Returns the latest state, which is the same object until it changes. It does not start the call. */
  readonly getSnapshot = (): LiveCallSnapshot<T> => this.store.snapshot;

  /**
   * Yields the current result, then the latest one whenever it differs. A slow loop skips results. The loop ends when the
   * client closes, and throws a {@link KimberliteError} if the function fails.
   */
  [Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    return this.store.iterate(({ value }) => value);
  }
}

function resultOf({ position, after }: WatchedChange): EncodedResult {
  const error = after?.['error'];
  if (typeof error === 'string') throw new KimberliteError(decodeFailure(rejection(JSON.parse(error) as KernelError)));
  return { json: String(after?.['json']), position };
}

/**
 * Creates the live call behind a query function's `live`. A replica runs the function only once it has reached the watch's
 * position, which starts at a linearizable read and advances with each result. So results never go back in time.
 * @throws `InvalidCommand` for an unknown option
 */
export function liveCall<T>(calls: FunctionCalls, name: string, input: string, options: LiveOptions = {}): LiveCall<T> {
  const problem = liveOptionsProblem(options);
  if (problem !== null) throw new KimberliteError(invalidOption(problem));
  const { driver } = calls;
  const body = calls.queryBody(name, input);
  const follow: Follow<EncodedResult> = (publish, stopped) =>
    restarting(async (signal) => {
      // This read runs no handler.
      const { answer } = answerOf(await driver.query(calls.queryBody(null, ''), levelOf(), { signal }));
      const start = Promise.resolve({ driver: driver.watches(), body, after: answer.position });
      for await (const change of new Watch(start, (change) => change, signal))
        if (!signal.aborted) publish(resultOf(change));
    }, stopped);
  return new LiveCall<T>(follow, options.signal);
}
