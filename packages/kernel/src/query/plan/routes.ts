import { assert, decodeUtf8 } from '@kimberlite/base';
import { type Column, inValuesMax } from '@kimberlite/language';
import { afterPrefix, keyPart, keyPrefix } from '@kimberlite/language/packed';
import { foldCase, type Folding } from '@kimberlite/language/values';
import type { Comparable } from '../../conditions/comparable.ts';
import { anyRow, mapTerms, not, type Predicate, testOf } from '../../conditions/predicate.ts';
import { SpellingSearch } from '../../legacy/spellings.ts';
import type { IndexState } from '../../state/state.ts';
import type { RecordMap } from '../../storage/pages/record-map.ts';
import { Bounds, type KeyRange, type Narrowing, withPrefixes } from './key-ranges.ts';

// Lists the ways to find a query's rows. search.ts chooses among them.

/** A map that leads to the rows: the primary key, or an index. */
export interface Access {
  readonly kind: 'primary-key' | 'index';
  readonly name: string;
  /** The columns of its keys. Those of an index are followed by the primary key. */
  readonly places: readonly number[];
  /**
   * How many leading columns of `places` identify a row. Two rows can agree in all of them only if one of the values is
   * null.
   */
  readonly unique: number;
  readonly entries: RecordMap<string> | undefined;
  /**
   * Set for an index that ignores case. Its `places` is then empty, because case-folded keys do not sort as the
   * columns' values do.
   */
  readonly folded?: Folded;
}

export interface Order {
  readonly place: number;
  readonly descending: boolean;
}

/** The key parts, by place, of the last row of the previous page. */
export type After = ReadonlyMap<number, string>;

/**
 * One part of a route: key ranges of an index or of the primary key, and the condition that their rows must still
 * satisfy.
 */
export interface Leg {
  readonly access: Access;
  readonly ranges: readonly KeyRange[];
  /** Null if every row in the ranges matches. */
  readonly filter: Predicate | null;
}

export interface Route {
  /** The scans that make up the route. Together they find each matching row exactly once. */
  readonly legs: readonly Leg[];
  /** How far the condition narrows it; see `Narrowing`. */
  readonly score: number;
  /** The number of leading sort columns in whose order it finds the rows. */
  readonly orderedColumns: number;
  readonly descending: boolean;
}

export interface Wanted {
  readonly predicate: Predicate;
  /** The sort columns, without repeats. Empty if the order does not matter. */
  readonly order: readonly Order[];
  readonly after?: After | undefined;
}

/** Cuts a range down to the keys that can follow one with this prefix. */
export function seek({ low, high }: KeyRange, prefix: string, descending: boolean): KeyRange {
  if (!descending) return { low: prefix > low ? prefix : low, high };
  const end = afterPrefix(prefix);
  return { low, high: end !== undefined && (high === undefined || end < high) ? end : high };
}

function routeThrough(access: Access, { predicate, order, after }: Wanted, bounds: Bounds): Route {
  if (access.folded !== undefined) {
    const { ranges, score } = narrowFolded(predicate, access.folded);
    return { legs: [{ access, ranges, filter: predicate }], score, orderedColumns: 0, descending: false };
  }
  const { ranges, score, isExact } = bounds.narrow(access.places);
  // A column that is equal in all matching rows, or that came earlier in the key, does not affect their order.
  const { places } = access;
  const known = order.length === 0 ? [] : places.map((place) => bounds.constantAt(place));
  let descending: boolean | undefined;
  let orderedColumns = 0;
  let isOrderedByKey = false;
  for (const by of order) {
    const at = places.indexOf(by.place);
    if (at < 0 || known[at] === undefined) {
      descending ??= by.descending;
      if (at < 0 || at !== known.indexOf(undefined) || by.descending !== descending) break;
      // Set every occurrence of the column. An index's key holds a column twice if it is also in the primary key.
      for (let i = at; i < places.length; i++) if (places[i] === by.place) known[i] = after?.get(by.place) ?? '';
      isOrderedByKey = true;
    }
    orderedColumns += 1;
  }
  // If the only ordered columns are those that the condition fixes, all rows tie on them and the scan cannot end early.
  // Treat the route as unordered, unless they are the whole order.
  if (!isOrderedByKey && orderedColumns < order.length) orderedColumns = 0;
  const isDescending = descending === true && orderedColumns > 0;
  let prefix = '';
  for (let i = 0; after !== undefined && known[i] !== undefined; i++) prefix += known[i];
  const rest = prefix === '' ? ranges : ranges.map((range) => seek(range, prefix, isDescending));
  const leg = { access, ranges: rest, filter: isExact ? null : predicate };
  return { legs: [leg], score, orderedColumns, descending: isDescending };
}

/** Groups the branches of an `or` by the access that narrows each most. Undefined if a branch has none. */
function branchesByAccess(
  accesses: readonly Access[],
  branches: readonly Predicate[],
): ReadonlyMap<Access, readonly Predicate[]> | undefined {
  const grouped = new Map<Access, Predicate[]>();
  for (const branch of branches) {
    const scores = accesses.map(({ places }) => new Bounds(branch).narrow(places).score);
    const best = Math.max(...scores);
    if (best === 0) return undefined;
    const access = accesses[scores.indexOf(best)] as Access;
    grouped.set(access, [...(grouped.get(access) ?? []), branch]);
  }
  return grouped;
}

/** A union of several accesses for an `or`. Each leg leaves out the rows that an earlier leg finds. */
function unionRoute(accesses: readonly Access[], { conjuncts }: Bounds): Route | undefined {
  for (const either of conjuncts) {
    const grouped = either.kind === 'or' ? branchesByAccess(accesses, either.parts) : undefined;
    if (grouped === undefined || grouped.size < 2) continue;
    const required = conjuncts.filter((other) => other !== either);
    const legs = [...grouped].map(([access, branches]): Leg => {
      const own: Predicate = { kind: 'or', parts: branches };
      const filter: Predicate = { kind: 'and', parts: [own, ...required] };
      required.push(not(own));
      const { ranges, isExact } = new Bounds(filter).narrow(access.places);
      return { access, ranges, filter: isExact ? null : filter };
    });
    return { legs, score: 1, orderedColumns: 0, descending: false };
  }
  return undefined;
}

/**
 * Once the routes found so far have this many key ranges, no further index is considered, because planning cannot
 * pause. Only long `in` lists reach the limit.
 */
const plannedRangesMax = 4 * inValuesMax;

/** The route through the primary key, then every other that narrows the search or saves sorting. */
export function routesFor(accesses: readonly Access[], wanted: Wanted): readonly Route[] {
  const bounds = new Bounds(wanted.predicate);
  const routes: Route[] = [];
  let ranges = 0;
  for (const access of accesses) {
    const route = routeThrough(access, wanted, bounds);
    if (routes.length === 0 || route.score > 0 || route.orderedColumns > 0) routes.push(route);
    ranges += route.legs[0]?.ranges.length ?? 0;
    if (ranges > plannedRangesMax) break;
  }
  const union = accesses.length > 1 ? unionRoute(accesses, bounds) : undefined;
  return union === undefined ? routes : [...routes, union];
}

// An index that ignores case holds folded text. It narrows a search by what the condition implies about that text.

/** Describes an index that ignores case: its places, and its table's columns. */
interface Folded {
  readonly places: readonly number[];
  readonly columns: readonly Column[];
  /** The case folding of the index or of the query, whichever is fuller. */
  readonly folding: Folding;
  /** The index's entries, if they are folded less fully than `folding`. */
  readonly partialEntries: IndexState['entries'] | undefined;
}

function foldedText(value: Comparable, { folding }: Folded): string | null {
  if (value === null) return null;
  const text = decodeUtf8(Uint8Array.from(value as string, (byte) => byte.charCodeAt(0)));
  assert(text !== undefined, 'a text operand is UTF-8');
  return foldCase(text, folding);
}

function listOf(place: number, { nullable }: Column, texts: readonly (string | null)[]): Predicate {
  const operands = texts.flatMap((text) => (text === null && !nullable ? [] : keyPart('text', nullable, text)));
  return { kind: 'in', place, operands: [...new Set(operands)].sort(), values: [] };
}

/** A condition on the index's keys that every matching row satisfies. It is only for deriving ranges. */
function impliedByFolding(predicate: Predicate, folded: Folded): Predicate {
  if (!('place' in predicate) || predicate.kind === 'computed') return anyRow;
  const { place } = predicate;
  const column = folded.columns[place] as Column;
  if (column.type !== 'text') return predicate;
  if (predicate.kind === 'in')
    return listOf(
      place,
      column,
      predicate.values.map((value) => foldedText(value, folded)),
    );
  if (predicate.kind === 'test' && predicate.operator === 'eq')
    return listOf(place, column, [foldedText(predicate.value, folded)]);
  if (predicate.kind !== 'decoded' || !predicate.ignoreCase) return anyRow;
  // Fold the operands again, because the index may use a fuller folding than the query: a restored cluster can start
  // under an older protocol version than the one that built the index.
  const texts = (predicate.operands as readonly (string | null)[]).map(
    (text) => text && foldCase(text, folded.folding),
  );
  if (predicate.rules.kind === 'equality') return listOf(place, column, texts);
  if (!predicate.rules.isKeyPrefix) return anyRow;
  return testOf(place, 'prefix', keyPrefix(column.nullable, texts[0] as string), null);
}

/**
 * The prefix that all keys of a range share. It contains the whole of any sought text, because an index that ignores
 * case narrows text only by equality or prefix.
 */
function sharedPrefix({ low, high }: KeyRange): string {
  if (high === afterPrefix(low)) return low;
  let length = 0;
  while (length < low.length && low[length] === high?.[length]) length++;
  return low.slice(0, length);
}

/** The ranges of the index that hold every matching row. */
function narrowFolded(predicate: Predicate, folded: Folded): Pick<Narrowing, 'ranges' | 'score'> {
  const implied = mapTerms(predicate, (term) => impliedByFolding(term, folded));
  const { ranges, score } = new Bounds(implied).narrow(folded.places);
  if (folded.partialEntries === undefined) return { ranges, score };
  const search = new SpellingSearch(folded.partialEntries);
  const others = ranges.flatMap((range) => search.otherSpellings(sharedPrefix(range)));
  return { ranges: others.length === 0 ? ranges : withPrefixes(ranges, others), score };
}
