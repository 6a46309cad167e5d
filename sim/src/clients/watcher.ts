import { encodeChangeFilter, type WatchedChange } from '@kimberlite/wire';
import { followedInbox, followedTopic } from '../workloads/deliveries.ts';
import { WatchDriver, type WatchDriverOptions, type WatchResult } from './watch-driver.ts';

/**
 * The table and value prefix of the filtered watch. Values start with the writing client's name, so rows enter and
 * leave the filter as different clients write them.
 */
export const filtered = { table: 'rows', prefix: 'c0' } as const;

/** What a watcher can follow in the workload's tenant. */
const filters = {
  changes: { table: null },
  filtered: { table: filtered.table, where: { value: { prefix: filtered.prefix } } },
  topic: { table: null, topic: followedTopic },
  inbox: { table: null, inbox: followedInbox },
} as const;
export type Feed = keyof typeof filters;

/** One batch that a watcher received: every new change up to position `through`. */
export interface ReceivedBatch {
  readonly watcher: number;
  readonly feed: Feed;
  readonly through: number;
  readonly changes: readonly WatchedChange[];
}

/** A watcher's options. Watchers take the client numbers after those of the workload's clients. */
export interface WatcherOptions extends WatchDriverOptions {
  readonly feed: Feed;
  readonly onBatch: (batch: ReceivedBatch) => void;
  /** Called if the watch ends, which must not happen in a run. */
  readonly failed: (message: string) => void;
}

/** How long a slow watcher takes to consume a batch. */
const slowUs = 400_000;

/** Follows a feed from the beginning, using the SDK's watch session. */
export class Watcher {
  readonly driver: WatchDriver;
  private readonly options: WatcherOptions;
  /** The position up to which every change has been received. */
  through = 0;

  constructor(options: WatcherOptions) {
    this.options = options;
    this.driver = new WatchDriver(options, options.scheduler.random(`watcher ${options.index}`), (result) =>
      this.onResult(result),
    );
  }

  start(tenantId: number): void {
    const body = encodeChangeFilter({ tenantId, ...filters[this.options.feed] });
    this.driver.input({ type: 'watch', watch: 1, after: 0, body, tenantId });
  }

  private onResult(result: WatchResult): void {
    const { scheduler, index, feed, onBatch, failed } = this.options;
    if (result.type === 'watch-failed') failed(result.failure.message);
    if (result.type !== 'changes') return;
    this.through = result.through;
    onBatch({ watcher: index, feed, through: result.through, changes: result.changes });
    // Odd-numbered watchers consume their batches slowly.
    scheduler.after(index % 2 === 0 ? 0 : slowUs, () => this.driver.input({ type: 'taken', watch: 1 }));
  }
}
