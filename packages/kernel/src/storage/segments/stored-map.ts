import { assert, type SegmentSteps } from '@kimberlite/base';
import { ByteMap } from '../pages/byte-map.ts';
import { adoptBase, type MapRoot } from '../pages/origin.ts';
import type { PageDirectory } from '../pages/page-directory.ts';
import type { ReadRecord } from '../pages/record-map.ts';
import { reduceToGap } from './gaps.ts';
import { type CheckRecord, MapWriter } from './map-writer.ts';
import type { PageCache } from './page-cache.ts';

export type { CheckRecord, MapRoot };

export interface StoredMap {
  /** Null for an empty map. */
  readonly root: MapRoot | null;
  /** False if a record failed the check. There is then no root. */
  readonly isIntact: boolean;
  /**
   * Lets the stored version of the map, and all later ones, load their pages from the new segments. Call it only once
   * those segments can be read.
   */
  adopt(): void;
}

/** The work between pauses, in maps and pages. Rewriting a gap counts for several. */
const sliceWork = 2_048;
const gapWork = 16;

/** Reads nothing until the map is used. */
export const openMap = <V>(root: MapRoot | null, read: ReadRecord<V>, cache: PageCache): ByteMap<V> =>
  root === null ? ByteMap.empty(read) : ByteMap.over(read, { root, cache, writes: 0, generation: 1 });

/**
 * Stores a version of a map. It yields every segment that the map's previous checkpoint lacks, and perhaps some that it
 * has. `check` is called on each record that comes from memory rather than from disk.
 */
export function* storeMap(map: ByteMap<unknown>, cache: PageCache, check?: CheckRecord): SegmentSteps<StoredMap> {
  if (map.isIdle && map.base?.cache === cache) return { root: map.base.root, isIntact: true, adopt: () => {} };
  // Start again if the map adopts another checkpoint during a pause. Adopting clears the marks on changed records,
  // which the writer relies on.
  for (;;) {
    const moments = map.beginStore();
    const { base } = map;
    const stored = (root: MapRoot | null): StoredMap => ({
      root,
      isIntact: true,
      adopt: () => {
        for (const moment of moments) adoptBase(moment, root, cache);
      },
    });
    if (map.size === 0) return stored(null);
    if (base?.cache === cache && moments.at(-1)?.writes === base.writes) return stored(base.root);
    assert((moments.at(-1)?.writes ?? 0) >= (base?.writes ?? 0), 'a version is never stored against a newer base');
    const writer = new MapWriter(map, cache, check);
    for (const steps = writer.write(); map.base === base;) {
      const step = steps.next();
      if (!writer.isIntact) return { root: null, isIntact: false, adopt: () => {} };
      if (step.done) return stored(step.value);
      yield step.value;
    }
  }
}

/** Frees the changes that gaps hold in memory and that the latest checkpoint now has. Yields the work of each step. */
function* sweep(tree: PageDirectory): Generator<number, void, undefined> {
  // Pages that are appended meanwhile are left out, so that the sweep ends.
  const last = tree.changedPages.descend().key;
  for (let from: string | undefined = ''; from !== undefined && last !== undefined && from <= last;) {
    const next = tree.changedPages.ascend(from);
    if (next.key === undefined) return;
    const page = next.value.isGap ? reduceToGap(tree, next.value, false) : next.value;
    tree.review(page);
    from = page.high;
    yield page.isGap ? gapWork : 1;
  }
}

/**
 * Frees memory after a checkpoint has been adopted. `maps` must be all maps of the current state. They drop the changes
 * that are now on disk. The cache releases the trees of all other maps, which stay readable.
 */
export function* retainMaps(maps: Iterable<ByteMap<unknown>>, cache: PageCache): Generator<undefined, void, undefined> {
  const others = new Set(cache.trees());
  const retainPass = ++cache.retainPass;
  let work = 0;
  for (const map of maps) {
    if (++work % sliceWork === 0) yield;
    if (map.isIdle || map.cache !== cache) continue;
    const tree = map.newestTree;
    others.delete(tree);
    map.shrinkUndoLog();
    // Do not resume a tree that was retired during this pass: a write has copied it, and the current state has the
    // copy.
    if (tree.retired?.retainPass !== retainPass) tree.resume();
    if (tree.changedPages.size === 0) continue;
    for (const stepWork of sweep(tree)) {
      work += stepWork;
      if (work % sliceWork < stepWork) yield;
    }
  }
  for (const tree of others) {
    if (tree.origin.base?.cache === cache) tree.retire();
    else cache.account(tree);
    if (++work % sliceWork === 0) yield;
  }
  cache.reader.age();
}
