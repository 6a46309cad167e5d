import { assert } from '@kimberlite/base';
import type { TableState } from '../state/state.ts';
import type { Cell, Column, StoredRow } from './value.ts';
import { RowView } from './row-view.ts';

// AlterTable rewrites no row. A column keeps its place for as long as the table is there: a new one is added at the
// end, and one that was dropped leaves its place behind without a name. So a row has the cells it was written with, in
// state, in its hash and in the encoding: fewer than there are places now if columns were added since, and perhaps one
// of a dropped column. What it shows there is decided where it is read.

/** A nameless column: a place that older rows have a cell in. */
export const isDropped = (column: Column): boolean => column.name === '';

/** What a dropped column leaves behind. Its type says what the cells can be that are still there. */
export const dropped = ({ type }: Column): Column => ({ name: '', type, nullable: true });

/** The names of a table's columns, in order, for messages. */
export const columnNames = (table: Pick<TableState, 'places'>): readonly string[] => [...table.places.keys()];

/** The names of the primary key's columns, in key order. */
export const keyNames = ({ keyPlaces, columns }: Pick<TableState, 'keyPlaces' | 'columns'>): readonly string[] =>
  keyPlaces.map((place) => (columns[place] as Column).name);

export type Layout = Pick<TableState, 'columns' | 'defaults'>;

/**
 * A row's cell. In a column that was added after the row was written, it is the default or null. Text and bytes may be cut
 * anywhere after `lengthMin` units.
 */
export function cellAt({ defaults }: Layout, row: StoredRow, place: number, lengthMin?: number): Cell {
  const stored = row instanceof RowView ? row.cell(place, lengthMin) : row.cells[place];
  const cell = stored === undefined ? defaults[place] : stored;
  assert(cell !== undefined, 'a column that was added has a default or takes null');
  return cell;
}

/** A row's cells by place. Only the given places are decoded; the others are null. */
export function cellsAt(table: Layout, row: StoredRow, places: readonly number[]): readonly Cell[] {
  const cells = new Array<Cell>(table.columns.length).fill(null);
  for (const place of places) cells[place] = cellAt(table, row, place);
  return cells;
}
