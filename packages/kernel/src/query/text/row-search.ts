import type { Predicate } from '../../conditions/predicate.ts';
import { lengthOf } from '../../indexes/words/word-entries.ts';
import type { SoughtWords } from '../past/sought-words.ts';
import { sliceWork, type Steps } from '../plan/effort.ts';
import type { Route } from '../plan/routes.ts';
import { heldRowBytes, type Match } from '../scan/postings.ts';
import { type Offer, Scan } from '../scan/scan.ts';
import { advanceScan, plan, type Source } from '../scan/search.ts';

/**
 * The work per turn of the search in the text index, and of the search in the rows. The index gets more, because it is
 * usually faster.
 */
const turnWork = { index: 1_024, rows: 512 } as const;
/**
 * The most rows that a `RowSearch` reads through one index before it abandons that index. This bounds the wasted work
 * and the memory.
 */
const rowsMax = 2_048;
/** A route is also given up if one of its rows has more characters than this, because splitting a text cannot pause. */
const textLengthMax = 2 * sliceWork;

interface Attempt {
  readonly scan: Scan;
  readonly matches: Match[];
  costMax: number;
}

export const withoutFilters = (route: Route): Route => ({
  ...route,
  legs: route.legs.map((leg) => ({ ...leg, filter: null })),
});

/**
 * Finds the matches without the text index, by splitting the texts of the rows that another index gives for `where`. It
 * takes turns with the search of the text index, so that the cheaper of the two decides the cost.
 */
export class RowSearch {
  /** The query's work at which the next turn is due. */
  turnAt: number;
  private readonly source: Source;
  private readonly words: SoughtWords;
  private readonly predicate: Predicate;
  private attempts: Attempt[] | undefined;

  constructor(source: Source, words: SoughtWords, predicate: Predicate) {
    this.turnAt = source.effort.work + turnWork.index;
    this.source = source;
    this.words = words;
    this.predicate = predicate;
  }

  /**
   * Scans one of the candidate routes for a turn. Returns the rows that match the text once a route has been read to
   * its end, or else undefined. The caller must still test them against `where`.
   */
  *takeTurn(): Steps<Match[] | undefined> {
    const { effort } = this.source;
    const attempts = (this.attempts ??= this.start());
    const attempt = attempts.shift();
    this.turnAt = Number.POSITIVE_INFINITY;
    if (attempt === undefined) return undefined;
    const { scan, matches } = attempt;
    attempt.costMax += turnWork.rows;
    yield* advanceScan(scan, effort, attempt.costMax);
    const isGivenUp = scan.cost === Number.POSITIVE_INFINITY || scan.examined > rowsMax;
    if (scan.isDone && !isGivenUp) {
      effort.examined += scan.examined;
      return matches;
    }
    if (!isGivenUp) attempts.push(attempt);
    this.turnAt = effort.work + turnWork.index;
    return undefined;
  }

  private start(): Attempt[] {
    const { source, predicate } = this;
    const { examined } = source.effort;
    const routes = plan(source, { predicate, order: [] }).filter(({ score }) => score > 0);
    // Do not count this planning. An attempt that is not used must not take the search over its limit.
    source.effort.examined = examined;
    return routes.map((route) => this.attempt(route));
  }

  private attempt(route: Route): Attempt {
    const { table, effort } = this.source;
    const matches: Match[] = [];
    const take = (offer: Offer): void => {
      const texts = this.words.textsOf(offer.row());
      const length = lengthOf(texts);
      scan.cost += length > textLengthMax ? Number.POSITIVE_INFINITY : length;
      if (length > textLengthMax) return;
      effort.work += length;
      const match = this.words.matchOf(offer.key(), texts);
      if (match === null) return;
      matches.push(match);
      effort.memoryBytes += 2 * heldRowBytes + match.key.length + 8 * match.terms.length;
    };
    const scan = new Scan(table, withoutFilters(route), { places: [], isSatisfied: null, take }, effort);
    return { scan, matches, costMax: 0 };
  }
}
