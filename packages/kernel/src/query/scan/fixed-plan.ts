import { ok, protocolVersion } from '@kimberlite/base';
import { type Column, keyBytesMax, type Query, queryLimitDefault, type Value } from '@kimberlite/language';
import { afterPrefix, keyPart } from '@kimberlite/language/packed';
import { soughtCell } from '@kimberlite/language/values';
import { anyRow } from '../../conditions/predicate.ts';
import { decodeCursor } from '../plan/cursor.ts';
import { type Prepared, prepare, type QueryState } from '../plan/prepare-query.ts';
import { oncePerForm } from '../plan/query-forms.ts';
import { type Access, type Route, routesFor, seek } from '../plan/routes.ts';
import { obviousRoute, planningWork, type Source } from './search.ts';
import { afterOf } from './selection.ts';

// Most queries list the rows with given values in an index's first columns, in that index's order. The planner picks
// the same route whatever the values are, so the plan is cached for each form of query. A query that uses a cached plan
// is still charged the planning work, so the cache cannot change an outcome.

/** The cached plan for queries that differ only in the values of their `where`. */
interface FixedPlan extends Pick<Prepared, 'order' | 'totalOrder' | 'shown' | 'cursorStart'>, Omit<Route, 'legs'> {
  readonly accessIndex: number;
  /** The places of the condition's columns, in the order of the access. */
  readonly places: readonly number[];
  readonly work: number;
}

/** A query with its only route, which needs no filter and no sorting. */
export interface PlannedQuery {
  readonly prepared: Prepared;
  readonly route: Route;
  readonly work: number;
}

/**
 * Whether the query is simple enough for a fixed plan. In the log, a cursor needs the planner's limits, because a
 * forged one can make the scan pass over any number of rows.
 */
function isPlain(query: Query, { effort }: Source): boolean {
  const { search, groupBy, aggregates, having, computed, offset, at, cursor } = query;
  if (cursor !== undefined && effort.isInLog) return false;
  return (search ?? groupBy ?? aggregates ?? having ?? computed ?? offset ?? at) === undefined;
}

/**
 * The cache slot for a form of query. Its `plan` is undefined until the planner has run, and null if the route depends
 * on the values and so cannot be cached.
 */
const slotOf = oncePerForm(['orderBy', 'select'], () => ok({ plan: undefined as FixedPlan | null | undefined }));

/**
 * The key encoding of a condition that is a plain value, as in `{ id: 5 }`. Undefined for any other condition, and for
 * a value that no key can hold.
 */
function partOf({ type, nullable }: Column, given: unknown, version: number): string | undefined {
  if (typeof given === 'object' || type === 'json') return undefined;
  const cell = soughtCell(type, given as Value, version);
  const part = cell === undefined ? undefined : keyPart(type, nullable, cell);
  return part !== undefined && part.length <= keyBytesMax ? part : undefined;
}

function findPlan(state: QueryState, { table, accesses }: Source, query: Query): FixedPlan | null {
  const { cursor: _cursor, ...firstPage } = query;
  const prepared = prepare(state, table, firstPage, query.where);
  if (!prepared.ok) return null;
  const { predicate, order, totalOrder, shown, cursorStart } = prepared.value;
  const wanted = { predicate, order: totalOrder };
  const routes = routesFor(accesses, wanted);
  const route = obviousRoute(routes, wanted);
  const access = route?.legs[0]?.access;
  if (route === undefined || access === undefined) return null;
  const { score, orderedColumns, descending } = route;
  const [accessIndex, places] = [accesses.indexOf(access), access.places.slice(0, score / 2)];
  const work = planningWork(accesses, routes, wanted);
  return { order, totalOrder, shown, cursorStart, score, orderedColumns, descending, accessIndex, places, work };
}

/** Plans a simple query from its form. Returns null if it needs the full planner, which also reports any error. */
export function withFixedPlan(state: QueryState, source: Source, query: Query): PlannedQuery | null {
  const { table, accesses } = source;
  const { where = {} } = query;
  if (!isPlain(query, source)) return null;
  const form: unknown[] = [];
  const parts: (string | undefined)[] = [];
  for (const name in where) {
    const place = table.places.get(name);
    if (place === undefined) return null;
    parts[place] = partOf(table.columns[place] as Column, where[name], state.version ?? protocolVersion);
    if (parts[place] === undefined) return null;
    form.push(place);
  }
  for (const { places, folded } of accesses) {
    // Use the full planner if an index that ignores case may apply, because its ranges can depend on its entries.
    if (folded?.partialEntries || folded?.places.some((place) => parts[place] !== undefined)) return null;
    form.push(null);
    for (const place of places) form.push(place);
  }
  const slot = slotOf(table, query, form);
  if (slot.ok && slot.value.plan === undefined) slot.value.plan = findPlan(state, source, query);
  return slot.ok && slot.value.plan ? withValues(slot.value.plan, state, source, query, parts) : null;
}

/**
 * Completes a cached plan with one query's values. `parts` holds their key encodings, by column index. Null if the
 * cursor belongs to another query.
 */
function withValues(
  plan: FixedPlan,
  state: QueryState,
  { table, accesses }: Source,
  query: Query,
  parts: readonly (string | undefined)[],
): PlannedQuery | null {
  const { order, totalOrder, shown, cursorStart, score, orderedColumns, descending, work } = plan;
  const { cursor, limit = queryLimitDefault } = query;
  const after = cursor === undefined ? undefined : decodeCursor({ query, table, order, state, cursorStart }, cursor);
  if (cursor !== undefined && after === undefined) return null;
  const prepared = { query, table, predicate: anyRow, order, totalOrder, after, limit, offset: 0, shown, cursorStart };
  const access = accesses[plan.accessIndex] as Access;
  let low = '';
  for (const place of plan.places) low += parts[place];
  const whole = { low, high: afterPrefix(low) };
  const range = after === undefined ? whole : seek(whole, cursorPrefix(prepared, access, parts), descending);
  const legs = [{ access, ranges: [range], filter: null }];
  return { prepared, route: { legs, score, orderedColumns, descending }, work };
}

/** As much of the key of the cursor's row as the condition and the order determine. */
function cursorPrefix(prepared: Prepared, { places }: Access, parts: readonly (string | undefined)[]): string {
  const after = afterOf(prepared);
  let prefix = '';
  for (const place of places) {
    const part = parts[place] ?? (prepared.totalOrder.some((by) => by.place === place) ? after?.get(place) : undefined);
    if (part === undefined) break;
    prefix += part;
  }
  return prefix;
}
