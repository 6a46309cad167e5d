import { assert } from '@kimberlite/base';
import type { TableState } from '../state/state.ts';
import type { Cell, Column, StoredRow } from './value.ts';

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

/** A cell for every place. A column that came after the row was written has its default in it, or null. */
export function wholeCells(table: Pick<TableState, 'defaults'>, cells: readonly Cell[]): readonly Cell[] {
  const { defaults } = table;
  if (cells.length === defaults.length) return cells;
  return defaults.map((fallback, place) => {
    const cell = place < cells.length ? cells[place] : fallback;
    assert(cell !== undefined, 'a column that was added has a default or takes null');
    return cell;
  });
}

/** The row with a cell for every place: nearly always the row itself. */
export function wholeRow(table: TableState, row: StoredRow): StoredRow {
  return row.cells.length === table.columns.length ? row : { ...row, cells: wholeCells(table, row.cells) };
}

/** Cells to write the row anew with: what dropped columns left in it goes. */
export function renewedCells(table: TableState, cells: readonly Cell[]): Cell[] {
  const renewed = wholeCells(table, cells).slice();
  if (table.places.size === table.columns.length) return renewed;
  for (let place = 0; place < renewed.length; place++) {
    if (isDropped(table.columns[place] as Column)) renewed[place] = null;
  }
  return renewed;
}
