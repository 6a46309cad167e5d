import { assert } from '@kimberlite/base';
import type { PageDirectory } from '../pages/page-directory.ts';
import { type Page, pageLoads } from '../pages/page.ts';
import { reduceToGap } from './gaps.ts';

// Chooses the pages to evict. If the least recently used page always went first, one scan of a large table would empty
// the cache.
//
// So a loaded page waits in a queue, and is evicted at its end unless it was used again. All other pages are evicted by
// the clock algorithm, whose hand passes through each tree in key order. For example, an export reads each page once,
// so its pages mostly displace each other in an eighth of the cache.
//
// A function's run can be terminated in any call or loop, so fields that must agree are assigned with none between
// them.

/**
 * The fraction of the cache for newly loaded pages. Pages are evicted from their queue only while it is larger than
 * this.
 */
const queueShare = 1 / 8;
/**
 * A page counts as used again only if more than this many pages were loaded in between. An earlier use is part of the
 * work that loaded it.
 */
const relatedLoadsMax = 4;
/**
 * At least one in this many eviction steps advances the clock hand instead of taking from the queue of new pages.
 * Otherwise old unused pages could stay for ever, and keep a repeated scan from fitting in the cache.
 */
const stepsPerHandMove = 32;
const unused = -1;

/** What is counted for a tree. */
interface Account {
  /** Null once nothing is counted, so that the queue does not keep the tree alive. */
  tree: PageDirectory | null;
  pageBytes: number;
  patchBytes: number;
}

interface Queued {
  readonly account: Account;
  readonly low: string;
  readonly loadedAt: number;
  readonly sizeBytes: number;
  next: Queued | null;
}

export class Eviction {
  pageBytes = 0;
  patchBytes = 0;
  private readonly limitBytes: number;
  private readonly accounts = new Map<PageDirectory, Account>();
  private oldest: Queued | null = null;
  private newest: Queued | null = null;
  private queuedBytes = 0;
  private steps = 0;
  /**
   * The position of the clock hand. `ahead` lists the trees that it has yet to pass in this revolution, with the
   * current tree last. `hand` is its key within that tree.
   */
  private ahead: Account[] = [];
  private hand = '';

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  trees(): Iterable<PageDirectory> {
    return this.accounts.keys();
  }

  /** Brings the totals up to date with a tree. One that has moved to another cache counts for nothing. */
  account(tree: PageDirectory, isOwn: boolean): void {
    const pageBytes = isOwn ? Math.max(0, tree.pageBytes - (tree.retired?.pageBytes ?? 0)) : 0;
    const patchBytes = isOwn && tree.retired === null ? tree.patchBytes : 0;
    let account = this.accounts.get(tree);
    if (account === undefined) {
      if (pageBytes + patchBytes === 0) return;
      account = { tree, pageBytes: 0, patchBytes: 0 };
      this.accounts.set(tree, account);
    }
    this.pageBytes += pageBytes - account.pageBytes;
    this.patchBytes += patchBytes - account.patchBytes;
    account.pageBytes = pageBytes;
    account.patchBytes = patchBytes;
    if (pageBytes + patchBytes > 0) return;
    this.accounts.delete(tree);
    account.tree = null;
  }

  /** Queues a page that has just been loaded. */
  admit(tree: PageDirectory, { low, memoryBytes }: Page): void {
    const account = this.accounts.get(tree);
    if (account === undefined) return;
    // Shorten the queue if it far exceeds the cached pages. Entries of deleted or dropped pages would otherwise pile
    // up.
    if (this.queuedBytes > 2 * this.pageBytes) for (let i = 0; i < 2; i++) this.dequeue();
    const queued = { account, low, loadedAt: pageLoads.count, sizeBytes: memoryBytes, next: null };
    if (this.newest === null) this.oldest = queued;
    else this.newest.next = queued;
    this.newest = queued;
    this.queuedBytes += memoryBytes;
  }

  /** Considers one page, and returns whether it was evicted. */
  step(isInRead: boolean): boolean {
    this.steps = (this.steps + 1) % stepsPerHandMove;
    const queued = this.steps > 0 && this.queuedBytes > queueShare * this.limitBytes ? this.dequeue() : null;
    if (queued === null) return this.moveHand(isInRead);
    const { tree, pageBytes } = queued.account;
    if (tree === null || pageBytes === 0) return false;
    const page = tree.pages.floor(queued.low);
    if (page.isGap || page.usedAt > queued.loadedAt + relatedLoadsMax) return false;
    reduceToGap(tree, page, isInRead);
    return true;
  }

  private dequeue(): Queued | null {
    const { oldest } = this;
    if (oldest === null) return null;
    this.oldest = oldest.next;
    if (oldest.next === null) this.newest = null;
    this.queuedBytes -= oldest.sizeBytes;
    assert((this.oldest === null) === (this.queuedBytes === 0), 'the queue counts the bytes of its entries');
    return oldest;
  }

  private moveHand(isInRead: boolean): boolean {
    if (this.ahead.length === 0) this.ahead = [...this.accounts.values()].filter(({ pageBytes }) => pageBytes > 0);
    const account = this.ahead.at(-1);
    const tree = account !== undefined && account.pageBytes > 0 ? account.tree : null;
    const page = tree?.pages.floor(this.hand);
    this.hand = page?.high ?? '';
    if (this.hand === '') this.ahead.pop();
    if (tree === null || page === undefined || page.isGap) return false;
    const isEvicted = page.usedAt === unused;
    if (isEvicted) reduceToGap(tree, page, isInRead);
    else page.usedAt = unused;
    return isEvicted;
  }
}
