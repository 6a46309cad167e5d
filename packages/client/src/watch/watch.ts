import type { Row, Where } from '@kimberlite/kernel';
import type { WatchedChange } from '@kimberlite/wire/client';
import { type CallFailure, failure, KimberliteError } from '../session/failure.ts';
import type { WatchDriver, WatchListener } from './watch-driver.ts';
import type { WatchId } from '../session/watch-session.ts';

export interface WatchOptions {
  /** Changes after this position; 0: all there are. Left out: those that commit from now on. */
  readonly from?: number;
  /** Ends the watch with an `Aborted` error. */
  readonly signal?: AbortSignal;
}

export interface TableWatchOptions extends WatchOptions {
  /** Only changes of rows that satisfied this before, or do so after. */
  readonly where?: Where;
}

/** One row changed. */
export interface RowChange<R = Row> {
  /** Of the command; several changes share one where a transaction made them. */
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
  /** Of the client that made it. */
  readonly session: number;
  readonly table: string;
  /** `expire`: the row's time was over. `drop`: the table went, with all its rows. */
  readonly change: 'insert' | 'update' | 'delete' | 'expire' | 'drop';
  readonly before: R | null;
  readonly after: R | null;
}

/** All changes up to a position that were not told before. */
export interface ChangeBatch<R = Row> {
  /** Where to go on: `watch({ from: position })` gives exactly what comes next. */
  readonly position: number;
  /** None: nothing to see up to there. */
  readonly changes: readonly RowChange<R>[];
}

/** What a watch needs to begin: known once the cluster has said where it stands. */
export interface WatchStart {
  readonly driver: WatchDriver;
  readonly body: Uint8Array;
  readonly after: number;
}

type End = { readonly failure: CallFailure | null };

/**
 * Changes as they commit, in order, none left out and none twice, also across reconnects and failovers. Give them to
 * `for await`, one change at a time, or take whole `batches()`. It waits for its reader: who is slow costs nobody anything.
 */
export class Watch<R = Row> implements AsyncIterable<RowChange<R>> {
  private readonly show: (change: WatchedChange) => RowChange<R>;
  private readonly ready: ChangeBatch<R>[] = [];
  /** Of every loop that waits: there may be two over one watch. */
  private wakes: (() => void)[] = [];
  private end: End | null = null;
  private opened: { readonly driver: WatchDriver; readonly id: WatchId } | null = null;
  private readonly signal: AbortSignal | undefined;
  private readonly aborted = (): void =>
    this.finish({ failure: failure('Aborted', 'not-applied', 'The caller aborted the watch.') });

  constructor(
    start: Promise<WatchStart>,
    show: (change: WatchedChange) => RowChange<R>,
    signal: AbortSignal | undefined,
  ) {
    this.show = show;
    this.signal = signal;
    if (signal?.aborted === true) this.aborted();
    signal?.addEventListener('abort', this.aborted, { once: true });
    start.then(
      (ready) => this.begin(ready),
      (error: unknown) => this.finish({ failure: failureOf(error) }),
    );
  }

  /** Whole positions at a time, with how far the cluster has come where there was nothing to see. */
  batches(): AsyncGenerator<ChangeBatch<R>, undefined> {
    return this.leavable(this.takeBatches());
  }

  [Symbol.asyncIterator](): AsyncGenerator<RowChange<R>, undefined> {
    return this.leavable(this.takeChanges());
  }

  /** Ends it; leaving a `for await` does the same. */
  close(): void {
    this.finish({ failure: null });
  }

  /**
   * A generator that waits hears only afterwards that it is left: a stream made of a watch, and destroyed, would keep it until
   * there is a change.
   */
  private leavable<T>(changes: AsyncGenerator<T, undefined>): AsyncGenerator<T, undefined> {
    const leave = changes.return.bind(changes);
    const fail = changes.throw.bind(changes);
    changes.return = (value) => {
      this.close();
      return leave(value);
    };
    changes.throw = (error) => {
      this.close();
      return fail(error);
    };
    return changes;
  }

  private async *takeBatches(): AsyncGenerator<ChangeBatch<R>, undefined> {
    try {
      for (;;) {
        const batch = this.ready.shift();
        if (batch !== undefined) {
          if (this.opened !== null) this.opened.driver.taken(this.opened.id);
          yield batch;
        } else if (this.end === null) {
          await new Promise<void>((resolve) => {
            this.wakes.push(resolve);
          });
        } else if (this.end.failure === null) return undefined;
        else throw new KimberliteError(this.end.failure);
      }
    } finally {
      this.close();
    }
  }

  private async *takeChanges(): AsyncGenerator<RowChange<R>, undefined> {
    for await (const { changes } of this.takeBatches()) yield* changes;
    return undefined;
  }

  private begin({ driver, body, after }: WatchStart): void {
    if (this.end !== null) return;
    const listener: WatchListener = {
      changes: (changes, position) => {
        this.ready.push({ position, changes: changes.map(this.show) });
        this.stir();
      },
      failed: (why) => this.finish({ failure: why }),
      closed: () => this.finish({ failure: null }),
    };
    this.opened = { driver, id: driver.open(body, after, listener) };
  }

  private finish(end: End): void {
    if (this.end !== null) return;
    this.end = end;
    this.signal?.removeEventListener('abort', this.aborted);
    this.opened?.driver.end(this.opened.id);
    this.stir();
  }

  private stir(): void {
    const { wakes } = this;
    this.wakes = [];
    for (const wake of wakes) wake();
  }
}

/** Null: the client was closed, which is no failure of a watch. */
function failureOf(error: unknown): CallFailure | null {
  if (!(error instanceof KimberliteError)) return failure('ProtocolError', 'not-applied', String(error));
  const { code, message, retryable, outcome, details } = error;
  return code === 'Closed' ? null : { code, message, retryable, outcome, details };
}
