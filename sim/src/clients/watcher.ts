import { encodeChangeFilter, type WatchedChange } from '@kimberlite/wire';
import { WatchDriver, type WatchDriverOptions, type WatchResult } from './watch-driver.ts';

/** One batch that a watcher received: every new change up to position `through`. */
export interface ReceivedBatch {
  readonly watcher: number;
  readonly topic?: string | undefined;
  readonly through: number;
  readonly changes: readonly WatchedChange[];
}

/** Watchers are numbered after the workload's clients. */
export interface WatcherOptions extends WatchDriverOptions {
  /** Subscribes to this topic instead of watching rows. */
  readonly topic?: string | undefined;
  readonly onBatch: (batch: ReceivedBatch) => void;
  /** Called if the watch ends, which must not happen in a run. */
  readonly failed: (message: string) => void;
}

/** How long a slow watcher takes to consume a batch. */
const slowUs = 400_000;

/** Watches every change of the workload's tenant from the beginning, using the SDK's watch session. */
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
    const { topic } = this.options;
    const body = encodeChangeFilter({ tenantId, table: null, ...(topic !== undefined && { topic }) });
    this.driver.input({ type: 'watch', watch: 1, after: 0, body });
  }

  private onResult(result: WatchResult): void {
    const { scheduler, index, topic, onBatch, failed } = this.options;
    if (result.type === 'watch-failed') failed(result.failure.message);
    if (result.type !== 'changes') return;
    this.through = result.through;
    onBatch({ watcher: index, topic, through: result.through, changes: result.changes });
    // Every other watcher is slow.
    scheduler.after(index % 2 === 0 ? 0 : slowUs, () => this.driver.input({ type: 'taken', watch: 1 }));
  }
}
