import { err, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/language';
import { intOfKey } from '@kimberlite/language/packed';
import type { Predicate } from '../../conditions/predicate.ts';
import { queryTooLarge } from '../../rejections/reject-query.ts';
import { searchTooExpensive } from '../../rejections/reject-search.ts';
import { Heap } from '../../storage/collections/heap.ts';
import type { SoughtWords } from '../past/sought-words.ts';
import { isRanked, type Place } from '../plan/cursor.ts';
import { type Effort, lookupWork, queryMemoryBytesMax, type Steps } from '../plan/effort.ts';
import type { Prepared } from '../plan/prepare-query.ts';
import type { Access, Route } from '../plan/routes.ts';
import { endKey, heldRowBytes, type Intersection, ListedPostings } from '../scan/postings.ts';
import { type Offer, Scan, type Sink } from '../scan/scan.ts';
import { advanceScan, bytesPerRow, type Found, plan, type Source } from '../scan/search.ts';
import { heapWork, Selection } from '../scan/selection.ts';

// Answers a query with `search`. The index gives the keys and scores, so a row is read only if it may belong to the answer.

/** After this much work, a search tries once to narrow by another index, which must have at most this many rows for `where`. */
const narrowing = { afterWork: 8_192, rowsMax: 2_048 } as const;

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
    const keys: string[] = [];
    const unfiltered = { ...route, legs: route.legs.map((leg) => ({ ...leg, filter: null })) };
    yield* advanceScan(
      new Scan(
        table,
        unfiltered,
        sinkOf((offer) => keys.push(offer.key())),
        effort,
      ),
      effort,
    );
    effort.examined += keys.length;
    return matches.add(new ListedPostings(keys));
  }
}

/** Steps to the next match that is wanted. Returns false at the end of the matches or of the slice. */
function advance({ effort }: Source, matches: Intersection, ranking: Ranking | null): boolean {
  do {
    effort.work += 1;
    if (matches.step() && ranking?.wants(matches) !== false) return true;
  } while (matches.key !== endKey && !effort.isDue);
  return false;
}

/** Passes on the rows that have the words and satisfy the filter, in key order. It ends early at a limit. */
function* findMatches(source: Source, words: SoughtWords, filter: Predicate, into: Sink | Ranking): Steps<void> {
  const { effort } = source;
  while (!effort.prepare(words.entries) && !effort.isOverMemory) yield;
  const matches = words.matches();
  const ranking = into instanceof Ranking ? into : null;
  const scan = rowScan(source, filter, into instanceof Ranking ? sinkOf(() => into.add(matches)) : into);
  const isFiltered = filter.kind !== 'and' || filter.parts.length > 0;
  let narrowAt = isFiltered ? effort.work + narrowing.afterWork : Number.POSITIVE_INFINITY;
  while (matches.key !== endKey && !isOverLimit(source)) {
    if (advance(source, matches, ranking)) {
      if (ranking !== null && !isFiltered) ranking.add(matches);
      else yield* offerRow(source, scan, matches.key);
      // Only after a match, because the other pauses depend on the cache.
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
  score?: number,
): Result<Found<S>, KernelError> {
  const { table, effort } = source;
  if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
  if (isOverLimit(source)) return err(searchTooExpensive(table, effort.rowsMax));
  return ok({ sink, route: routeOf({ kind: 'index', name: index.name, places: [], unique: 0, entries }, null), score });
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

/** Selects a page of the matching rows: the best ones, unless the query has an order. Errors: QueryTooExpensive. */
export function* selectText(
  source: Source,
  words: SoughtWords,
  prepared: Prepared,
): Steps<Result<Found<Selection>, KernelError>> {
  const { effort } = source;
  const { query, predicate, totalOrder, limit, offset, after } = prepared;
  if (!isRanked(query)) return yield* searchText(source, words, predicate, new Selection(prepared, 0, effort));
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
  return resultOf(source, words, selection, lastScore);
}

interface Scored {
  readonly key: string;
  readonly score: number;
}

const isWorse = (a: Scored, b: Scored): boolean => a.score < b.score || (a.score === b.score && a.key > b.key);

/** Keeps the best rows after a cursor. The primary key breaks ties. */
class Ranking {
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

  /** Adds a row that it wants. */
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
