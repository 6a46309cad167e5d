import type { Checksum, SegmentSteps } from '@kimberlite/base';
import { compareKey, compareRecords, isAbsentAt, keyAt } from '@kimberlite/language/packed';
import type { ByteMap } from '../pages/byte-map.ts';
import type { StoredBase, MapRoot } from '../pages/origin.ts';
import type { PageTree } from '../pages/page-tree.ts';
import { isBelow, lesser, type Page } from '../pages/page.ts';
import { readPage } from './gaps.ts';
import type { PageCache } from './page-cache.ts';
import { firstChange } from './patches.ts';
import { TreeBuilder } from './tree-builder.ts';
import { childAt } from './tree-format.ts';
import type { LeafRange } from './tree-reader.ts';

/** Returns false if the record at `at` is damaged. */
export type CheckRecord = (data: DataView, at: number) => boolean;

/** The work between pauses, in entries of a branch or directory. A page counts for several. */
const sliceWork = 1_024;
const pageWork = 32;
/** The records of an undo log or overlay that one step handles, beyond those written during the last pause. */
const stepRecordsMax = 1_024;

/**
 * Encodes one version of a map as segments. It walks the map's previous checkpoint (its base), and reuses each
 * unchanged subtree that still begins at a node boundary. All other records are divided into new leaves. During any
 * pause, newer versions may be written and pages evicted, but the base must stay the same.
 */
export class MapWriter {
  isIntact = true;
  private readonly map: ByteMap<unknown>;
  private readonly cache: PageCache;
  private readonly check: CheckRecord | undefined;
  private readonly builder: TreeBuilder;
  /**
   * The cached result of the last search for the next key that may have changed since the previous checkpoint.
   * Undefined if there is no such key, and null before the first search.
   */
  private change: string | undefined | null = null;
  /**
   * A private copy of the page that was last read for a gap. Later writes do not make it stale, because the overlay is
   * applied to it as it is to the tree.
   */
  private copy: { readonly page: Page; readonly tree: PageTree } | null = null;
  private seenWrites: number;
  private seenMisses: number;
  private work = 0;
  /**
   * How many more records that are newer than this version can be skipped without pausing. It is set to the number
   * written during the last pause, so that appends cannot outrun the writer.
   */
  private skipsLeft = 0;

  constructor(map: ByteMap<unknown>, cache: PageCache, check: CheckRecord | undefined) {
    this.map = map;
    this.cache = cache;
    this.check = check;
    this.builder = new TreeBuilder(cache.hasher);
    this.seenWrites = map.loggedWrites;
    this.seenMisses = cache.misses;
  }

  *write(): SegmentSteps<MapRoot> {
    const { map, builder } = this;
    const root = map.base?.cache === this.cache ? map.base.root : null;
    if (root === null || root.height === 0) yield* this.addRange('', undefined, null);
    else yield* this.addBranch(root.name, root.height, '', true);
    const { name, height } = builder.finish();
    yield* this.pause(null);
    builder.release();
    this.copy?.page.release();
    return { name, height, size: map.size, liveBytes: map.liveBytes };
  }

  /**
   * Adds the key range of a branch of the previous checkpoint. With `isLast`, the branch is the last of its level, and
   * its range extends to all greater keys.
   */
  private *addBranch(name: Checksum, height: number, from: string, isLast: boolean): SegmentSteps<void> {
    const branch = this.cache.reader.branch(name, height);
    let low = from;
    for (let index = 0; index < branch.offsets.length; index++) {
      const child = childAt(branch, index);
      const high = isLast && index === branch.offsets.length - 1 ? undefined : child.bound;
      // Never reuse the last branch of a level. It may have a single child, and such a branch must not become the root.
      const isReusable = this.builder.isAtBoundary(height - 1) && (height === 1 || high !== undefined);
      if (isReusable && (yield* this.isUnchanged(low, high))) this.builder.addChild(child, height - 1);
      else if (height > 1) yield* this.addBranch(child.name, height - 1, low, high === undefined);
      else yield* this.addRange(low, high, { name: child.name, low, high: child.bound });
      low = child.bound;
      this.work += 1;
    }
    yield* this.pause(name);
  }

  private *isUnchanged(low: string, high: string | undefined): SegmentSteps<boolean> {
    if (this.change === null || (this.change !== undefined && this.change < low)) {
      this.change = undefined;
      for (let from: string | undefined = low; from !== undefined;) {
        const tree = this.map.newestTree;
        const page = tree.pages.floor(from);
        this.change = firstChange(page, from, tree.since);
        if (this.change !== undefined || page.high === undefined) break;
        from = tree.changedPages.ascend(page.high).key;
        if (++this.work >= sliceWork) yield* this.pause(null);
      }
    }
    return this.change === undefined || !isBelow(this.change, high);
  }

  /** Adds the version's records in a range. `leaf`, if known, is the only one that the base has there. */
  private *addRange(low: string, high: string | undefined, leaf: LeafRange | null): SegmentSteps<void> {
    const { map } = this;
    for (let from: string | undefined = low; from !== undefined && isBelow(from, high);) {
      const written = map.loggedWrites - this.seenWrites;
      const isReady = map.catchUp(written + stepRecordsMax);
      this.seenWrites += written;
      if (written > 0) this.skipsLeft = written;
      if (isReady) {
        const { skipsLeft } = this;
        const page = this.pageAt(from, leaf);
        from = this.addRecords(page, from, lesser(page.high, high));
        this.builder.copyRecords();
        if (skipsLeft > 0 && this.skipsLeft < skipsLeft && this.builder.output.length === 0) continue;
      }
      this.work += isReady ? pageWork : sliceWork;
      yield* this.pause(leaf?.name ?? null);
    }
  }

  /**
   * The page that holds this key. If it is on disk, a private copy is read, so that a checkpoint neither adds pages to
   * the cache nor marks any as used.
   */
  private pageAt(key: string, leaf: LeafRange | null): Page {
    const [tree, { copy }] = [this.map.newestTree, this];
    if (copy?.tree === tree && isBelow(key, copy.page.high)) return copy.page;
    const found = tree.pages.floor(key);
    if (!found.isGap) return found;
    const { root, cache } = tree.origin.base as StoredBase & { readonly cache: PageCache };
    let range: LeafRange = { name: null, low: key, high: found.high };
    if (leaf === null) range = cache.reader.locate(root, range, `${key}\u0000`);
    else if (isBelow(key, leaf.high)) range = { name: leaf.name, low: key, high: lesser(found.high, leaf.high) };
    this.copy = { page: readPage(tree, found, range, cache.reader), tree };
    copy?.page.release();
    return this.copy.page;
  }

  /** Merges part of a page with the overlay, at most to the end of a leaf. Returns the key from which to continue. */
  private addRecords(page: Page, low: string, high: string | undefined): string | undefined {
    const isCopy = page === this.copy?.page;
    const undone = this.map.undoneRecords.seek(low, true);
    const end = page.countBelow(high);
    let index = page.countBelow(low);
    for (let steps = 0; ; steps++, undone.next()) {
      const { memory, at } = undone;
      const data =
        memory !== null && (high === undefined || compareKey(memory.data, at, high, 0) < 0) ? memory.data : null;
      for (; index < end; index++) {
        const offset = page.offset(index);
        const order = data === null ? -1 : compareRecords(page.data, offset, data, at);
        if (order > 0) break;
        if (order < 0 && this.add(page.data, offset, !isCopy || page.writtenIn(index) > 0))
          return `${page.keyAt(index)}\u0000`;
      }
      if (data === null) return high;
      if (isAbsentAt(data, at)) this.skipsLeft -= 1;
      if ((!isAbsentAt(data, at) && this.add(data, at, true)) || steps === stepRecordsMax)
        return `${keyAt(data, at)}\u0000`;
    }
  }

  private add(data: DataView, at: number, isFromMemory: boolean): boolean {
    if (!isFromMemory || this.check?.(data, at) !== false) return this.builder.addRecord(data, at);
    // Do not copy a damaged record, because its length may be wrong. Force a pause instead, at which the caller sees
    // `isIntact` and gives up.
    this.isIntact = false;
    this.work = sliceWork;
    return false;
  }

  /**
   * Yields the finished segments, except `stored`, which the previous checkpoint has. If there are none, it yields null
   * when the slice's work is used up or the disk was read.
   */
  private *pause(stored: Checksum | null): SegmentSteps<void> {
    const segments = this.builder.output.splice(0).filter(({ name }) => name !== stored);
    if (segments.length > 0) yield* segments;
    else if (this.work >= sliceWork || this.cache.misses !== this.seenMisses) yield null;
    else return;
    this.work = 0;
    this.seenMisses = this.cache.misses;
  }
}
