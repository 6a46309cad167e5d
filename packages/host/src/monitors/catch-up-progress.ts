import { hearsOthers, isCaughtUp, type Replica } from '@kimberlite/vsr';

/**
 * Says, whenever it is asked, whether the replica has come on since: it hears what the others commit, and has applied all
 * of that, or more than the last time. One that was cut off may take itself for normal for as long as that lasts.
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
