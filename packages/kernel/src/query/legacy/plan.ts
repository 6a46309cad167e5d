import { assert } from '@kimberlite/base';
import { type Column, keyBytesMax, type Plan } from '@kimberlite/language';
import { afterPrefix, nullPart } from '@kimberlite/language/packed';
import type { Predicate } from '../../conditions/predicate.ts';
import type { KeyRange } from '../plan/key-ranges.ts';
import type { Access, Order } from '../plan/routes.ts';
import { anything, listed, type Narrowing, narrowings } from '../plan/suggest-index.ts';

// Which keys of which map a query has to look at. Rows found are always tested against the whole `where`
// again, so a plan can only be too wide, never wrong.

export interface Path {
  readonly access: Access;
  /** Ascending and disjoint. */
  readonly ranges: readonly KeyRange[];
  /** Leading columns fixed to one value each, and the key parts of those values. */
  readonly fixed: number;
  readonly fixedParts: string;
  /** Whether the path scans the whole map, because no condition narrows it. */
  readonly whole: boolean;
  /** Whether the path yields rows in the requested order. It is scanned backwards if `descending` is set. */
  readonly ordered: boolean;
  readonly descending: boolean;
}

/** The length of the longest key in any map: an index entry, followed by its row's key. */
const keyLengthMax = 2 * keyBytesMax;

/**
 * The key ranges for the first column that is not fixed to one value. Each starts with `prefix`, the key parts of the
 * fixed columns.
 */
function rangesOf(prefix: string, column: Narrowing | undefined): readonly KeyRange[] {
  // A prefix longer than any key matches nothing. Return early, or each range could copy a million characters.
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
  // After the requested columns, the rows must be ordered by the primary key alone.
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

/** Whether each range of a path holds at most one row. The scan then finds no more rows than the query lists values. */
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

/** Rates an access path. The highest score wins, and the first path wins a tie. */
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

/** Describes an access path for `explain`. */
export function planOf({ access, whole, ordered }: Path, examined: number): Plan {
  const { kind, name } = access;
  const shown = whole && kind === 'primary-key' ? 'scan' : kind;
  return { access: shown, ...(name === '' ? {} : { index: name }), sorted: !ordered, examined };
}
