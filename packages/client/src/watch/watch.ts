import type { JsonValue, Nulls, Row, Where } from '@kimberlite/language';
import type { WatchedChange } from '@kimberlite/wire/client';
import { type CallFailure, failure, KimberliteError } from '../session/failure.ts';
import type { WatchId } from '../session/watch-types.ts';
import { onLeave } from './on-leave.ts';
import type { WatchDriver, WatchListener } from './watch-driver.ts';

/** Options for any watch. */
export interface WatchOptions {
  /**
   * Starts after this position; 0 starts at the first change. Fails with `Resync` if those changes are no longer
   * retained.
   * @default the current position, so the watch sees every write that this client issues after it
   */
  readonly from?: number;
  /** Ends the watch with an `Aborted` error. */
  readonly signal?: AbortSignal;
}

/** The key of an internal option: a function to call when the watched table's definition may have changed. */
export const onAltered: unique symbol = Symbol('onAltered');

/** The key of an internal option that makes a watch yield `ChangeWithTypes`. */
export const withTypes: unique symbol = Symbol('withTypes');

/** A change with the types that its columns had at the time. Decimals and uuids count as text. */
export type ChangeWithTypes = RowChange & Pick<WatchedChange, 'types'>;

export interface InternalWatchOptions extends WatchOptions {
  readonly [withTypes]?: boolean;
  readonly [onAltered]?: () => void;
}

/** Options for `Table.watch`. */
export interface TableWatchOptions extends WatchOptions {
  /** Yields only changes whose row matches before or after the change. */
  readonly where?: Where;
  /**
   * How `where` treats null.
   * @default the client's `nulls`
   */
  readonly nulls?: Nulls;
}

/** A committed change to one row, or the drop of a table. */
export interface RowChange<R = Row> {
  /** The position of the command. All changes of a transaction share it. */
  readonly position: number;
  /** The cluster's time for the change, in microseconds since 1970. */
  readonly timestamp: number;
  /** The session of the client that made the change, as listed in `$sessions`. */
  readonly session: number;
  /** The table that changed. */
  readonly table: string;
  /**
   * The kind of change. `expire` means that the row reached its expiry time; `drop` that the table and all its rows
   * were deleted.
   */
  readonly change: 'insert' | 'update' | 'delete' | 'expire' | 'drop';
  /** The row before the change; null for `insert` and `drop`. */
  readonly before: R | null;
  /** The row after the change; null for `delete`, `expire` and `drop`. */
  readonly after: R | null;
}

/** All changes since the previous batch, up to a position. A transaction is never split across batches. */
export interface ChangeBatch<R = Row, Item = RowChange<R>> {
  /** The resume point: `watch({ from: position })` continues with the next change. */
  readonly position: number;
  /** The changes in commit order. Empty if the batch only reports progress. */
  readonly changes: readonly Item[];
}

/** A message from a topic or an inbox. */
export interface Message<M = JsonValue> {
  /** The JSON value that was published or sent. */
  readonly message: M;
  /** The position of the command. All messages of a transaction share it. */
  readonly position: number;
  /** The cluster's time for the message, in microseconds since 1970. */
  readonly timestamp: number;
}

/** A {@link Watch} that yields messages. In its batches, they are the `changes`. */
export type Subscription<M = JsonValue> = Watch<M, Message<M>>;

/** What a watch needs to begin. It is known once the cluster has reported its position. */
export interface WatchStart {
  readonly driver: WatchDriver;
  readonly body: Uint8Array;
  readonly after: number;
  readonly tenantId?: number;
}

const ignore = (): void => {};

type End = { readonly failure: CallFailure | null };

/**
 * Yields each committed change once and in order, including across reconnects and failovers. Iterate with `for await`,
 * or use {@link batches} to get resume points.
 *
 * A slow consumer does not delay writers or other watches. If it falls behind the retained history, iteration throws a
 * {@link KimberliteError} with `Resync`: read the table again and watch from that result's position.
 */
export class Watch<R = Row, Item = RowChange<R>> implements AsyncIterable<Item> {
  private readonly show: (change: WatchedChange) => Item;
  private readonly ready: ChangeBatch<R, Item>[] = [];
  /** Wakes each waiting loop. Several may iterate over one watch. */
  private wakes: (() => void)[] = [];
  private end: End | null = null;
  private opened: { readonly driver: WatchDriver; readonly id: WatchId } | null = null;
  private readonly signal: AbortSignal | undefined;
  private readonly altered: (() => void) | undefined;
  /** What the loops over this watch take. Only batches report progress. */
  private consumed: 'changes' | 'batches' | null = null;
  private readonly aborted = (): void =>
    this.finish({ failure: failure('Aborted', 'not-applied', 'The caller aborted the watch.') });

  constructor(
    start: Promise<WatchStart>,
    show: (change: WatchedChange) => Item,
    signal: AbortSignal | undefined,
    altered?: () => void,
  ) {
    this.show = show;
    this.altered = altered;
    this.signal = signal;
    if (signal?.aborted === true) this.aborted();
    signal?.addEventListener('abort', this.aborted, { once: true });
    start.then(
      (ready) => this.begin(ready),
      (error: unknown) => this.finish({ failure: failureOf(error) }),
    );
  }

  /**
   * Yields batches of changes, each with a position to resume from. Empty batches report progress.
   * @example
   * for await (const { position, changes } of patients.watch({ from: saved }).batches()) {
   *   await handle(changes);
   *   saved = position;
   * }
   */
  batches(): AsyncGenerator<ChangeBatch<R, Item>, undefined> {
    this.consumed = 'batches';
    return onLeave(this.takeBatches(), () => this.close());
  }

  /** Yields one change at a time. */
  [Symbol.asyncIterator](): AsyncGenerator<Item, undefined> {
    this.consumed ??= 'changes';
    return onLeave(this.takeChanges(), () => this.close());
  }

  /** Ends the watch. Changes already received are still yielded. Leaving a `for await` loop also closes it. */
  close(): void {
    this.finish({ failure: null });
  }

  private async *takeBatches(): AsyncGenerator<ChangeBatch<R, Item>, undefined> {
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

  private async *takeChanges(): AsyncGenerator<Item, undefined> {
    for await (const { changes } of this.takeBatches()) yield* changes;
    return undefined;
  }

  private begin({ driver, body, after, tenantId }: WatchStart): void {
    if (this.end !== null) return;
    const listener: WatchListener = {
      changes: (changes, position) => this.receive(changes, position),
      altered: this.altered ?? (this.consumed === 'changes' ? ignore : undefined),
      failed: (why) => this.finish({ failure: why }),
      closed: () => this.finish({ failure: null }),
    };
    this.opened = { driver, id: driver.open(body, after, listener, tenantId) };
  }

  /**
   * Converts received changes and queues them as a batch. If one cannot be converted, the watch fails after yielding
   * the changes of earlier positions.
   */
  private receive(changes: readonly WatchedChange[], position: number): void {
    const shown: Item[] = [];
    try {
      for (const change of changes) shown.push(this.show(change));
      this.ready.push({ position, changes: shown });
      this.wake();
    } catch (error) {
      const failedAt = changes[shown.length]?.position ?? position;
      const earlier = shown.filter((_, i) => changes[i]?.position !== failedAt);
      if (earlier.length > 0) this.ready.push({ position: failedAt - 1, changes: earlier });
      this.finish({ failure: failureOf(error) });
    }
  }

  private finish(end: End): void {
    if (this.end !== null) return;
    this.end = end;
    this.signal?.removeEventListener('abort', this.aborted);
    this.opened?.driver.end(this.opened.id);
    this.wake();
  }

  private wake(): void {
    const { wakes } = this;
    this.wakes = [];
    for (const wake of wakes) wake();
  }
}

/**
 * Converts an error to the failure that ends a watch. Null if the client was closed, which ends it without an error.
 */
function failureOf(error: unknown): CallFailure | null {
  if (!(error instanceof KimberliteError)) return failure('ProtocolError', 'not-applied', String(error));
  const { code, message, retryable, outcome, details } = error;
  return code === 'Closed' ? null : { code, message, retryable, outcome, details };
}
