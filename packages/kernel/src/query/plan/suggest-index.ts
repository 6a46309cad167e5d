import { type Column, keyColumnsMax } from '@kimberlite/language';
import { afterPrefix } from '@kimberlite/language/packed';
import type { OneOf, Predicate, Test } from '../../conditions/predicate.ts';
import type { Access, Order } from './routes.ts';

/** What a condition requires of one column, as far as an index can use it. */
export interface Narrowing {
  eq: string | undefined;
  /** Ascending. */
  among: readonly string[] | undefined;
  low: string;
  high: string | undefined;
  bounded: boolean;
}

type Narrowings = Map<number, Narrowing>;

export const anything = (): Narrowing => ({
  eq: undefined,
  among: undefined,
  low: '',
  high: undefined,
  bounded: false,
});

function narrow(column: Narrowing, part: Test | OneOf): void {
  if (part.kind === 'in') {
    column.among ??= part.operands;
    return;
  }
  const { operator, operand } = part;
  const above = afterPrefix(operand);
  // An empty operand stands for null in a column that is never null, so no row matches.
  if (operator === 'eq' && operand === '') column.among = [];
  else if (operator === 'eq') column.eq ??= operand;
  if (operator === 'gt' && above !== undefined && above > column.low) column.low = above;
  if ((operator === 'gte' || operator === 'prefix') && operand > column.low) column.low = operand;
  const high = operator === 'lt' ? operand : operator === 'lte' || operator === 'prefix' ? above : undefined;
  if (high !== undefined && (column.high === undefined || high < column.high)) column.high = high;
  if (operator !== 'eq' && operator !== 'ne') column.bounded = true;
}

/** The values a column may have, where they can be listed. */
export const listed = ({ eq, among }: Narrowing): readonly string[] | undefined => (eq === undefined ? among : [eq]);

/**
 * Combines the branches of an `or` for one column: the union of their listed values, or else one range that covers them
 * all.
 */
function either(ways: readonly Narrowing[]): Narrowing {
  const lists = ways.map(listed);
  if (lists.every((list) => list !== undefined)) return { ...anything(), among: [...new Set(lists.flat())].sort() };
  const lows = ways.map((way) => listed(way)?.[0] ?? way.low);
  const highs = ways.map((way) => {
    const list = listed(way);
    return list === undefined ? way.high : afterPrefix(list[list.length - 1] ?? '');
  });
  const low = lows.reduce((least, each) => (each < least ? each : least));
  const high = highs.reduce((most, each) =>
    most === undefined || each === undefined ? undefined : each > most ? each : most,
  );
  return { ...anything(), low, high, bounded: low !== '' || high !== undefined };
}

/**
 * Adds to `found` the bounds on each column that every matching row satisfies. The recursion is safe, because
 * validation has bounded the predicate's depth.
 */
function collect(predicate: Predicate, columns: readonly Column[], found: Narrowings): void {
  if (predicate.kind === 'test' || predicate.kind === 'in') {
    if (columns[predicate.place]?.type === 'json') return;
    const known = found.get(predicate.place) ?? anything();
    narrow(known, predicate);
    found.set(predicate.place, known);
  } else if (predicate.kind === 'and') {
    for (const part of predicate.parts) collect(part, columns, found);
  } else if (predicate.kind === 'or') {
    const branches = predicate.parts.map((part) => narrowings(part, columns));
    for (const place of branches[0]?.keys() ?? []) {
      const ways = branches.map((branch) => branch.get(place));
      if (!found.has(place) && ways.every((way) => way !== undefined)) found.set(place, either(ways));
    }
  }
}

export function narrowings(predicate: Predicate, columns: readonly Column[]): ReadonlyMap<number, Narrowing> {
  const found: Narrowings = new Map();
  collect(predicate, columns, found);
  return found;
}

/** Columns of an index that would have served the query better than its path; none when no index can. */
export function suggestIndex(
  { access }: { readonly access: Access },
  predicate: Predicate,
  columns: readonly Column[],
  order: readonly Order[],
): readonly string[] {
  const found = narrowings(predicate, columns);
  const places: number[] = [];
  for (const [place, column] of found) if (column.eq !== undefined) places.push(place);
  const range = [...found].find(([, { eq, bounded, among }]) => eq === undefined && (bounded || among !== undefined));
  if (range !== undefined) places.push(range[0]);
  // Add the sort columns only if they all have one direction, because an index is scanned one way. A page is then the
  // first rows of the scan.
  else if (order.every(({ descending }) => descending === order[0]?.descending)) {
    for (const { place } of order) if (!places.includes(place)) places.push(place);
  }
  const wanted = places.slice(0, keyColumnsMax);
  const followed = access.places.slice(0, wanted.length);
  return wanted.every((place) => followed.includes(place))
    ? []
    : wanted.map((place) => (columns[place] as Column).name);
}
