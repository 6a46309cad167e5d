import { assert } from '@kimberlite/base';
import type { RecordCursor, RecordSource } from '@kimberlite/language/packed';
import {
  byteStringAt,
  compareKey,
  compareRecords,
  isAbsentAt,
  keyAt,
  keyOffset,
  recordBytes,
} from '@kimberlite/language/packed';
import type { Block } from './block.ts';
import type { StoredBase } from './origin.ts';
import { noKey, PageDirectory } from './page-directory.ts';
import { isBelow, Page, pageBytesMax, pageLoads, sharedLength, slotBytes } from './page.ts';

/** A page within `pageBytesMax` still splits above this many records, because an insert moves half of its slots. */
const pageRecordsMax = 256;

/**
 * The bytes, beyond the changed page, that a checkpoint is estimated to write for an isolated change. They cover the
 * following leaves, which are rewritten until a leaf boundary matches an old one again, and a share of the branches
 * above.
 */
const scatteredWriteBytes = 24_576;

/**
 * A high estimate of the existing bytes that checkpoints must write again because of all writes so far. Only its growth
 * during a piece of work has a meaning. It depends on the cache, so nothing replicated may use it.
 */
export const rewritten = { bytes: 0 };

/** A bulk insert fills a page up to this many bytes before it splits it. A larger block would not be reused. */
const bulkBytesMax = 23_000;

/** Differs from the tags of all pages. */
const noTag = -1;

export interface RecordAt {
  readonly data: DataView;
  readonly at: number;
}

/** Where a search for a key has ended. */
export interface KeyPlace {
  readonly key: string;
  page: Page | null;
  slot: number;
}

const fits = (liveBytes: number, count: number): boolean =>
  count < 2 || (liveBytes <= pageBytesMax && count <= pageRecordsMax);
const isUnderfull = ({ liveBytes, count }: Page): boolean => 4 * liveBytes < pageBytesMax && 4 * count < pageRecordsMax;

/**
 * A mutable ordered map of records. Copies share pages until they change. Once the tree has a base, a read or write may
 * have to load a page; if that throws, no record has changed.
 */
export class PageTree extends PageDirectory implements RecordSource {
  foundAt = 0;
  private lastIndex = 0;
  /**
   * Whether the last two searches ended in one page, as with rising keys or a small table. The next then tries that
   * page first.
   */
  private staysInPage = false;
  /**
   * `writtenLow` and `writtenHigh` identify the page that was written last, by hashes of its bounds. `uncountedBytes`
   * is how much this version can still add to `rewritten`, so that it adds at most the tree's size.
   */
  private writtenLow = noTag;
  private writtenHigh = noTag;
  private uncountedBytes = 0;

  find(key: string): Block | null {
    const index = this.search(key);
    if (index < 0) return null;
    this.foundAt = this.lastPage.offset(index);
    return this.lastPage.block;
  }

  /** Saves the page and slot of the last search in `place`, if that search was for `place.key`. */
  notePlace(place: KeyPlace): void {
    if (place.key !== this.lastKey) return;
    place.page = this.lastPage;
    place.slot = this.lastIndex;
  }

  /**
   * Restores a position that `notePlace` saved, so that the next lookup of its key needs no search. An outdated
   * position, or one from another tree, is safe to pass: it is ignored or corrected.
   */
  returnTo({ key, page, slot }: KeyPlace): void {
    if (page === null || page.isReplaced || page.owner !== this.edit) return;
    const isInSlot = slot >= 0 && slot < page.count && compareKey(page.data, page.offset(slot), key, page.skip) === 0;
    this.lastIndex = isInSlot ? slot : page.search(key);
    this.lastPage = page;
    this.lastKey = key;
  }

  seek(bound: string | undefined, up: boolean): RecordCursor {
    const page = up ? this.pageAt(bound ?? '') : bound === '' ? this.pageAt('') : this.pageBelow(bound);
    return new PageCursor(this, page, up ? page.countBelow(bound ?? '') : page.countBelow(bound) - 1, up);
  }

  /** The page whose range has the key. */
  pageAt(key: string): Page {
    const page = this.pages.floor(key);
    if (page.usedAt !== pageLoads.count) page.usedAt = pageLoads.count;
    return page.isGap ? (this.origin.base as StoredBase).cache.load(this, `${key}\u0000`) : page;
  }

  /** The page or gap of each key. It loads none, but brings what a search will read into the processor's caches. */
  prefetch(keys: readonly string[]): readonly Page[] {
    const pages = keys.map((key) => this.pages.floor(key));
    for (const page of pages) page.usedAt = pageLoads.count;
    for (const page of pages) page.prefetchBlock();
    for (let i = 0; i < keys.length; i++) (pages[i] as Page).prefetchRecord(keys[i] as string);
    return pages;
  }

  /** The page whose range has the keys just below the bound. */
  pageBelow(bound: string | undefined): Page {
    let page = bound === undefined ? undefined : this.pages.floor(bound);
    if (page === undefined || page.low === bound) page = this.pages.descend(bound).value;
    page.usedAt = pageLoads.count;
    return page.isGap ? (this.origin.base as StoredBase).cache.load(this, bound) : page;
  }

  /** Starts counting written pages afresh, because a checkpoint may store the previous version. */
  beginVersion(): void {
    this.writtenLow = noTag;
    this.writtenHigh = noTag;
    this.uncountedBytes = this.liveBytes;
  }

  /** Adds to `rewritten` the estimated bytes that the next checkpoint must rewrite because of a write to this key. */
  countRewrite(key: string): void {
    this.search(key);
    const { lastPage: page, writtenLow: low, writtenHigh: high } = this;
    const { lowTag, highTag } = page;
    if ((lowTag === low && highTag === high) || this.uncountedBytes === 0) return;
    const isNear = lowTag === low || lowTag === high || highTag === low || highTag === high;
    const bytes = Math.min(this.uncountedBytes, page.liveBytes + (isNear ? 0 : scatteredWriteBytes));
    this.writtenLow = lowTag;
    this.writtenHigh = highTag;
    this.uncountedBytes -= bytes;
    rewritten.bytes += bytes;
  }

  /** Stores a copy of the record at `from`, whose key is `key`. */
  put(key: string, source: DataView, from: number): void {
    const index = this.search(key);
    const page = this.writablePage();
    const { liveBytes, block } = page;
    const sizeBytes = recordBytes(source, from);
    if (index < 0) {
      page.insert(~index, source, from, sizeBytes);
      this.size += 1;
    } else page.replace(index, source, from, sizeBytes);
    if (page.block !== block) this.countResize(page, block);
    this.countWrite(sizeBytes);
    this.rebalance(page, page.liveBytes - liveBytes);
  }

  /**
   * Stores copies of those ascending records from `first` on that one page can take, and returns the index after them.
   * The tree must not have their keys.
   */
  insertSorted(records: readonly RecordAt[], first: number, firstKey: string): number {
    let slot = ~this.search(firstKey);
    assert(slot >= 0, 'an inserted key is new');
    const old = this.lastPage;
    let [end, addedBytes] = [first, 0];
    for (; end < records.length && (end === first || old.liveBytes + addedBytes < bulkBytesMax); end++) {
      const { data, at } = records[end] as RecordAt;
      if (old.high !== undefined && compareKey(data, at, old.high, 0) >= 0) break;
      addedBytes += recordBytes(data, at) + slotBytes;
    }
    const page = new Page(this.edit, old.low, old.high, old.liveBytes + addedBytes, false).append(old, 0, old.count);
    this.replace([old], [page]);
    if (page.generation !== this.generation) this.enterGeneration(page);
    for (let i = first; i < end; i++) {
      const { data, at } = records[i] as RecordAt;
      while (slot < page.count && compareRecords(page.data, page.offset(slot), data, at) < 0) slot++;
      page.insert(slot++, data, at, recordBytes(data, at));
    }
    this.size += end - first;
    this.countWrite(addedBytes);
    this.rebalance(page, addedBytes);
    return end;
  }

  remove(key: string): void {
    const index = this.search(key);
    if (index < 0) return;
    const page = this.writablePage();
    const { liveBytes } = page;
    page.remove(index);
    this.size -= 1;
    this.countWrite(liveBytes - page.liveBytes);
    this.rebalance(page, page.liveBytes - liveBytes);
  }

  /**
   * Writes a record of an undo log. It loads no page, so the caller must correct `size` and `liveBytes` if there is a
   * base.
   */
  restore(data: DataView, at: number): void {
    const [key, { base }] = [keyAt(data, at), this.origin];
    const gap = base === null ? null : this.pages.floor(key);
    if (base !== null && gap?.isGap) {
      const patched = base.cache.patch(this, gap, data, at);
      this.replace([gap], [patched]);
      this.countWrite(recordBytes(data, at));
      if (!fits(patched.liveBytes, patched.count)) this.split(patched);
    } else if (isAbsentAt(data, at)) this.remove(key);
    else this.put(key, data, at);
  }

  private search(key: string): number {
    if (key !== this.lastKey) this.searchAnew(key);
    this.lastPage.usedAt = pageLoads.count;
    return this.lastIndex;
  }

  private searchAnew(key: string): void {
    const last = this.lastPage;
    const page =
      this.staysInPage && !last.isGap && last.low <= key && isBelow(key, last.high) ? last : this.pageAt(key);
    // Set the `last…` fields only after the final function call. A handler can be terminated in any call, and they must
    // not be left half updated.
    this.lastIndex = page.search(key);
    this.staysInPage = page === last;
    this.lastPage = page;
    this.lastKey = key;
  }

  /** The page of the last search, copied if it is shared. */
  private writablePage(): Page {
    let page = this.lastPage;
    if (page.owner !== this.edit) {
      page = new Page(this.edit, page.low, page.high, page.liveBytes, false).append(page, 0, page.count);
      this.replace([this.lastPage], [page]);
    }
    if (page.generation !== this.generation) this.enterGeneration(page);
    return page;
  }

  private countResize(page: Page, former: Block): void {
    this.pageBytes += page.block.bytes.length - former.bytes.length;
    this.report();
  }

  private rebalance(page: Page, growthBytes: number): void {
    this.lastKey = noKey;
    this.liveBytes += growthBytes;
    if (!fits(page.liveBytes, page.count)) this.split(page);
    else if (growthBytes < 0 && !(isUnderfull(page) && this.mergeWithNeighbour(page))) {
      const { block } = page;
      page.shrink();
      if (page.block !== block) this.countResize(page, block);
    }
  }

  /** Splits a page or gap into halves of about equal bytes, until all parts fit. */
  private split(page: Page): void {
    const { data, count, liveBytes, low, high, isGap } = page;
    let middle = 0;
    let leftBytes = 0;
    for (; middle < count - 1; middle++) {
      const sizeBytes = recordBytes(data, page.offset(middle)) + slotBytes;
      if (middle > 0 && 2 * leftBytes + sizeBytes > liveBytes) break;
      leftBytes += sizeBytes;
    }
    const at = page.offset(middle);
    const shared = sharedLength(keyAt(data, page.offset(middle - 1)), keyAt(data, at));
    // A page is split at the shortest prefix that separates its halves, but a gap at the whole key. The gap's previous
    // patch may delete a range that reaches up to that key, and a prefix would cut through it.
    const separator = isGap ? keyAt(data, at) : byteStringAt(data, at + keyOffset, at + keyOffset + shared + 1);
    const halves = [
      page.part(this.edit, { low, high: separator }, 0, middle, leftBytes),
      page.part(this.edit, { low: separator, high }, middle, count, liveBytes - leftBytes),
    ];
    this.replace([page], halves);
    for (const half of halves) if (!fits(half.liveBytes, half.count)) this.split(half);
  }

  /** Returns false if neither neighbour is a page with space. An empty page merges with any page. */
  private mergeWithNeighbour(page: Page): boolean {
    const canTake = (other: Page | undefined): other is Page =>
      other?.isGap === false && (page.count === 0 || fits(page.liveBytes + other.liveBytes, page.count + other.count));
    const before = this.before(page);
    const other = canTake(before) ? before : this.after(page);
    if (!canTake(other)) return false;
    if (other.owner === this.edit) other.forgetBefore(this.since);
    const [left, right] = other === before ? [other, page] : [page, other];
    const merged = new Page(this.edit, left.low, right.high, left.liveBytes + right.liveBytes, false);
    this.replace([left, right], [merged.append(left, 0, left.count).append(right, 0, right.count)]);
    if (merged.count === 0) this.mergeWithNeighbour(merged);
    return true;
  }
}

export class PageCursor implements RecordCursor {
  memory: Block | null = null;
  at = 0;
  private readonly tree: PageTree;
  private readonly step: 1 | -1;
  private page: Page;
  private index = 0;
  private stamp = 0;

  constructor(tree: PageTree, page: Page, index: number, up: boolean) {
    this.tree = tree;
    this.step = up ? 1 : -1;
    this.page = page;
    this.moveTo(index);
  }

  next(): void {
    assert(this.memory?.stamp === this.stamp, 'a cursor moves only while its page is unchanged');
    this.moveTo(this.index + this.step);
  }

  /** The offset of the record that is this many steps ahead, or -1 if it is not in `memory`. */
  peek(steps: number): number {
    const index = this.index + steps * this.step;
    return index >= 0 && index < this.page.count ? this.page.offset(index) : -1;
  }

  /**
   * Moves to a slot, or into the neighbouring page if the slot is out of range. That page is looked up by key, because
   * loading any page may change the directory.
   */
  private moveTo(slot: number): void {
    let { page } = this;
    let index = slot;
    while (index < 0 || index >= page.count) {
      const bound = this.step > 0 ? page.high : page.low;
      if (bound === undefined || bound === '') {
        this.memory = null;
        return;
      }
      page = this.step > 0 ? this.tree.pageAt(bound) : this.tree.pageBelow(bound);
      // Search for the bound, because this page may include some keys of the previous page if that was evicted.
      index = page.countBelow(bound) - (this.step > 0 ? 0 : 1);
    }
    this.at = page.offset(index);
    this.page = page;
    this.index = index;
    this.memory = page.block;
    this.stamp = page.block.stamp;
  }
}
