import { assert } from '@kimberlite/base';
import type { TableState } from '../state/state.ts';
import type { Cell, Column, StoredRow } from './value.ts';
import { RowView } from './row-view.ts';

// AlterTable rewrites no row. A column keeps its place for the life of the table: a new column is appended, and a
// dropped one leaves a nameless place. A row keeps the cells that it was written with, in the state, the hash and the
// encoding. It may therefore lack cells for newer columns, or have one for a dropped column. Readers account for both.

/** A dropped column has no name. Older rows still have a cell in its place. */
export const isDropped = (column: Column): boolean => column.name === '';

/** Whether the column accepts null in a write. */
export const isNullable = ({ nullable, required }: Column): boolean => nullable && required !== true;

/** The placeholder for a dropped column. It keeps the type of the cells that remain. */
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

/** A column of a query's result that takes its values from a table's column. */
export const derivedColumn = (source: Column | undefined, own: Column): Column =>
  source?.rekeyed === undefined ? own : { ...own, rekeyed: source.rekeyed };
