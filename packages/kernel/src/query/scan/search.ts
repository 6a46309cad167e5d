import { assert, err, ok, type Result } from '@kimberlite/base';
import type { KernelError, Plan, StoredRow } from '@kimberlite/language';
import { charactersExaminedMax, rowsExaminedMax } from '@kimberlite/language';
import type { RowView } from '@kimberlite/language/packed';
import { comparisonsIn } from '../../conditions/matcher.ts';
import { type QueryBound, queryTooExpensive, queryTooLarge } from '../../rejections/reject-query.ts';
import type { QueryTable } from '../../state/state.ts';
import { type Effort, lookupWork, queryMemoryBytesMax, type Steps } from '../plan/effort.ts';
import { type Access, type Order, type Route, routesFor, type Wanted } from '../plan/routes.ts';
import { suggestIndex } from '../plan/suggest-index.ts';
import { entriesPerWork, Scan, type Sink } from './scan.ts';

// Chooses a route and follows it. There are no statistics about values, so the planner counts the keys in each route's
// ranges, up to a budget that grows in stages. Meanwhile the best route that is in the wanted order runs on a part of
// that budget, because it may fill the page long before any other has read all its rows.

/** A route with at most this many rows is taken without further comparison. */
const fewRows = 256;
/** The budget for counting keys grows by this factor per stage. The ordered route gets the budget divided by it. */
const growth = 4;

/** Supplies the cells of the columns that paths have added to a table. `Joins` implements and describes it. */
export interface AddedColumns {
  isAdded(place: number): boolean;
  around(sink: Sink): Sink;
  widen(stored: StoredRow): RowView;
}

export interface Source<Added = AddedColumns> {
  readonly table: QueryTable;
  /** The ways to reach the table's rows: the primary key first, then its indexes. */
  readonly accesses: readonly Access[];
  readonly effort: Effort;
  readonly joins?: Added;
}

/** The row with a key that a search has offered. It is valid until the next call. */
export function fetchRow({ table, effort, joins }: Source, key: string): StoredRow {
  const row = table.rows.get(key);
  assert(row !== undefined, 'a selected row is in its table');
  effort.work += lookupWork;
  if (joins === undefined) return row;
  const whole = joins.widen(row);
  effort.examined += effort.relatedRows;
  effort.relatedRows = 0;
  return whole;
}

export interface Search<S extends Sink> extends Wanted {
  /** The work of sorting the result, which a route in the wanted order saves. */
  readonly sortWork: number;
  /** The order that an index should have, for the advice in an error. */
  readonly askedOrder: readonly Order[];
  readonly sinkFor: (route: Route) => S;
}

export interface Found<S> {
  readonly sink: S;
  readonly route: Route;
  /** In a ranked text search, what the cursor holds in place of sort values. */
  readonly rank?: string | undefined;
}

/** Work to derive one range or one column's values from a condition. */
const rangeWork = 4;

export function planningWork(accesses: readonly Access[], routes: readonly Route[], { predicate }: Wanted): number {
  let ranges = 0;
  for (const { legs } of routes) for (const leg of legs) ranges += leg.ranges.length;
  return rangeWork * (ranges + accesses.length * comparisonsIn(predicate));
}

/** The routes to the rows, with the work of deriving them charged. */
export function plan({ accesses, effort }: Source, wanted: Wanted): readonly Route[] {
  const routes = routesFor(accesses, wanted);
  effort.chargePlanning(planningWork(accesses, routes, wanted));
  return routes;
}

/** Continues a scan for the rest of the slice. Returns true once it is done, over a limit, or has cost `costMax`. */
export function advanceSlice(scan: Scan, effort: Effort, costMax = Number.POSITIVE_INFINITY): boolean {
  scan.advance(costMax);
  return scan.isDone || scan.isOverLimit || scan.cost >= costMax || effort.isOverMemory;
}

export function* advanceScan(scan: Scan, effort: Effort, costMax?: number): Steps<void> {
  while (!advanceSlice(scan, effort, costMax)) yield;
}

/** A route with a count of its keys and a scan of its rows, both made on demand. */
class Candidate<S extends Sink> {
  readonly route: Route;
  readonly keys: Scan;
  readonly isOrdered: boolean;
  attempt: { readonly sink: S; readonly scan: Scan } | null = null;
  private readonly source: Source;
  private readonly wanted: Search<S>;

  constructor(source: Source, wanted: Search<S>, route: Route) {
    this.source = source;
    this.wanted = wanted;
    this.route = route;
    this.isOrdered = route.orderedColumns === wanted.order.length;
    this.keys = new Scan(source.table, route, null, source.effort);
    if (route.score > 0) return;
    const { size } = source.table.rows;
    const isIndex = route.legs[0]?.access.kind === 'index';
    this.keys.isDone = true;
    this.keys.examined = size;
    this.keys.cost = isIndex ? size * lookupWork : size;
  }

  /** The work of reading all its rows; until they are counted, a lower bound. */
  get cost(): number {
    return this.keys.cost + (this.isOrdered ? 0 : this.wanted.sortWork);
  }

  /** Whether the route's keys have all been counted, and its rows are few enough for the query's limits. */
  get fits(): boolean {
    return this.keys.isDone && !this.keys.isOverLimit;
  }

  /**
   * Starts or continues scanning the route's rows, up to a cost of `costMax`. Returns true once the sink has all the
   * rows that it needs.
   */
  *follow(costMax?: number): Steps<boolean> {
    const { table, effort, joins } = this.source;
    const sink = this.attempt?.sink ?? this.wanted.sinkFor(this.route);
    this.attempt ??= { sink, scan: new Scan(table, this.route, joins?.around(sink) ?? sink, effort) };
    const { scan } = this.attempt;
    while (!advanceSlice(scan, effort, costMax)) yield;
    return scan.isDone && !scan.isOverLimit;
  }
}

/** The first item with the lowest measure. */
function least<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  let best: T | undefined;
  for (const item of items) if (best === undefined || measure(item) < measure(best)) best = item;
  return best;
}

/**
 * The most selective of the routes that find rows at least partly in the wanted order, and so can stop once the page is
 * full.
 */
const earlyRoute = (routes: readonly Route[], { order }: Wanted): Route | undefined =>
  least(
    routes.filter(({ orderedColumns }) => orderedColumns > 0),
    ({ score, orderedColumns }) => -2 * score - (orderedColumns === order.length ? 1 : 0),
  );

/** The route that is taken without counting keys, because it finds only matching rows, and in order. */
export function obviousRoute(routes: readonly Route[], wanted: Wanted): Route | undefined {
  const early = earlyRoute(routes, wanted);
  return early?.orderedColumns === wanted.order.length && early.legs[0]?.filter === null ? early : undefined;
}

function* choose<S extends Sink>(
  candidates: readonly Candidate<S>[],
  wanted: Wanted,
  effort: Effort,
): Steps<Candidate<S> | undefined> {
  const routes = candidates.map(({ route }) => route);
  const obvious = obviousRoute(routes, wanted);
  const first = obvious ?? earlyRoute(routes, wanted);
  const early = candidates.find(({ route }) => route === first);
  if (obvious !== undefined) return early;
  for (let budget = (fewRows + 1) * lookupWork; ; budget *= growth) {
    for (const { keys } of candidates) yield* advanceScan(keys, effort, budget);
    const counted = candidates.filter(({ fits }) => fits);
    const small = counted.filter(({ route, keys }) => route.score > 0 && keys.examined <= fewRows);
    if (small.length > 0) return least(small, ({ keys, isOrdered }) => 2 * keys.examined + (isOrdered ? 0 : 1));
    const best = least(counted, ({ cost }) => cost);
    const bestCost = best?.cost ?? Number.POSITIVE_INFINITY;
    const isOpen = candidates.some(({ keys, cost }) => !keys.isDone && !keys.isOverLimit && cost < bestCost);
    const share = Math.max(fewRows * lookupWork, (isOpen ? Math.min(budget, bestCost) : bestCost) / growth);
    if (early !== undefined && (yield* early.follow(share))) return early;
    if (!isOpen || effort.isOverMemory) return best;
  }
}

/** This many bytes of compared text count as one row examined against the limits of an op's queries. */
export const bytesPerRow = charactersExaminedMax / rowsExaminedMax;

function tooExpensive(
  { table, accesses, joins }: Source,
  wanted: Search<Sink>,
  { attempt }: Candidate<Sink>,
): KernelError {
  const bound: QueryBound =
    (attempt?.scan.examined ?? 0) > rowsExaminedMax
      ? { bound: 'rowsExaminedMax', limit: rowsExaminedMax }
      : { bound: 'charactersExaminedMax', limit: charactersExaminedMax };
  const order = wanted.askedOrder.some(({ place }) => joins?.isAdded(place)) ? [] : wanted.askedOrder;
  // Every access suggests the same columns, or none if it already has them. Taking the shortest list therefore suggests
  // no index that exists.
  const lists = accesses.map((access) => suggestIndex({ access }, wanted.predicate, table.columns, order));
  const suggested = least(lists, ({ length }) => length) ?? [];
  return queryTooExpensive(table, bound, suggested);
}

function countExamined(candidates: readonly Candidate<Sink>[], effort: Effort): void {
  const counted = candidates.reduce((sum, { route, keys }) => sum + (route.score > 0 ? keys.examined : 0), 0);
  if (effort.isInLog) effort.chargePlanning(Math.floor(counted / entriesPerWork));
  for (const { attempt } of candidates) {
    effort.bytesRead += attempt?.scan.bytesRead ?? 0;
    const textRows = effort.isInLog ? Math.floor((attempt?.scan.bytesRead ?? 0) / bytesPerRow) : 0;
    effort.examined += Math.max(attempt?.scan.examined ?? 0, textRows);
  }
}

/** Offers the matching rows to a sink. Errors: QueryTooExpensive. */
export function* search<S extends Sink>(source: Source, wanted: Search<S>): Steps<Result<Found<S>, KernelError>> {
  const { table, effort } = source;
  const candidates = plan(source, wanted).map((route) => new Candidate(source, wanted, route));
  const primary = candidates[0] as Candidate<S>;
  let chosen: Candidate<S>;
  let isComplete: boolean;
  try {
    chosen = (candidates.length > 1 ? yield* choose(candidates, wanted, effort) : undefined) ?? primary;
    // Record the route before following it, so that a query that never finishes can still be traced with its plan.
    if (table.name === effort.query?.table) effort.route = chosen.route;
    isComplete = yield* chosen.follow();
    if (!isComplete && !effort.isOverMemory) {
      // Fall back to the primary key, because an index must not fail a query that the primary key alone can answer.
      chosen = primary;
      isComplete = yield* primary.follow();
    }
  } finally {
    // Count the examined rows even if the caller abandons this search for a faster one.
    countExamined(candidates, effort);
  }
  if (effort.isOverMemory) return err(queryTooLarge(table, queryMemoryBytesMax));
  if (!isComplete || chosen.attempt === null) return err(tooExpensive(source, wanted, chosen));
  return ok({ sink: chosen.attempt.sink, route: chosen.route });
}

/** How `explain` shows a route. */
export function describeRoute({ legs, score }: Route): Pick<Plan, 'access' | 'index' | 'indexes'> {
  const [index, ...others] = legs.filter(({ access }) => access.kind === 'index').map(({ access }) => access.name);
  if (index === undefined) return { access: score === 0 ? 'scan' : 'primary-key' };
  return legs.length === 1 ? { access: 'index', index } : { access: 'index', index, indexes: [index, ...others] };
}
