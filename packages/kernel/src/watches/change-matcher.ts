import type { Cell, Column, StoredRow } from '@kimberlite/language';
import { convertCell } from '@kimberlite/language/values';
import { Matcher } from '../conditions/matcher.ts';
import { anyRow, placesIn, type Predicate } from '../conditions/predicate.ts';
import { cellAt, type Layout } from '../rows/columns.ts';

// A change has the columns that its table had at the time, and a filter may be written for later ones. A column keeps its place
// for the life of its table, so the place identifies it through renames.

/** Tests the rows of changes that have the same columns. */
export interface ChangeMatcher {
  /** Holds for every matching row as it is stored, so an index can use it. */
  readonly predicate: Predicate;
  /** The work per row beyond that of a simple condition. */
  readonly extraWork: number;
  matches(row: StoredRow): boolean;
}

/** Work to decode, convert and pack one cell. */
const convertWork = 2;

/** The cell that an earlier row would have now. It is null if the new type cannot hold the value. */
function cellNow(earlier: Layout, now: Layout, row: StoredRow, place: number): Cell {
  const column = earlier.columns[place];
  if (column === undefined) return now.defaults[place] ?? null;
  return convertCell(column.type, (now.columns[place] as Column).type, cellAt(earlier, row, place)) ?? null;
}

/**
 * Matches rows of the layout `earlier`. A filter that is valid for it keeps that meaning, even if other columns have taken its
 * names since. It is applied to the layout `now` otherwise, and in addition if one of its columns has a new type. Returns null
 * if the filter is valid for neither.
 */
export function changeMatcher<L extends Layout>(
  earlier: L,
  now: L,
  compile: (layout: L) => Predicate | null,
): ChangeMatcher | null {
  const keepsTypes = (predicate: Predicate): boolean =>
    placesIn(predicate).every((place) => earlier.columns[place]?.type === now.columns[place]?.type);
  const own = compile(earlier);
  const stored = own && new Matcher(own, earlier);
  const current = earlier === now || (own !== null && keepsTypes(own)) ? null : compile(now);
  if (current === null) return stored;
  if (own !== null && placesIn(own).join() !== placesIn(current).join()) return stored;
  if (keepsTypes(current)) return new Matcher(current, earlier);
  const places = new Set(placesIn(current));
  const converted = new Matcher(current, now);
  return {
    predicate: anyRow,
    extraWork: (stored?.extraWork ?? 0) + converted.extraWork + convertWork * places.size,
    matches: (row) => {
      if (stored?.matches(row)) return true;
      const cells: Cell[] = [];
      for (const place of places) cells[place] = cellNow(earlier, now, row, place);
      return converted.matches({ version: row.version, cells });
    },
  };
}
