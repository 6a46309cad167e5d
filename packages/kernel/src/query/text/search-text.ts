import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/language';
import { intKey, intOfKey } from '@kimberlite/language/packed';
import type { Predicate } from '../../conditions/predicate.ts';
import { queryTooLarge } from '../../rejections/reject-query.ts';
import { searchTooExpensive } from '../../rejections/reject-search.ts';
import { Heap } from '../../storage/collections/heap.ts';
import type { SoughtWords } from '../past/sought-words.ts';
import { isRanked, type Place, scoreBytes } from '../plan/cursor.ts';
import { type Effort, lookupWork, queryMemoryBytesMax, type Steps } from '../plan/effort.ts';
import type { Prepared } from '../plan/prepare-query.ts';
import type { Access, Route } from '../plan/routes.ts';
import { raritiesOf } from '../scan/any-postings.ts';
import { endKey, heldRowBytes, type Intersection, ListedPostings, type Match } from '../scan/postings.ts';
import { type Offer, Scan, type Sink } from '../scan/scan.ts';
import { advanceScan, bytesPerRow, type Found, plan, type Source } from '../scan/search.ts';
import { heapWork, Selection } from '../scan/selection.ts';
import { RowSearch, withoutFilters } from './row-search.ts';

// Answers a query with `search`. The index gives the keys and scores, so a row is read only if it may belong to the
// answer.

/**
 * After `afterWork`, a text search tries once to restrict its matches to the rows that an ordinary index gives for
 * `where`. It does so only if those are at most `rowsMax`.
 */
const narrowing = { afterWork: 8_192, rowsMax: 2_048 } as const;

/** Receives the keys and scores of matches, without reading their rows. */
interface Collector {
  wants(match: Scored): boolean;
  add(match: Intersection): void;
}

const routeOf = (access: Access, filter: Predicate | null): Route => ({
  legs: [{ access, ranges: [], filter }],
  score: 1,
  orderedColumns: 0,
  descending: false,
});

const sinkOf = (take: (offer: Offer) => void): Sink => ({ places: [], isSatisfied: null, take });

/** A scan for `offerRow`. */
const rowScan = ({ table, accesses, effort, joins }: Source, filter: Predicate | null, sink: Sink): Scan =>
  new Scan(table, routeOf(accesses[0] as Access, filter), joins?.around(sink) ?? sink, effort);

function* offerRow({ effort }: Source, scan: Scan, key: string): Steps<void> {
  yield* advanceScan(scan.restart({ low: key, high: `${key}\u0000` }), effort);
  effort.bytesRead += scan.bytesRead;
  effort.examined += Math.max(scan.examined, effort.isInLog ? Math.ceil(scan.bytesRead / bytesPerRow) : 0);
}

const isOverLimit = ({ effort }: Source): boolean => effort.examined > effort.rowsMax || effort.isOverMemory;

function* narrow(source: Source, predicate: Predicate, matches: Intersection): Steps<void> {
  const { table, effort } = source;
  for (const route of plan(source, { predicate, order: [] })) {
    if (route.score === 0) continue;
    const counted = new Scan(table, route, null, effort);
    yield* advanceScan(counted, effort, (narrowing.rowsMax + 1) * lookupWork);
    if (!counted.isDone || counted.examined > narrowing.rowsMax) continue;
    const rows: Match[] = [];
    const sink = sinkOf((offer) => rows.push({ key: offer.key(), weight: 0, terms: [] }));
    yield* advanceScan(new Scan(table, withoutFilters(route), sink, effort), effort);
    effort.examined += rows.length;
    return matches.add(new ListedPostings(rows));
  }
}

/**
 * Steps to the next match that is wanted. Returns false at the end of the matches or of the slice, and at `workMax`.
 */
function advance({ effort }: Source, matches: Intersection, collector: Collector | null, workMax: number): boolean {
  do {
    effort.work += 1;
    if (matches.step() && collector?.wants(matches) !== false) return true;
  } while (matches.key !== endKey && effort.work < workMax && !effort.isDue);
  return false;
}

/** Passes on the rows that have the words and satisfy the filter, in key order. It ends early at a limit. */
function* findMatches(source: Source, words: SoughtWords, filter: Predicate, into: Sink | Collector): Steps<void> {
  const { effort } = source;
  while (!effort.prepare(words.entries) && !effort.isOverMemory) yield;
  const matches = words.matches();
  const collector = 'wants' in into ? into : null;
  const scan = rowScan(source, filter, 'wants' in into ? sinkOf(() => into.add(matches)) : into);
  const isFiltered = filter.kind !== 'and' || filter.parts.length > 0;
  const byRows = isFiltered && words.mayReadRows ? new RowSearch(source, words, filter) : null;
  let narrowAt = isFiltered ? effort.work + narrowing.afterWork : Number.POSITIVE_INFINITY;
  while (matches.key !== endKey && !isOverLimit(source)) {
    if (byRows !== null && effort.work >= byRows.turnAt) {
      const rows = yield* byRows.takeTurn();
      if (rows !== undefined) {
        narrowAt = Number.POSITIVE_INFINITY;
        matches.replace(new ListedPostings(rows));
      }
    } else if (advance(source, matches, collector, byRows?.turnAt ?? Number.POSITIVE_INFINITY)) {
      if (collector !== null && !isFiltered) collector.add(matches);
      else yield* offerRow(source, scan, matches.key);
      // Consider narrowing by another index only here, right after a match. The loop also stops on cache misses, but
      // the plan must not depend on the cache.
      if (effort.work > narrowAt) {
        narrowAt = Number.POSITIVE_INFINITY;
        yield* narrow(source, filter, matches);
      }
    }
    if (effort.isDue) yield;
  }
}

function resultOf<S>(
  source: Source,
  { index, entries }: SoughtWords,
  sink: S,
  rank?: string,
): Result<Found<S>, KernelError> {
  const { table, effort } = source;
  if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
  if (isOverLimit(source)) return err(searchTooExpensive(table, effort.rowsMax));
  return ok({ sink, route: routeOf({ kind: 'index', name: index.name, places: [], unique: 0, entries }, null), rank });
}

/** Offers all matching rows to a sink. Errors: QueryTooExpensive. */
export function* searchText<S extends Sink>(
  source: Source,
  words: SoughtWords,
  filter: Predicate,
  sink: S,
): Steps<Result<Found<S>, KernelError>> {
  yield* findMatches(source, words, filter, sink);
  return resultOf(source, words, sink);
}

/**
 * Finds how rare each search term is, for ranking. Only rows that satisfy the filter count, so that other rows affect
 * neither the answer nor a live query.
 */
function* findRarities(source: Source, words: SoughtWords, filter: Predicate): Steps<string> {
  if (words.termCount < 2) return '';
  const counts = new Array<number>(words.termCount).fill(0);
  let matches = 0;
  const add = ({ terms }: Intersection): void => {
    matches += 1;
    for (const term of terms) counts[term] = (counts[term] as number) + 1;
  };
  yield* findMatches(source, words, filter, { wants: () => true, add });
  return raritiesOf(counts, matches);
}

/** Selects a page of the matching rows: the best ones, unless the query has an order. Errors: QueryTooExpensive. */
export function* selectText(
  source: Source,
  words: SoughtWords,
  prepared: Prepared,
): Steps<Result<Found<Selection>, KernelError>> {
  const { effort } = source;
  const { query, predicate, totalOrder, limit, offset, after } = prepared;
  if (!isRanked(query)) return yield* searchText(source, words, predicate, new Selection(prepared, 0, effort));
  // Later pages reuse the first page's term rarities, which the cursor stores. Computing them again after a write could
  // change the scores of unrelated rows, and so skip or repeat them.
  if (words.isAny)
    words.rarities = after?.order[0]?.slice(scoreBytes) ?? (yield* findRarities(source, words, predicate));
  // One more row shows whether another page follows.
  const ranking = new Ranking(offset + limit + 1, after, effort);
  yield* findMatches(source, words, predicate, ranking);
  const selection = new Selection({ ...prepared, after: undefined }, totalOrder.length, effort);
  const scan = rowScan(source, null, selection);
  let lastScore = 0;
  for (const { key, score } of yield* ranking.bestFirst()) {
    if (isOverLimit(source)) break;
    yield* offerRow(source, scan, key);
    if (selection.hasMore) break;
    lastScore = score;
    if (effort.isDue) yield;
  }
  return resultOf(source, words, selection, intKey(lastScore) + words.rarities);
}

interface Scored {
  readonly key: string;
  readonly score: number;
}

const isWorse = (a: Scored, b: Scored): boolean => a.score < b.score || (a.score === b.score && a.key > b.key);

/** Keeps the best rows after a cursor. The primary key breaks ties. */
class Ranking implements Collector {
  private readonly worstFirst = new Heap(isWorse);
  private readonly rowsMax: number;
  private readonly after: Scored | undefined;
  private readonly effort: Effort;

  constructor(rowsMax: number, after: Place | undefined, effort: Effort) {
    this.rowsMax = rowsMax;
    this.after = after && { key: after.key.join(''), score: intOfKey(after.order[0] as string) };
    this.effort = effort;
  }

  wants(row: Scored): boolean {
    const { worstFirst, after } = this;
    if (worstFirst.size === this.rowsMax && !isWorse(worstFirst.first as Scored, row)) return false;
    return after === undefined || isWorse(row, after);
  }

  /** Adds a row that `wants` has accepted. */
  add({ key, score }: Scored): void {
    const { worstFirst, effort } = this;
    effort.work += heapWork;
    if (worstFirst.size === this.rowsMax) return worstFirst.replaceFirst({ key, score });
    worstFirst.push({ key, score });
    effort.memoryBytes += 2 * heldRowBytes + key.length;
  }

  *bestFirst(): Steps<readonly Scored[]> {
    const { worstFirst, effort } = this;
    const rows: Scored[] = [];
    for (let row = worstFirst.pop(); row !== undefined; row = worstFirst.pop()) {
      rows.push(row);
      effort.work += heapWork;
      if (effort.isDue) yield;
    }
    return rows.reverse();
  }
}
