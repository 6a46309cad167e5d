import { ok, protocolVersion } from '@kimberlite/base';
import { type Column, keyBytesMax, type Query, queryLimitDefault, type Value } from '@kimberlite/language';
import { afterPrefix, keyPart } from '@kimberlite/language/packed';
import { soughtCell } from '@kimberlite/language/values';
import { anyRow } from '../../conditions/predicate.ts';
import { type Prepared, prepare, type QueryState } from '../plan/prepare-query.ts';
import { oncePerForm } from '../plan/query-forms.ts';
import { type Access, type Route, routesFor } from '../plan/routes.ts';
import { obviousRoute, planningWork, type Source } from './search.ts';

// Most queries list the rows with given values in an index's first columns, in that index's order. The planner takes the same route
// for all values, so it runs once for such a form. Each query is charged the same work, so no outcome shows whether it has run.

/** What the planner has found for a form. */
interface FixedPlan extends Pick<Prepared, 'order' | 'totalOrder' | 'shown'>, Omit<Route, 'legs'> {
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

/** Any other member needs the planner. */
const members = new Set<string>([
  'tenantId',
  'table',
  'where',
  'orderBy',
  'select',
  'limit',
  'explain',
  'types',
] satisfies (keyof Query)[]);

/** The plan is undefined until it has been sought, and null if the route depends on the values. */
const slotOf = oncePerForm(['orderBy', 'select'], () => ok({ plan: undefined as FixedPlan | null | undefined }));

/** The key part of a condition that is one value of the column. */
function partOf({ type, nullable }: Column, given: unknown, version: number): string | undefined {
  if (typeof given === 'object' || type === 'json') return undefined;
  const cell = soughtCell(type, given as Value, version);
  const part = cell === undefined ? undefined : keyPart(type, nullable, cell);
  return part !== undefined && part.length <= keyBytesMax ? part : undefined;
}

function findPlan(state: QueryState, { table, accesses }: Source, query: Query): FixedPlan | null {
  const prepared = prepare(state, table, query, query.where);
  if (!prepared.ok) return null;
  const { predicate, order, totalOrder, shown } = prepared.value;
  const wanted = { predicate, order: totalOrder };
  const routes = routesFor(accesses, wanted);
  const route = obviousRoute(routes, wanted);
  const access = route?.legs[0]?.access;
  if (route === undefined || access === undefined) return null;
  const { score, orderedColumns, descending } = route;
  const [accessIndex, places] = [accesses.indexOf(access), access.places.slice(0, score / 2)];
  const work = planningWork(accesses, routes, wanted);
  return { order, totalOrder, shown, score, orderedColumns, descending, accessIndex, places, work };
}

/** Null if the query needs the planner, which also words any error. */
export function withFixedPlan(state: QueryState, source: Source, query: Query): PlannedQuery | null {
  const { table, accesses } = source;
  const { where = {}, limit = queryLimitDefault } = query;
  for (const name in query) if (!members.has(name)) return null;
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
    // The ranges of an index that ignores case can depend on its entries.
    if (folded?.partialEntries || folded?.places.some((place) => parts[place] !== undefined)) return null;
    form.push(null);
    for (const place of places) form.push(place);
  }
  const slot = slotOf(table, query, form);
  if (slot.ok && slot.value.plan === undefined) slot.value.plan = findPlan(state, source, query);
  if (!slot.ok || !slot.value.plan) return null;
  const { order, totalOrder, shown, score, orderedColumns, descending, accessIndex, places, work } = slot.value.plan;
  let low = '';
  for (const place of places) low += parts[place];
  const legs = [{ access: accesses[accessIndex] as Access, ranges: [{ low, high: afterPrefix(low) }], filter: null }];
  return {
    prepared: { query, table, predicate: anyRow, order, totalOrder, after: undefined, limit, offset: 0, shown },
    route: { legs, score, orderedColumns, descending },
    work,
  };
}
