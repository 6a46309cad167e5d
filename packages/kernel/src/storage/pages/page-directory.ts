import { assert } from '@kimberlite/base';
import { type Edit, newEdit, OrderedMap } from '../collections/ordered-map.ts';
import { type StoredBase, type Moment, Origin } from './origin.ts';
import { Page } from './page.ts';

/**
 * Each written record is marked with the current generation, so that a checkpoint can tell what has changed. A
 * generation ends after `generationBytesMin` of writes, or `generationShare` of the bytes written since the tree was
 * last stored if that is more. Generations should be short, because a checkpoint taken within one cannot clear its
 * marks. They must also be few, because a page can tell only 256 apart.
 */
const generationBytesMin = 4_096;
const generationShare = 1 / 8;

/** A directory is searched far more often than it is copied, and a few wide nodes stay in the processor's cache. */
const directoryNodeMax = 256;

/**
 * Stands for no key. It equals no real key, because its character is not a byte. Null would be slower, because V8 would
 * then use its generic comparison instead of the one for strings.
 */
export const noKey = '\u0100';

/**
 * Divides a tree's keys into ranges. Each is a page, whose records are in memory, or a gap, whose records are on disk.
 * It also does the bookkeeping that the cache and checkpoints need.
 */
export abstract class PageDirectory {
  size = 0;
  /** Bytes of all records and their slots, whether in memory or not. */
  liveBytes = 0;
  readonly origin: Origin;
  /** Owns the pages that no copy shares. */
  edit: Edit = newEdit();
  /**
   * The pages and gaps, by the lowest key of their range. The boundaries depend on past writes and on the cache, so
   * nothing replicated may use them.
   */
  pages: OrderedMap<Page>;
  /**
   * The bytes of memory in loaded pages, and in the changes (patches) that are kept for evicted ranges until the next
   * checkpoint.
   */
  pageBytes = 0;
  patchBytes = 0;
  gapCount = 0;
  /**
   * Set while only old versions of the map use this tree. The cache then does not count `retired.pageBytes`, the tree's
   * size at that moment, because a newer copy may share those pages.
   */
  retired: { readonly pageBytes: number; readonly retainPass: number } | null = null;
  writes = 0;
  /** The generation with which the next write is marked. */
  generation = 1;
  /** The last search. A write usually follows a lookup of the same key. */
  protected lastKey = noKey;
  protected lastPage: Page;
  /** A subset of `pages` that includes every page which may differ from the base. Null stands for all pages. */
  private changed: OrderedMap<Page> | null = null;
  /** Bytes written in this generation, and in earlier ones since the tree was last stored. */
  private generationBytes = 0;
  private earlierBytes = 0;

  /** An empty tree, a copy of a tree, or the records of a base. */
  constructor(source?: PageDirectory | StoredBase) {
    if (source instanceof PageDirectory) {
      this.origin = new Origin(source.origin.base);
      this.pages = source.pages.apart(this.edit);
      this.lastPage = source.lastPage;
      this.succeed(source);
      return;
    }
    const page = new Page(this.edit, '', undefined, 0, source !== undefined);
    this.origin = new Origin(source ?? null);
    this.pages = OrderedMap.empty<Page>(directoryNodeMax).set('', page, this.edit);
    this.lastPage = page;
    this.pageBytes = page.memoryBytes;
    if (source === undefined) return;
    this.gapCount = 1;
    this.size = source.root?.size ?? 0;
    this.liveBytes = source.root?.liveBytes ?? 0;
    this.changed = OrderedMap.empty<Page>().apart(this.edit);
  }

  private succeed(source: PageDirectory): void {
    source.retire();
    this.size = source.size;
    this.liveBytes = source.liveBytes;
    this.pageBytes = source.pageBytes;
    this.patchBytes = source.patchBytes;
    this.gapCount = source.gapCount;
    this.writes = source.writes;
    this.generation = source.generation;
    this.changed = source.changed?.apart(this.edit) ?? null;
    source.edit = newEdit();
    source.pages = source.pages.apart(source.edit);
    source.changed = source.changed?.apart(source.edit) ?? null;
    source.origin.copies ??= [];
    source.origin.copies.push(this.now());
    this.report();
  }

  /** The oldest generation whose writes may be missing from the tree's latest checkpoint. */
  get since(): number {
    return this.origin.base?.generation ?? 1;
  }

  get changedPages(): OrderedMap<Page> {
    return this.changed ?? this.pages;
  }

  now(): Moment {
    return { origin: this.origin, writes: this.writes, generation: this.generation, liveBytes: this.liveBytes };
  }

  before({ low }: Page): Page | undefined {
    return low === '' ? undefined : this.pages.descend(low).value;
  }

  after({ high }: Page): Page | undefined {
    return high === undefined ? undefined : this.pages.get(high);
  }

  /**
   * Replaces adjacent pages with others over the same range. A read may be part of a function's handler, which can be
   * terminated at any point. So with `isInRead`, the change is made to a copy of the directory, which is installed only
   * at the end.
   */
  replace(old: readonly Page[], fresh: readonly Page[], isInRead = false): void {
    assert(old[0]?.low === fresh[0]?.low, 'new pages begin where those that they replace began');
    const { edit, since } = this;
    let { pageBytes, patchBytes, gapCount, lastPage } = this;
    const pages = isInRead ? this.pages.apart(edit) : this.pages;
    const changed = isInRead ? (this.changed?.apart(edit) ?? null) : this.changed;
    for (const page of old) {
      page.isReplaced = true;
      gapCount -= Number(page.isGap);
      if (page.isGap) patchBytes -= page.memoryBytes;
      else pageBytes -= page.memoryBytes;
      if (page === old[0]) continue;
      pages.delete(page.low, edit);
      changed?.delete(page.low, edit);
    }
    for (const page of fresh) {
      gapCount += Number(page.isGap);
      if (page.isGap) patchBytes += page.memoryBytes;
      else pageBytes += page.memoryBytes;
      pages.set(page.low, page, edit);
      if (page.generation >= since) changed?.set(page.low, page, edit);
      else if (page === fresh[0]) changed?.delete(page.low, edit);
      lastPage = page;
    }
    this.lastKey = noKey;
    this.lastPage = lastPage;
    this.pages = pages;
    this.changed = changed;
    this.pageBytes = pageBytes;
    this.patchBytes = patchBytes;
    this.gapCount = gapCount;
    this.report();
    // During a read, release only gaps: the reader may still refer to a page's records, but never to a gap's.
    for (const page of old) if (page.owner === edit && (page.isGap || !isInRead)) page.release();
  }

  /** Takes a page out of `changedPages` if the base has all its changes. */
  review(page: Page): void {
    this.changed ??= this.pages.apart(this.edit);
    if (page.generation < this.since) this.changed.delete(page.low, this.edit);
  }

  /** Gives later writes a generation of their own. */
  endGeneration(): void {
    if (this.generationBytes > 0) this.generation += 1;
    this.generationBytes = 0;
    this.earlierBytes = 0;
  }

  /**
   * Stops counting the tree's pages in the cache until it is next written. They are freed by the garbage collector once
   * no old version needs them.
   */
  retire(): void {
    this.endGeneration();
    this.retired = { pageBytes: this.pageBytes, retainPass: this.origin.base?.cache.retainPass ?? 0 };
    this.report();
  }

  resume(): void {
    this.retired = null;
    this.report();
  }

  protected report(): void {
    this.origin.base?.cache.account(this);
  }

  /** Prepares an own page for its first write in this generation. */
  protected enterGeneration(page: Page): void {
    assert(page.owner === this.edit && !page.isGap, 'a shared page or a gap never changes');
    assert(page.generation < this.generation, 'the generation of a page only grows');
    const { since } = this;
    if (this.retired !== null) this.resume();
    if (page.generation < since) this.changed?.set(page.low, page, this.edit);
    page.forgetBefore(since);
    page.generation = this.generation;
  }

  protected countWrite(sizeBytes: number): void {
    this.writes += 1;
    this.generationBytes += sizeBytes;
    if (this.generationBytes < generationBytesMin || this.generationBytes < generationShare * this.earlierBytes) return;
    this.earlierBytes += this.generationBytes;
    this.generationBytes = 0;
    this.generation += 1;
  }
}
