import type { Row } from '@kimberlite/kernel';
import type { QueryResult } from '../calls/call-types.ts';
import { invalidOption, isSignal, signalRule } from '../driver/call-options.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { onLeave } from '../watch/on-leave.ts';
import { follow } from './follower.ts';
import type { LiveOptions, LiveQueryInput, LiveResult, LiveSnapshot, LiveSource } from './live-types.ts';
import { StableRows } from './stable-rows.ts';

type Follow<R> = (publish: (result: QueryResult<R>) => void, signal: AbortSignal) => Promise<void>;

interface Subscriber {
  readonly notify: () => void;
  /** Also notified of a read that leaves the snapshot unchanged, which may be the first result of an iterator. */
  readonly isIterator: boolean;
}

const loading = { status: 'loading', rows: [] } as const;

/**
 * The current result of a query and each later one, across reconnects and failovers. Iterate with `for await`, or pass
 * {@link subscribe} and {@link getSnapshot} to React's `useSyncExternalStore`.
 *
 * All iterators and subscribers share one watch. Without any, a live query holds nothing open.
 */
export class LiveQuery<R = Row> implements AsyncIterable<LiveResult<R>> {
  private readonly follow: Follow<R>;
  private readonly signal: AbortSignal | undefined;
  private readonly subscribers = new Set<Subscriber>();
  private readonly rows = new StableRows<R>();
  private snapshot: LiveSnapshot<R> = loading;
  /** Stops following. Null while there are no subscribers, and after a failure. */
  private running: AbortController | null = null;
  /** False while the snapshot is left over from earlier subscribers. */
  private isCurrent = false;

  constructor(follow: Follow<R>, signal: AbortSignal | undefined) {
    this.follow = follow;
    this.signal = signal;
  }

  /**
   * Calls `listener` whenever the snapshot changes, and returns a function that unsubscribes. The first subscriber
   * starts the query, and the last one to leave stops it.
   * @example
   * const { status, rows, error } = useSyncExternalStore(live.subscribe, live.getSnapshot);
   */
  readonly subscribe = (listener: () => void): (() => void) => {
    if (typeof listener !== 'function') throw new TypeError('subscribe: the listener must be a function.');
    return this.add({ notify: listener, isIterator: false });
  };

  /** Returns the latest state, which is the same object until it changes. It does not start the query. */
  readonly getSnapshot = (): LiveSnapshot<R> => this.snapshot;

  /**
   * Yields the current result, then the latest one whenever it differs. A slow loop skips results. The loop ends when the
   * client closes, and throws a {@link KimberliteError} on a permanent failure.
   */
  [Symbol.asyncIterator](): AsyncGenerator<LiveResult<R>, undefined> {
    const left = new AbortController();
    return onLeave(this.results(left.signal), () => left.abort());
  }

  private async *results(left: AbortSignal): AsyncGenerator<LiveResult<R>, undefined> {
    let wake = (): void => {};
    const notify = (): void => wake();
    left.addEventListener('abort', notify);
    const unsubscribe = this.add({ notify, isIterator: true });
    try {
      let yielded: LiveResult<R> | null = null;
      while (!left.aborted) {
        const { snapshot } = this;
        if (snapshot.status === 'failed') {
          if (snapshot.error.code === 'Closed') break;
          throw snapshot.error;
        }
        if (snapshot.status === 'ready' && this.isCurrent && snapshot !== yielded) {
          yielded = snapshot;
          yield snapshot;
        } else {
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
      }
      return undefined;
    } finally {
      unsubscribe();
    }
  }

  private add(subscriber: Subscriber): () => void {
    this.subscribers.add(subscriber);
    if (this.subscribers.size === 1) this.start();
    return () => {
      if (!this.subscribers.delete(subscriber) || this.subscribers.size > 0) return;
      this.stop();
      // The next subscriber tries again, as after an error boundary resets.
      if (this.snapshot.status === 'failed') this.snapshot = loading;
    };
  }

  private start(): void {
    const running = new AbortController();
    const { signal } = running;
    const fail = (error: unknown): void => {
      if (!signal.aborted) this.fail(error);
    };
    const aborted = (): void =>
      fail(new KimberliteError(failure('Aborted', 'not-applied', 'The caller aborted the live query.')));
    this.running = running;
    // Deferred, so that a listener never runs before `subscribe` has returned.
    if (this.signal?.aborted === true) return queueMicrotask(aborted);
    this.signal?.addEventListener('abort', aborted);
    signal.addEventListener('abort', () => this.signal?.removeEventListener('abort', aborted));
    this.follow((result) => this.publish(result), signal).catch(fail);
  }

  private stop(): void {
    this.running?.abort();
    this.running = null;
    this.isCurrent = false;
  }

  private publish({ rows: fresh, cursor, position }: QueryResult<R>): void {
    const { snapshot } = this;
    const rows = this.rows.next(fresh);
    const more = cursor !== undefined;
    const isSame = snapshot.status === 'ready' && snapshot.rows === rows && snapshot.more === more;
    this.isCurrent = true;
    this.show(isSame ? snapshot : { status: 'ready', rows, more, position });
  }

  private fail(cause: unknown): void {
    const error =
      cause instanceof KimberliteError
        ? cause
        : new KimberliteError(failure('ProtocolError', 'not-applied', String(cause)));
    this.stop();
    this.show({ status: 'failed', rows: this.snapshot.rows, error });
  }

  private show(snapshot: LiveSnapshot<R>): void {
    const isChanged = snapshot !== this.snapshot;
    this.snapshot = snapshot;
    for (const subscriber of [...this.subscribers]) {
      const { notify, isIterator } = subscriber;
      try {
        if ((isChanged || isIterator) && this.subscribers.has(subscriber)) notify();
      } catch (error) {
        // Reported as uncaught, like the error of an event listener, so that the other subscribers still run.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}

/**
 * Creates the live query behind `Table.live`.
 * @throws `InvalidCommand` for an option or a query member that a live query does not support. The first read checks
 * the rest of the query.
 */
export function liveQuery<R, Query extends LiveQueryInput>(
  source: LiveSource<R, Query>,
  query: Query,
  options: LiveOptions = {},
): LiveQuery<R> {
  const problem = problemOf(source.name, query, options);
  if (problem !== null) throw new KimberliteError(invalidOption(problem));
  return new LiveQuery<R>((publish, signal) => follow(source, query, publish, signal), options.signal);
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function problemOf(table: unknown, query: unknown, options: unknown): string | null {
  if (!isObject(query) || !isObject(options)) return 'live: the query and the options must be objects';
  if (String(table).startsWith('$')) return `table: system table ${table} has no live queries; use query`;
  const member = ['at', 'cursor', 'explain'].find((name) => query[name] !== undefined);
  if (member !== undefined) return `${member}: a live query does not support it; omit it or use query`;
  const unknown = Object.keys(options).find((name) => name !== 'signal');
  if (unknown !== undefined) return `${unknown}: unknown option of a live query; the only option is signal`;
  return isSignal(options['signal']) ? null : `signal: ${signalRule}`;
}
