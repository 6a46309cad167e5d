import { hearsOthers, isCaughtUp, type Replica } from '@kimberlite/vsr';

/**
 * Returns a function that reports whether the replica has kept up since its last call: it is in contact with its group,
 * and is caught up or has applied more ops. Its status is no evidence, because a partitioned replica may stay normal.
 */
export function trackCatchUpProgress<State>(replica: () => Replica<State> | undefined): () => boolean {
  let before = -1;
  return () => {
    const now = replica();
    if (now === undefined) return false;
    const isMoving = now.applied > before || isCaughtUp(now);
    before = now.applied;
    return isMoving && hearsOthers(now);
  };
}
