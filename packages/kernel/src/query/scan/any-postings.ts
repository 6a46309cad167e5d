import { logarithm, shareOf } from '../../indexes/words/word-entries.ts';
import { Heap } from '../../storage/collections/heap.ts';
import type { Effort } from '../plan/effort.ts';
import { endKey, type Postings, reaches } from './postings.ts';

// A search with `match: 'any'` ranks as BM25 does. A term is one of its words or prefixes, and is known by its number.

/**
 * A term gets half of its greatest possible score when its share, or prominence in the row (see `sharesOf`), has this
 * value.
 */
const halfShare = 0.25;
/** Scores are integers, so that their sum does not depend on its order. */
const scoreScale = 4_096;

/**
 * Encodes each term's rarity as one byte, which grows by 16 whenever the share of matching rows with that term halves.
 */
export const raritiesOf = (counts: readonly number[], matches: number): string =>
  counts
    .map((count) => 1 + ((logarithm(matches + 1) - logarithm(Math.max(1, count))) >> 4))
    .map((rarity) => String.fromCharCode(Math.min(255, rarity)))
    .join('');

/** What a term with this weight adds to a row's score. Without rarities, all terms count equally. */
export function termScore(rarities: string, term: number, weight: number): number {
  const share = shareOf(weight);
  return (rarities.charCodeAt(term) || 1) * Math.ceil((scoreScale * share) / (share + halfShare));
}

/** The rows that are in any of the terms' lists. */
export class AnyPostings implements Postings {
  key = '';
  weight = 0;
  /**
   * The numbers of the terms that the current row contains. While `step` is unfinished, it holds the terms whose lists
   * have yet to advance.
   */
  readonly terms: number[];
  private readonly lists: readonly Postings[];
  private readonly rarities: string;
  private readonly effort: Effort;
  private readonly ahead = new Heap<number>((a, b) => this.keyOf(a) < this.keyOf(b));

  constructor(lists: readonly Postings[], rarities: string, effort: Effort) {
    this.terms = [...lists.keys()];
    this.lists = lists;
    this.rarities = rarities;
    this.effort = effort;
  }

  step(target: string, isAbove: boolean): boolean {
    if (reaches(this.key, target, isAbove)) return true;
    const { terms, ahead } = this;
    if (terms.length === 0 && reaches(this.keyOf(ahead.first), target, isAbove)) return this.takeFirst();
    const term = (terms.pop() ?? ahead.pop()) as number;
    if (!(this.lists[term] as Postings).step(target, isAbove)) terms.push(term);
    else if (this.keyOf(term) !== endKey) ahead.push(term);
    this.effort.work += (32 - Math.clz32(ahead.size)) >> 1;
    return false;
  }

  private keyOf(term: number | undefined): string {
    return term === undefined ? endKey : (this.lists[term] as Postings).key;
  }

  private takeFirst(): true {
    const { ahead } = this;
    this.key = this.keyOf(ahead.first);
    this.weight = 0;
    while (ahead.size > 0 && this.keyOf(ahead.first) === this.key) {
      const term = ahead.pop() as number;
      this.terms.push(term);
      this.weight += termScore(this.rarities, term, (this.lists[term] as Postings).weight);
    }
    return true;
  }
}
