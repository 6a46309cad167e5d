import { assert } from '@kimberlite/base';
import { afterPrefix, nullPart } from '../../values/key.ts';
import { keyBytesMax, keyColumnsMax } from '../../limits.ts';
import type { OneOf, Predicate, Test } from '../../query/predicate.ts';
import type { KeyRange } from '../../query/key-ranges.ts';
import type { Access, Order } from '../../query/routes.ts';
import type { Plan } from '../../query/query-types.ts';
import type { Column } from '../../values/value.ts';

// Which keys of which map a query has to look at. Rows found are always tested against the whole `where`
// again, so a plan can only be too wide, never wrong.

export interface Path {
  readonly access: Access;
  /** Ascending and disjoint. */
  readonly ranges: readonly KeyRange[];
  /** Leading columns fixed to one value each, and the key parts of those values. */
  readonly fixed: number;
  readonly fixedParts: string;
  /** True when nothing narrows it. */
  readonly whole: boolean;
  /** True when following it gives the rows in the asked order, going down if `descending`. */
  readonly ordered: boolean;
  readonly descending: boolean;
}

/** What must hold of one column, as far as keys can tell. */
interface Narrowing {
  eq: string | undefined;
  /** Ascending. */
  among: readonly string[] | undefined;
  low: string;
  high: string | undefined;
  bounded: boolean;
}

type Narrowings = Map<number, Narrowing>;

const anything = (): Narrowing => ({ eq: undefined, among: undefined, low: '', high: undefined, bounded: false });

function narrow(column: Narrowing, part: Test | OneOf): void {
  if (part.kind === 'in') {
    column.among ??= part.operands;
    return;
  }
  const { operator, operand } = part;
  const above = afterPrefix(operand);
  // An empty operand is null where null cannot be: no row has it.
  if (operator === 'eq' && operand === '') column.among = [];
  else if (operator === 'eq') column.eq ??= operand;
  if (operator === 'gt' && above !== undefined && above > column.low) column.low = above;
  if ((operator === 'gte' || operator === 'prefix') && operand > column.low) column.low = operand;
  const high = operator === 'lt' ? operand : operator === 'lte' || operator === 'prefix' ? above : undefined;
  if (high !== undefined && (column.high === undefined || high < column.high)) column.high = high;
  if (operator !== 'eq' && operator !== 'ne') column.bounded = true;
}

/** The values a column may have, where they can be listed. */
const listed = ({ eq, among }: Narrowing): readonly string[] | undefined => (eq === undefined ? among : [eq]);

/** What holds of a column when one of these does: their values together, else everything from the least to the greatest. */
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

/** Adds what must hold for every row that passes. Depth was bounded by validation. */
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

function narrowings(predicate: Predicate, columns: readonly Column[]): ReadonlyMap<number, Narrowing> {
  const found: Narrowings = new Map();
  collect(predicate, columns, found);
  return found;
}

/** Characters of the longest key that any map has: an entry of an index, with the key of its row behind it. */
const keyLengthMax = 2 * keyBytesMax;

/** The ranges of the first column that is not fixed, behind the fixed ones. */
function rangesOf(prefix: string, column: Narrowing | undefined): readonly KeyRange[] {
  // Such a prefix may have a million characters, and each of the values behind it would get a copy.
  if (prefix.length > keyLengthMax) return [];
  if (column?.among !== undefined) {
    return column.among.map((part) => ({ low: prefix + part, high: afterPrefix(prefix + part) }));
  }
  const low = prefix + (column?.low ?? '');
  const high = column?.high === undefined ? afterPrefix(prefix) : prefix + column.high;
  if (high !== undefined && low >= high) return [];
  return [{ low, high }];
}

/** Whether an access with `fixed` leading columns gives rows in the asked order, and in which direction. */
function orderOf(
  access: Access,
  fixed: number,
  key: readonly number[],
  order: readonly Order[],
): { ordered: boolean; descending: boolean } {
  const descending = order.length > 0 && (order[order.length - 1] as Order).descending;
  const fixedPlaces = access.places.slice(0, fixed);
  // A fixed column is equal in all rows, so it orders nothing.
  const asked = order.filter(({ place }) => !fixedPlaces.includes(place));
  const followed = access.places.slice(fixed);
  const sameDirection = asked.every((by) => by.descending === descending);
  const covers = asked.every((by, i) => by.place === followed[i]);
  // Behind the asked columns the order must go on by the primary key alone.
  const tail = followed.slice(asked.length).filter((place) => !fixedPlaces.includes(place));
  const wanted = key.filter((place) => !fixedPlaces.includes(place) && !asked.some((by) => by.place === place));
  const tailIsKey = wanted.every((place, i) => tail[i] === place);
  return { ordered: sameDirection && covers && tailIsKey, descending };
}

function pathOf(
  access: Access,
  found: ReadonlyMap<number, Narrowing>,
  key: readonly number[],
  order: readonly Order[],
): Path {
  let prefix = '';
  let fixed = 0;
  for (; fixed < access.places.length; fixed++) {
    const eq = found.get(access.places[fixed] as number)?.eq;
    if (eq === undefined) break;
    prefix += eq;
  }
  const next = fixed < access.places.length ? found.get(access.places[fixed] as number) : undefined;
  const ranges = rangesOf(prefix, next);
  assert(fixed <= access.places.length, 'no more columns are fixed than there are');
  return {
    access,
    ranges,
    fixed,
    fixedParts: prefix,
    whole: fixed === 0 && next?.among === undefined && next?.bounded !== true,
    ...orderOf(access, fixed, key, order),
  };
}

/** Whether each range of a path has one row at most: then there are no more of them than values were asked for. */
function isOfSingleRows(
  { access, fixed }: Path,
  found: ReadonlyMap<number, Narrowing>,
  columns: readonly Column[],
): boolean {
  if (fixed < access.unique - 1) return false;
  const known = access.places.slice(0, access.unique).map((place) => {
    const values = listed(found.get(place) ?? anything());
    return values !== undefined && !(columns[place]?.nullable === true && values[0] === nullPart);
  });
  return !known.includes(false);
}

/** Higher is better; equal ones go to the first. */
function scoreOf(path: Path, found: ReadonlyMap<number, Narrowing>, columns: readonly Column[]): number {
  const { access, fixed, ordered } = path;
  if (isOfSingleRows(path, found, columns)) return fixed >= access.unique ? 2000 : 1000;
  const next = access.places[fixed];
  const narrowed = next !== undefined && (found.get(next)?.bounded === true || found.get(next)?.among !== undefined);
  return fixed * 4 + (narrowed ? 2 : 0) + (ordered ? 1 : 0);
}

/** The best path. `accesses` starts with the primary key. */
export function choosePath(
  accesses: readonly Access[],
  predicate: Predicate,
  columns: readonly Column[],
  order: readonly Order[],
): Path {
  const found = narrowings(predicate, columns);
  const primary = accesses[0];
  assert(primary?.kind === 'primary-key', 'every table has its primary key');
  let best = pathOf(primary, found, primary.places, order);
  let bestScore = scoreOf(best, found, columns);
  for (let i = 1; i < accesses.length; i++) {
    const path = pathOf(accesses[i] as Access, found, primary.places, order);
    const score = scoreOf(path, found, columns);
    // Going through an index costs a second look-up, so an index that narrows nothing must at least save a sort.
    if (score > bestScore && !(path.whole && !path.ordered)) {
      best = path;
      bestScore = score;
    }
  }
  return best;
}

/** Columns of an index that would have served the query better than its path; none when no index can. */
export function suggestIndex(
  { access }: Pick<Path, 'access'>,
  predicate: Predicate,
  columns: readonly Column[],
  order: readonly Order[],
): readonly string[] {
  const found = narrowings(predicate, columns);
  const places: number[] = [];
  for (const [place, column] of found) if (column.eq !== undefined) places.push(place);
  const range = [...found].find(([, { eq, bounded, among }]) => eq === undefined && (bounded || among !== undefined));
  if (range !== undefined) places.push(range[0]);
  // An index goes one way: then the rows of a page are the first that it comes to.
  else if (order.every(({ descending }) => descending === order[0]?.descending)) {
    for (const { place } of order) if (!places.includes(place)) places.push(place);
  }
  const wanted = places.slice(0, keyColumnsMax);
  const followed = access.places.slice(0, wanted.length);
  return wanted.every((place) => followed.includes(place))
    ? []
    : wanted.map((place) => (columns[place] as Column).name);
}

/** A path as `explain` tells of it. */
export function planOf({ access, whole, ordered }: Path, examined: number): Plan {
  const { kind, name } = access;
  const shown = whole && kind === 'primary-key' ? 'scan' : kind;
  return { access: shown, ...(name === '' ? {} : { index: name }), sorted: !ordered, examined };
}
