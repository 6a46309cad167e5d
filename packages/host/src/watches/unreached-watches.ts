import type { Watch } from './watch.ts';

/** The role of a replica that has applied every commit as far as it can tell, or null if it may lag. */
export type CurrentRole = 'primary' | 'backup' | null;

/** Consecutive checks for which a replica must be current. A backup learns of commits late, so it waits longer. */
const checksMin = { primary: 2, backup: 4 } as const;
/** Bounds the messages of one check. */
const endedPerCheckMax = 4_096;

/** The watches that start after this replica's position. Either the replica lags, or their position is another cluster's. */
export class UnreachedWatches<State> {
  /** With the number of checks that each has waited on a current replica. */
  private readonly waiting = new Map<Watch<State>, number>();

  add(watch: Watch<State>): void {
    this.waiting.set(watch, 0);
  }

  delete(watch: Watch<State>): void {
    this.waiting.delete(watch);
  }

  /** Call it once per interval. Returns the watches whose position the cluster has not reached. */
  check(position: number, role: CurrentRole): readonly Watch<State>[] {
    const foreign: Watch<State>[] = [];
    for (const [watch, checks] of this.waiting) {
      if (watch.place.through <= position) this.waiting.delete(watch);
      else if (role === null || checks + 1 < checksMin[role]) this.waiting.set(watch, role === null ? 0 : checks + 1);
      else if (foreign.length < endedPerCheckMax) foreign.push(watch);
    }
    return foreign;
  }
}
