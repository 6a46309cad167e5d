import type { Replica } from '@kimberlite/vsr';
import type { StatusRow } from '@kimberlite/wire';
import type { Ports } from '../context/ports.ts';

const logIntervalUs = 10_000_000;

/**
 * Counts and logs the bytes that a replica has fetched of a checkpoint. The total is unknown, because segments form a
 * tree, and those below a missing one cannot be listed yet.
 */
export class SyncProgress {
  /** The checkpoint's op and the bytes fetched so far. Undefined unless a checkpoint is being fetched or installed. */
  current: StatusRow['stateSync'];
  private readonly logger: Ports['journal'];
  private fetchedBytes = 0;
  private loggedUs = 0;

  constructor(logger: Ports['journal']) {
    this.logger = logger;
  }

  stored(bytes: number): void {
    this.fetchedBytes += bytes;
  }

  /** Call it after the replica has handled events. */
  check<State>({ stateSync: { syncing, loading }, now }: Replica<State>): void {
    // The target is the checkpoint of a state sync, or the replica's own while a boot fetches its lost segments.
    const target = syncing?.target ?? (loading?.segments === 'fetching' ? loading.ref : null);
    const { current: before, fetchedBytes } = this;
    this.current = target === null ? undefined : { op: target.header.op, fetchedBytes };
    // Reset the count only when state sync ends. What was fetched for one checkpoint also serves the next target.
    if (target === null && syncing === null) this.fetchedBytes = 0;
    if (before !== undefined && target !== null && now - this.loggedUs < logIntervalUs) return;
    this.loggedUs = now;
    if (before !== undefined) this.logger.write('info', 'state sync: progress', { op: before.op, fetchedBytes });
  }
}
