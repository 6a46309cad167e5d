import { afterPrefix } from '@kimberlite/language/packed';
import { Bounds, type KeyRange } from '../plan/key-ranges.ts';
import type { Prepared } from '../plan/prepare-query.ts';
import type { Access, Route } from '../plan/routes.ts';
import { plan, type Source } from '../scan/search.ts';

// The related rows of one row agree in the columns of the link. A map whose keys start with those columns is therefore planned
// once, for the rest of its keys, and each row only supplies the prefix.

/** A route with one leg, whose range is set for each row. */
export interface LinkRoute extends Route {
  /** What follows the prefix in the keys of all matching rows. */
  readonly rest: KeyRange;
  /** Higher is better. */
  readonly rank: number;
}

function routeBehind(source: Source, prepared: Prepared, linked: readonly number[], access: Access): LinkRoute {
  const { predicate, query } = prepared;
  const isFree = (place: number): boolean => !linked.includes(place);
  const total = prepared.totalOrder;
  const order = total.filter(({ place }) => isFree(place));
  const accesses = [{ ...access, places: access.places.filter(isFree) }];
  const { orderedColumns, descending } = plan({ ...source, accesses }, { predicate, order })[0] as Route;
  const { ranges, score, isExact } = new Bounds(predicate).narrow(access.places.slice(linked.length));
  // One row has few related rows, so a single range around them costs less than a search for each.
  const rest = { low: ranges[0]?.low ?? '', high: ranges.length === 0 ? '' : ranges.at(-1)?.high };
  const unordered = order[orderedColumns];
  // With a limit, the order is worth more than a range, but less than an equality.
  const orderRank = (unordered === undefined ? 3 : Math.min(orderedColumns, 1)) / (query.limit === undefined ? 4 : 1);
  return {
    legs: [{ access, ranges: [], filter: isExact && ranges.length === 1 ? null : predicate }],
    score,
    orderedColumns: unordered === undefined ? total.length : orderedColumns && total.indexOf(unordered),
    descending,
    rest,
    rank: 2 * score + orderRank,
  };
}

/** The best route among the rows with given values at the places `linked`. Undefined if no map starts with them. */
export function linkRoute(source: Source, prepared: Prepared, linked: readonly number[]): LinkRoute | undefined {
  let best: LinkRoute | undefined;
  for (const access of source.accesses) {
    if (!linked.every((place, i) => access.places[i] === place)) continue;
    const route = routeBehind(source, prepared, linked, access);
    if (best === undefined || route.rank > best.rank) best = route;
  }
  return best;
}

export const rangeBehind = ({ rest: { low, high } }: LinkRoute, prefix: string): KeyRange => ({
  low: prefix + low,
  high: high === undefined ? afterPrefix(prefix) : prefix + high,
});
