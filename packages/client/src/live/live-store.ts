import { backoffMs } from '@kimberlite/base';
import { type ErrorCode, failure, KimberliteError } from '../session/failure.ts';
import { inBackground, type Timer } from '../transport/timers.ts';
import { onLeave } from '../watch/on-leave.ts';
import { fingerprint } from './stable-rows.ts';

/** Each method changes the snapshot, and returns a function that notifies the subscribers. */
export interface Sink<Result> {
  /** Shows a result and notifies at once, for an application that constructs a live query itself. */
  (result: Result): void;
  readonly ready: (result: Result) => () => void;
  readonly failed: (error: unknown) => () => void;
  /** There is no current result. */
  readonly loading: () => () => void;
}

/** Shows each result until `signal` aborts. Rejects on an error that ends it. */
export type Follow<Result> = (sink: Sink<Result>, signal: AbortSignal) => Promise<void>;

/**
 * Errors that end a live query for good, because no change of the data or the module can fix them. After any other
 * error it restarts, with a delay from `retryMs` up to `retryMsMax`.
 */
const finalCodes: readonly ErrorCode[] = [
  'Closed',
  'Aborted',
  'InvalidCommand',
  'RequestTooLarge',
  'Unauthenticated',
  'PermissionDenied',
];
const retryMs = 1_000;
const retryMsMax = 10_000;

interface Status {
  readonly status: 'loading' | 'ready' | 'failed';
  readonly error?: KimberliteError | undefined;
}

type Ready<Snapshot> = Extract<Snapshot, { readonly status: 'ready' }>;

export interface LiveStoreOptions<Result, Snapshot> {
  readonly follow: Follow<Result>;
  readonly signal: AbortSignal | undefined;
  readonly loading: Snapshot;
  /** The snapshot that shows a result. It must be `last` if the result is equal. */
  readonly ready: (result: Result, last: Snapshot) => Snapshot;
  readonly failed: (error: KimberliteError, last: Snapshot) => Snapshot;
  /** Chooses the snapshot to return while there are no subscribers. By default it is the last one. */
  readonly idle?: (last: Snapshot) => Snapshot;
}

interface Subscriber {
  readonly notify: () => void;
  /**
   * Whether the subscriber is an iterator. An iterator is also notified of a result that leaves the snapshot unchanged,
   * because that may be its first.
   */
  readonly isIterator: boolean;
}

/** Holds the latest snapshot of a live query or a live call, and follows it while it has subscribers or iterators. */
export class LiveStore<Result, Snapshot extends Status> {
  snapshot: Snapshot;
  readonly #options: LiveStoreOptions<Result, Snapshot>;
  readonly #subscribers = new Set<Subscriber>();
  /** Stops following. Null while there are no subscribers, and after a final error. */
  #running: AbortController | null = null;
  /** False while the snapshot is left over from earlier subscribers. */
  #isCurrent = false;
  /** Times that following has ended with an error since the last result. */
  #failures = 0;

  constructor(options: LiveStoreOptions<Result, Snapshot>) {
    this.#options = options;
    this.snapshot = options.loading;
  }

  /** Keeps Vue's `reactive` from wrapping this object in a proxy, which would make the `#` members unreachable. */
  get [Symbol.toStringTag](): string {
    return 'LiveStore';
  }

  read(): Snapshot {
    if (this.#subscribers.size === 0 && this.#options.idle) this.snapshot = this.#options.idle(this.snapshot);
    return this.snapshot;
  }

  subscribe(listener: () => void): () => void {
    if (typeof listener !== 'function') throw new TypeError('subscribe: the listener must be a function.');
    return this.#add({ notify: listener, isIterator: false });
  }

  /** Yields what `show` makes of the latest snapshot, whenever that is a new result. */
  iterate<Item>(show: (snapshot: Ready<Snapshot>) => Item): AsyncGenerator<Item, undefined> {
    const left = new AbortController();
    return onLeave(this.#results(show, left.signal), () => left.abort());
  }

  async *#results<Item>(show: (snapshot: Ready<Snapshot>) => Item, left: AbortSignal): AsyncGenerator<Item, undefined> {
    let wake = (): void => {};
    const notify = (): void => wake();
    left.addEventListener('abort', notify);
    const unsubscribe = this.#add({ notify, isIterator: true });
    try {
      let yielded: Snapshot | null = null;
      while (!left.aborted) {
        const { snapshot } = this;
        if (snapshot.error?.code === 'Closed') break;
        if (snapshot.error !== undefined) throw snapshot.error;
        if (snapshot.status === 'ready' && this.#isCurrent && snapshot !== yielded) {
          yielded = snapshot;
          yield show(snapshot as Ready<Snapshot>);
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

  #add(subscriber: Subscriber): () => void {
    this.read();
    this.#subscribers.add(subscriber);
    if (this.#subscribers.size === 1) this.#start();
    return () => {
      if (!this.#subscribers.delete(subscriber) || this.#subscribers.size > 0) return;
      this.#stop();
      this.#failures = 0;
      // Clear the error, so that the next subscriber tries again, for example after a React error boundary resets.
      if (this.snapshot.status === 'failed') this.snapshot = this.#options.loading;
    };
  }

  #start(): void {
    const running = new AbortController();
    const { signal } = running;
    const options = this.#options;
    let retry: Timer | undefined;
    const fail = (error: unknown): void => {
      if (signal.aborted) return;
      const notify = this.#sink.failed(error);
      if (finalCodes.includes(this.snapshot.error?.code as ErrorCode)) this.#stop();
      else retry = inBackground(follow, backoffMs(retryMs, this.#failures++, { maxMs: retryMsMax }));
      notify();
    };
    const follow = (): void => void options.follow(this.#sink, signal).catch(fail);
    const aborted = (): void =>
      fail(new KimberliteError(failure('Aborted', 'not-applied', 'The caller aborted the live query.')));
    this.#running = running;
    // Deferred, so that a listener never runs before `subscribe` has returned.
    if (options.signal?.aborted === true) return queueMicrotask(aborted);
    options.signal?.addEventListener('abort', aborted);
    signal.addEventListener('abort', () => {
      clearTimeout(retry);
      options.signal?.removeEventListener('abort', aborted);
    });
    follow();
  }

  #stop(): void {
    this.#running?.abort();
    this.#running = null;
    this.#isCurrent = false;
  }

  readonly #sink: Sink<Result> = Object.assign((result: Result) => this.#sink.ready(result)(), {
    ready: (result: Result) => {
      const snapshot = this.#options.ready(result, this.snapshot);
      this.#isCurrent = true;
      this.#failures = 0;
      return this.#show(snapshot);
    },
    failed: (cause: unknown) => {
      const error =
        cause instanceof KimberliteError
          ? cause
          : new KimberliteError(failure('ProtocolError', 'not-applied', String(cause)));
      const last = this.snapshot;
      return this.#show(last.error && isSameError(last.error, error) ? last : this.#options.failed(error, last));
    },
    loading: () => this.#show(this.snapshot.status === 'ready' ? this.#options.loading : this.snapshot),
  });

  #show(snapshot: Snapshot): () => void {
    const isChanged = snapshot !== this.snapshot;
    this.snapshot = snapshot;
    return () => this.#notify(isChanged);
  }

  #notify(isChanged: boolean): void {
    for (const subscriber of [...this.#subscribers]) {
      const { notify, isIterator } = subscriber;
      try {
        if ((isChanged || isIterator) && this.#subscribers.has(subscriber)) notify();
      } catch (error) {
        reportUncaught(error);
      }
    }
  }
}

/**
 * Reports the error of an application's callback like that of an event listener, so that the other callbacks still run.
 */
export const reportUncaught = (error: unknown): void =>
  queueMicrotask(() => {
    throw error;
  });

const textOf = ({ code, message, details }: KimberliteError): string => fingerprint([code, message, details]);
const isSameError = (a: KimberliteError, b: KimberliteError): boolean => textOf(a) === textOf(b);
