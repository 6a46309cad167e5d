import type { Replica } from '../replica.ts';
import { beginWalk, requestSegments } from './fetch.ts';

// Checks that the disk has every segment of the base, the checkpoint from which the state reads unchanged data. The
// check walks the base's segments, and fetches those that are missing.

/** The pause before segments that no peer has supplied are requested again. A peer may have returned. */
const recheckUs = 10_000_000;

/**
 * Whether the replica is a complete copy of the state. `fetching`: segments are missing, and peers are asked for them.
 * `unobtainable`: no peer has supplied some.
 */
export type Completeness = 'complete' | 'checking' | 'fetching' | 'unobtainable';

export function completenessOf<S>({ segments: { fetch } }: Replica<S>): Completeness {
  return fetch.loss ?? (fetch.check === 'none' ? 'complete' : 'checking');
}

export function requestSegmentCheck<S>({ segments, checkpointing }: Replica<S>): void {
  segments.fetch.check = 'due';
  // If a checkpoint is in progress, check again once the state reads from it. It may reuse a stored segment that has
  // been lost since, and that the current check misses because the current checkpoint does not refer to it.
  if (checkpointing.writing !== null || segments.adoptable !== null) segments.fetch.checksNextBase = true;
}

/**
 * Starts a walk through the segments of the state's base checkpoint to find missing ones, if a check is due and no
 * other walk is running. Runs after every event.
 */
export function considerSegmentCheck<S>(r: Replica<S>): void {
  const { fetch: f, base } = r.segments;
  const isDue = f.check === 'due' || (f.loss === 'unobtainable' && r.now - f.walkedUs >= recheckUs);
  if (!isDue || f.walk !== null || !r.execution.stateLoaded || r.shutdown.stopped) return;
  if (base === null) {
    f.check = 'none';
    f.loss = null;
    return;
  }
  f.check = 'walking';
  beginWalk(r, base, false);
  requestSegments(r);
}
