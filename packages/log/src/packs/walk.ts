import { type Checksum, decodeLinks } from '@kimberlite/base';
import { type Job, type Jobs, pause, waitFor } from './jobs.ts';
import type { PackFiles } from './pack-files.ts';
import type { SegmentReader } from './segment-store.ts';

/** Branches read at once. Looking up their few thousand links takes a few milliseconds. */
export const branchesAtOnceMax = 16;

/**
 * Finds the missing segments under a root. It goes depth first, so it holds the links of only a few branches per level.
 */
class Walk {
  private readonly files: PackFiles;
  private readonly root: Checksum;
  /**
   * The value of `files.blindRemovals` when the walk last started from the root. If it changes, reclaiming may have
   * removed segments that the walk has already seen, so the walk must be repeated.
   */
  private blindRemovals: number;
  private readonly branches: Checksum[];
  private readonly leaves: Checksum[] = [];

  constructor(files: PackFiles, root: Checksum) {
    this.files = files;
    this.root = root;
    this.blindRemovals = files.blindRemovals;
    this.branches = [root];
  }

  *next(countMax: number): Job<Checksum[]> {
    const { files } = this;
    for (;;) {
      const missing = yield* this.advance(countMax);
      if (missing.length > 0) return missing;
      if (this.blindRemovals === files.blindRemovals) break;
      this.blindRemovals = files.blindRemovals;
      this.branches.push(this.root);
    }
    files.completedWalks += 1;
    files.fetching = undefined;
    return [];
  }

  private *advance(countMax: number): Job<Checksum[]> {
    const { files, branches, leaves } = this;
    /** The segments that were not found, each with the stack that it goes back onto. */
    const missing = new Map<Checksum, Checksum[]>();
    yield* pause(files.disk);
    while (missing.size < countMax && branches.length + leaves.length > 0) {
      const leaf = leaves.pop();
      if (leaf === undefined) {
        const names = branches.splice(-Math.min(branchesAtOnceMax, countMax - missing.size));
        for (const name of yield* this.expand(names)) missing.set(name, branches);
      } else if (!files.has(leaf) && !missing.has(leaf)) missing.set(leaf, leaves);
    }
    for (const [name, stack] of [...missing].reverse()) stack.push(name);
    return [...missing.keys()];
  }

  /**
   * Reads the named branches and pushes their children in reverse, so that they are popped in the order in which packs
   * store them. Returns the branches that are missing.
   */
  private *expand(names: readonly Checksum[]): Job<Checksum[]> {
    const all = yield* this.files.readAll(names);
    for (const bytes of all) {
      const links = bytes === null ? null : decodeLinks(bytes);
      for (const name of links?.branches.toReversed() ?? []) this.branches.push(name);
      for (const name of links?.leaves.toReversed() ?? []) this.leaves.push(name);
    }
    return names.filter((_, i) => all[i] === null).reverse();
  }
}

export function segmentReader(files: PackFiles, jobs: Jobs): SegmentReader {
  return {
    has: (name) => files.has(name),
    readNow: (name) => files.readNow(name),
    read: (name, done) =>
      jobs.run(
        waitFor<Uint8Array | null>((end) => files.read(name, end)),
        done,
      ),
    walk: (root) => {
      const walk = new Walk(files, root);
      return { next: (countMax, done) => jobs.run(walk.next(Math.max(1, countMax)), done) };
    },
  };
}
