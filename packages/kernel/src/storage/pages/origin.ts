import type { Checksum } from '@kimberlite/base';
import type { PageDirectory } from './page-directory.ts';
import type { Page } from './page.ts';

/** A point in the history of a tree's writes. */
export interface Moment {
  readonly origin: Origin;
  /** The writes until then, including those to the trees that this one was copied from. */
  readonly writes: number;
  /**
   * A lower bound on the generation of every later write. Generations number groups of writes, to tell which pages have
   * changed since a checkpoint.
   */
  readonly generation: number;
  readonly liveBytes: number;
}

/** What a tree needs from the cache of its stored pages. `PageCache` implements and describes it. */
export interface PageLoader {
  readonly defersSearches: boolean;
  readonly retainPass: number;
  load(tree: PageDirectory, bound: string | undefined): Page;
  patch(tree: PageDirectory, gap: Page, data: DataView, at: number): Page;
  account(tree: PageDirectory): void;
  readKeyAhead(root: MapRoot, key: string): void;
}

/** The segments that hold a tree's records as they were at one moment. */
export interface StoredBase extends Pick<Moment, 'writes' | 'generation'> {
  readonly root: MapRoot | null;
  readonly cache: PageLoader;
}

/**
 * Holds a tree's base, which is its latest version on disk. This is a separate object so that a new base can be passed
 * on to the tree's copies without keeping those copies alive.
 */
export class Origin {
  base: StoredBase | null;
  /** When each copy was made, with the copy's origin. */
  copies: Moment[] | null = null;

  constructor(base: StoredBase | null) {
    this.base = base;
  }
}

/**
 * Records that `root` holds on disk the tree's content as of `moment`. It becomes the base of that tree and of every
 * copy made since, except where the base is already newer.
 */
export function adoptBase(moment: Moment, root: MapRoot | null, cache: PageLoader): void {
  const { writes } = moment;
  const pending: Pick<Moment, 'origin' | 'generation'>[] = [moment];
  for (const { origin, generation } of pending) {
    const { base } = origin;
    if (base === null || base.writes <= writes)
      origin.base = { root, cache, writes, generation: Math.max(generation, base?.generation ?? 0) };
    origin.copies = origin.copies?.filter((copy) => copy.writes >= writes) ?? null;
    for (const copy of origin.copies ?? [])
      pending.push({ origin: copy.origin, generation: Math.min(generation, copy.generation) });
  }
}

export interface MapRoot {
  readonly name: Checksum;
  /** 0 for a leaf. */
  readonly height: number;
  /** The number of records, and their bytes with 8 more for each. */
  readonly size: number;
  readonly liveBytes: number;
}
