import type { WatchedChange } from '@kimberlite/wire/client';

/** The position and flow control of one watch. */
export interface Watch {
  readonly tenantId: number | undefined;
  readonly body: Uint8Array;
  /** All changes up to this position were delivered. The watch resumes here on another replica. */
  through: number;
  /** The position of the last delivered batch. */
  reported: number;
  readonly isQuiet: boolean;
  /** Received changes that are held back until the rest of their position's changes have arrived. */
  unfinished: WatchedChange[];
  /** Delivered batches that the consumer has not taken yet. */
  untaken: number;
  /** Messages that the replica may still send. */
  credit: number;
  /** Consecutive replicas that lacked the watch's tenant, a column or a feature. */
  misses: number;
}

export const none: readonly WatchedChange[] = [];

/** Advances a watch to a complete position, and returns the changes that it held back up to there. */
export function complete(watch: Watch, through: number): readonly WatchedChange[] {
  watch.through = through;
  if (watch.unfinished.length === 0) return none;
  const changes = watch.unfinished.filter(({ position }) => position <= through);
  watch.unfinished = watch.unfinished.slice(changes.length);
  return changes;
}

/**
 * For changes whose last position may be incomplete, returns the position before that one, or null if they all share
 * it. Delivering up to there keeps changes from piling up when many messages in a row end in the middle of a position.
 */
export function lastComplete(changes: readonly WatchedChange[]): number | null {
  const unfinished = changes.at(-1)?.position;
  return changes.findLast(({ position }) => position !== unfinished)?.position ?? null;
}
