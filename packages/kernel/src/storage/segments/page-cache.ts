import { assert, type Checksum, type Hasher, type SegmentSource } from '@kimberlite/base';
import type { MapRoot, PageLoader } from '../pages/origin.ts';
import type { PageDirectory } from '../pages/page-directory.ts';
import { type Page, pageLoads } from '../pages/page.ts';
import { DecodedCache } from './decoded-cache.ts';
import { Eviction } from './eviction.ts';
import { insertPage, patchedGap, readPage } from './gaps.ts';
import { TreeReader } from './tree-reader.ts';

/** Counts the misses of all caches. Only its growth during a piece of work has a meaning. */
export const segmentReads = { count: 0 };

/** The part of the cache that branches may take. */
const branchShare = 1 / 4;
/**
 * The fractions of the cache for history's blocks of changes, and for the tree nodes that lead to them. They are
 * separate so that reading many blocks does not evict the nodes.
 */
const changeBlockShare = 3 / 32;
const changeNodeShare = 1 / 32;
/** The most cache for history. It is read once, soon after it is written, so more would mostly hold trimmed changes. */
const historyBytesMax = 16_777_216;
/**
 * A miss evicts only once the cache exceeds its limit by this much, or is twice its limit. Eviction is otherwise left
 * to `trim`, because only `trim` can reuse the blocks.
 */
const excessBytesMax = 16_777_216;

/** The most pages that one trim considers, which bounds its pause. An eviction counts as several. */
const trimWorkMax = 32_768;
const missWorkMax = 4_096;
const evictionWork = 32;
/**
 * The excess over the cache's limit from which eviction is paced. The first checkpoint puts a whole state into the
 * cache, and evicting all of it in one event-loop iteration would stall the node. So each miss or trim then does only
 * `pacedWork`, and a trim another `pacedWork` for each time that the pages' memory has changed since the last trim.
 */
const pacedAboveBytes = 2 * excessBytesMax;
const pacedWork = 4 * evictionWork;

export interface PageCacheOptions {
  readonly source: SegmentSource;
  readonly hasher: Hasher;
  readonly cacheBytes: number;
}

/** Loads the pages of stored maps, and bounds their memory. */
export class PageCache implements PageLoader {
  readonly source: SegmentSource;
  readonly hasher: Hasher;
  readonly limitBytes: number;
  readonly reader: TreeReader;
  readonly changeBlocks: DecodedCache;
  readonly changeNodes: DecodedCache;
  misses = 0;
  /** While it is set, a write whose search has many misses throws `SearchDeferred`. */
  defersSearches = false;
  /** The number of calls of `retainMaps`. */
  retainPass = 0;
  private readonly eviction: Eviction;
  private changesSinceTrim = 0;

  constructor({ source, hasher, cacheBytes }: PageCacheOptions) {
    this.source = source;
    this.hasher = hasher;
    this.limitBytes = cacheBytes;
    this.reader = new TreeReader(this, branchShare * cacheBytes);
    this.changeBlocks = new DecodedCache(Math.min(historyBytesMax, changeBlockShare * cacheBytes));
    this.changeNodes = new DecodedCache(Math.min(historyBytesMax, changeNodeShare * cacheBytes));
    this.eviction = new Eviction(cacheBytes);
  }

  /** The released name of `retainPass`. */
  get round(): number {
    return this.retainPass;
  }

  get cachedBytes(): number {
    return this.eviction.pageBytes + this.reader.cachedBytes + this.changeBlocks.bytes + this.changeNodes.bytes;
  }

  status(): { readonly cachedBytes: number; readonly changedBytes: number; readonly misses: number } {
    return { cachedBytes: this.cachedBytes, changedBytes: this.eviction.patchBytes, misses: this.misses };
  }

  /** Reads from the source, and counts a miss. */
  read(name: Checksum): Uint8Array {
    this.misses += 1;
    segmentReads.count += 1;
    return this.source.read(name);
  }

  readKeyAhead(root: MapRoot, key: string): void {
    const name = this.reader.firstMiss(root, key);
    if (name !== null) this.source.readAhead?.(name);
  }

  /** Evicts down to the limit, but at most about 1,000 pages. Like a write, it invalidates row views and cursors. */
  trim(): void {
    this.changeBlocks.trim();
    this.changeNodes.trim();
    this.evict(this.limitBytes, this.paced(trimWorkMax, 1 + this.changesSinceTrim), false);
    this.changesSinceTrim = 0;
  }

  /** Loads the page with the keys just below `bound`, which lie in a gap. */
  load(tree: PageDirectory, bound: string | undefined): Page {
    this.evict(this.limitBytes + Math.min(this.limitBytes, excessBytesMax), this.paced(missWorkMax, 1), true);
    const gap = tree.pages.descend(bound).value;
    assert(gap.isGap, 'only a gap is loaded');
    const page = readPage(tree, gap, this.reader.locate(tree.origin.base?.root ?? null, gap, bound), this.reader);
    pageLoads.count += 1;
    insertPage(tree, gap, page);
    this.eviction.admit(tree, page);
    return page;
  }

  /** Trees call `patchedGap` through their cache, so that a bundle without a cache omits the code for gaps. */
  patch(tree: PageDirectory, gap: Page, data: DataView, at: number): Page {
    return patchedGap(tree, gap, data, at);
  }

  account(tree: PageDirectory): void {
    this.changesSinceTrim += 1;
    this.eviction.account(tree, tree.origin.base?.cache === this);
  }

  /** The trees whose memory is counted. */
  trees(): Iterable<PageDirectory> {
    return this.eviction.trees();
  }

  private paced(workMax: number, shares: number): number {
    return this.cachedBytes > this.limitBytes + pacedAboveBytes ? Math.min(workMax, shares * pacedWork) : workMax;
  }

  private evict(limitBytes: number, workMax: number, isInRead: boolean): void {
    for (let work = 0; work < workMax && this.cachedBytes > limitBytes && this.eviction.pageBytes > 0;)
      work += this.eviction.step(isInRead) ? evictionWork : 1;
  }
}
