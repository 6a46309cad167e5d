import type { KernelError } from '@kimberlite/language';
import type { WatchedChange } from '@kimberlite/wire/client';
import { answerText } from '../calls/named-calls.ts';
import { answerOf } from '../calls/read-results.ts';
import { invalidOption } from '../driver/call-options.ts';
import { liveOptionsProblem } from '../live/live-options.ts';
import { type Follow, LiveStore } from '../live/live-store.ts';
import type { LiveOptions, RoundSource } from '../live/live-types.ts';
import { inRounds } from '../live/rounds.ts';
import { type Subscribe, subscriber } from '../live/subscribe.ts';
import { closedFailure, KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { FunctionCalls } from './function-calls.ts';
import { decodeFailure } from './results.ts';
import { decodeValue } from './values.ts';

/** The state of a live call. While it fails, `value` holds the last result, if there was one. */
export type LiveCallSnapshot<T> =
  | { readonly status: 'loading'; readonly value?: undefined; readonly error?: undefined }
  | { readonly status: 'ready'; readonly value: T; readonly position: number; readonly error?: undefined }
  | { readonly status: 'failed'; readonly value: T | undefined; readonly error: KimberliteError };

interface EncodedResult {
  readonly json: string;
  readonly position: number;
}

type CallStore<T> = Pick<LiveStore<never, LiveCallSnapshot<T>>, 'subscribe' | 'read' | 'iterate'>;

export const loading = { status: 'loading' } as const;

/**
 * The current result of a query function and each later one, across reconnects and failovers. Iterate with `for await`,
 * or pass {@link subscribe} and {@link getSnapshot} to React's `useSyncExternalStore`.
 *
 * A client's live queries of one tenant always show one position, and include the client's writes once those have
 * resolved, unless they have `mayLag`. All iterators and subscribers share one watch. Without any, a live call holds
 * nothing open.
 */
export class LiveCall<T> implements AsyncIterable<T> {
  private readonly store: CallStore<T>;

  constructor(follow: Follow<EncodedResult> | CallStore<T>, signal?: AbortSignal) {
    this.store = typeof follow === 'function' ? storeOf(follow, signal) : follow;
  }

  /**
   * Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes. The first subscriber
   * starts the call, and the last one to leave stops it. After an error, it recovers once the cause is gone.
   * @example
   * const { status, value, error } = useSyncExternalStore(live.subscribe, live.getSnapshot);
   */
  readonly subscribe: Subscribe<LiveCallSnapshot<T>> = subscriber(
    (listener) => this.store.subscribe(listener),
    () => this.getSnapshot(),
  );

  /** Returns the latest state, which is the same object until it changes. It does not start the call. */
  readonly getSnapshot = (): LiveCallSnapshot<T> => this.store.read();

  /**
   * Yields the current result, then the latest one whenever it differs. A slow loop skips results. The loop ends when
   * the client closes, and throws a {@link KimberliteError} if the function fails.
   */
  [Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    return this.store.iterate(({ value }) => value);
  }
}

export const errorOf = (error: KernelError): KimberliteError => new KimberliteError(decodeFailure(rejection(error)));

function resultOf({ position, after }: WatchedChange): EncodedResult {
  const error = after?.['error'];
  if (typeof error === 'string') throw errorOf(JSON.parse(error) as KernelError);
  return { json: String(after?.['json']), position };
}

/**
 * Checks a live call's options, and returns their abort signal.
 * @throws `InvalidCommand` for an unknown option
 */
export function signalOf(options: LiveOptions = {}): AbortSignal | undefined {
  const problem = liveOptionsProblem(options);
  if (problem !== null) throw new KimberliteError(invalidOption(problem));
  return options.signal;
}

/**
 * Creates the live call behind a query function's `live`.
 * @throws `InvalidCommand` for an unknown option
 */
export function liveCall<T>(calls: FunctionCalls, name: string, input: string, options?: LiveOptions): LiveCall<T> {
  const signal = signalOf(options);
  const { driver, tenantId } = calls;
  const body = calls.queryBody(name, input);
  // A query without a name runs no handler, and only gives the position to start at.
  const startBody = calls.queryBody(null, '');
  const source: RoundSource<EncodedResult> = {
    driver,
    tenantId,
    body,
    startBody,
    resultOf: (answer, position) => ({ json: String(answerText(answer)), position }),
    errorOf,
  };
  // The fallback for an older node that cannot update live queries together in rounds. It opens a watch, on which the
  // node sends each result as a change.
  const asWatch: Follow<EncodedResult> = async (sink, signal) => {
    const { answer } = answerOf(await driver.startQuery(startBody, tenantId));
    if (signal.aborted) return;
    const watches = driver.watches();
    await new Promise((resolve, reject) => {
      const failed = (why = closedFailure()): void => reject(new KimberliteError(why));
      const changes = (changes: readonly WatchedChange[]): void => {
        try {
          for (const change of changes) if (!signal.aborted) sink.ready(resultOf(change))();
          watches.taken(watch);
        } catch (error) {
          reject(error);
        }
      };
      const watch = watches.open(
        body,
        answer.position,
        { changes, altered: () => {}, failed, closed: failed },
        tenantId,
      );
      signal.addEventListener('abort', () => resolve(watches.end(watch)));
    });
  };
  return new LiveCall(
    inRounds(() => source, asWatch, options?.mayLag),
    signal,
  );
}

function storeOf<T>(follow: Follow<EncodedResult>, signal: AbortSignal | undefined): CallStore<T> {
  let lastJson: string | undefined;
  return new LiveStore<EncodedResult, LiveCallSnapshot<T>>({
    follow,
    signal,
    loading,
    ready: ({ json, position }, last) => {
      // Ignore an unchanged result, which a replica sends after a reconnect because it does not know the last one.
      if (last.status === 'ready' && json === lastJson) return last;
      lastJson = json;
      return { status: 'ready', value: decodeValue(json) as T, position };
    },
    failed: (error, { value }) => ({ status: 'failed', value, error }),
  });
}
