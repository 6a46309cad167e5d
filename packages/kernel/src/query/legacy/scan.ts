import { assert } from '@kimberlite/base';
import { charactersExaminedMax, type KernelError, rowsExaminedMax, type StoredRow } from '@kimberlite/language';
import { afterPrefix } from '@kimberlite/language/packed';
import { type QueryBound, queryTooExpensive } from '../../rejections/reject-query.ts';
import type { SortedMap } from '../../storage/collections/sorted-map.ts';
import type { Place } from '../plan/cursor.ts';
import type { KeyRange } from '../plan/key-ranges.ts';
import { accessesOf, type Prepared, type QueryState } from '../plan/prepare-query.ts';
import { suggestIndex } from '../plan/suggest-index.ts';
import type { Matcher } from './matcher.ts';
import { choosePath, type Path } from './plan.ts';

// Scans a query's access path, within the limits on its cost.

export interface Planned extends Prepared {
  readonly path: Path;
}

export function withPath(state: QueryState, prepared: Prepared): Planned {
  const { table, predicate, order } = prepared;
  return { path: choosePath(accessesOf(state, table), predicate, table.columns, order), ...prepared };
}

/** As much of the key of the cursor's row as the cursor determines. A scan in the requested order can start there. */
function seekPrefix({ path, table, order }: Planned, after: Place): string {
  // Start with the fixed columns, which are equal in every row and need not be in the cursor. Without them, every page
  // would scan from the first row.
  let prefix = path.fixedParts;
  for (const place of path.access.places.slice(path.fixed)) {
    const asked = order.findIndex((by) => by.place === place);
    const inKey = table.keyPlaces.indexOf(place);
    const part = asked >= 0 ? after.order[asked] : inKey >= 0 ? after.key[inKey] : undefined;
    if (part === undefined) return prefix;
    prefix += part;
  }
  return prefix;
}

/** Cuts a range down to the keys that can follow the cursor. */
function seek(range: KeyRange, prefix: string | undefined, descending: boolean): KeyRange {
  if (prefix === undefined) return range;
  if (!descending) return prefix > range.low ? { low: prefix, high: range.high } : range;
  const end = afterPrefix(prefix);
  return end !== undefined && (range.high === undefined || end < range.high) ? { low: range.low, high: end } : range;
}

/** Passes the rows after the cursor to `visit`, in the order of the access path, until `visit` has enough. */
export function scan(prepared: Planned, visit: (key: string, row: StoredRow) => boolean): void {
  const { path, table, after } = prepared;
  const { entries } = path.access;
  const { descending } = path.ordered ? path : { descending: false };
  const prefix = path.ordered && after !== undefined ? seekPrefix(prepared, after) : undefined;
  const ranges = descending ? [...path.ranges].reverse() : path.ranges;
  for (const whole of ranges) {
    const { low, high } = seek(whole, prefix, descending);
    const map: SortedMap<StoredRow | string> = entries ?? table.rows;
    const at = descending ? map.descend(high, low) : map.ascend(low, high);
    for (; at.key !== undefined; at.next()) {
      if (descending ? at.key < low : high !== undefined && at.key >= high) break;
      const { value } = at;
      const key = typeof value === 'string' ? value : at.key;
      const row = typeof value === 'string' ? table.rows.get(value) : value;
      assert(row !== undefined, 'an index entry leads to a row');
      if (visit(key, row)) return;
    }
  }
}

/** What a query has cost so far. */
export interface Effort {
  readonly matcher: Matcher;
  /** Rows looked at. */
  examined: number;
  /** Characters of the keys made for sorting and grouping. */
  sorted: number;
}

/** The bound that an effort has gone beyond, if any. */
export function exceeded({ examined, matcher, sorted }: Effort): QueryBound | undefined {
  if (examined > rowsExaminedMax) return { bound: 'rowsExaminedMax', limit: rowsExaminedMax };
  return matcher.work + sorted > charactersExaminedMax
    ? { bound: 'charactersExaminedMax', limit: charactersExaminedMax }
    : undefined;
}

export function tooExpensive({ table, path, predicate, order }: Planned, bound: QueryBound): KernelError {
  return queryTooExpensive(table, bound, suggestIndex(path, predicate, table.columns, order));
}
