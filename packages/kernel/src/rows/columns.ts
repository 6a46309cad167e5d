import { assert } from '@kimberlite/base';
import type { Cell, Column, StoredRow } from '@kimberlite/language';
import { RowView } from '@kimberlite/language/packed';

// Adding or dropping a column rewrites no row. A column keeps its place for good: a new column is appended, and a
// dropped one leaves a nameless place. A row keeps the cells that it was written with, in the state, the hash and the
// encoding. It may therefore lack cells for newer columns, or have one for a dropped column. Readers account for both.

/** The columns of a table, and their places in a stored row. */
export interface TableColumns {
  /** In the order of a row's cells. A dropped column keeps its place. */
  readonly columns: readonly Column[];
  /** Name to place in `columns`. */
  readonly places: ReadonlyMap<string, number>;
  /**
   * For each column, the value to read from a row that was stored before the column was added. Undefined if there can
   * be no such row.
   */
  readonly defaults: readonly (Cell | undefined)[];
  /** By place, the cell for a new row that omits the column: its default, null, or undefined if it is required. */
  readonly omitted: readonly (Cell | undefined)[];
  /** Places of the primary key's columns, in key order. */
  readonly keyPlaces: readonly number[];
  /** True for each place that is in the primary key. */
  readonly inKey: readonly boolean[];
  /**
   * For each column, a bit set that says which packed values can be stored without decoding (see `packingOf`).
   *
   * @internal
   */
  readonly packings: readonly number[];
  /** The columns whose values the cluster generates, such as ids. */
  readonly generated: readonly Column[];
}

/** A dropped column has no name. Older rows still have a cell in its place. */
export const isDropped = (column: Column): boolean => column.name === '';

/** The placeholder for a dropped column. It keeps the type of the cells that remain. */
export const dropped = ({ type }: Column): Column => ({ name: '', type, nullable: true });

/** The names of a table's columns, in order, for messages. */
export const columnNames = (table: Pick<TableColumns, 'places'>): readonly string[] => [...table.places.keys()];

/** The names of the primary key's columns, in key order. */
export const keyNames = ({ keyPlaces, columns }: Pick<TableColumns, 'keyPlaces' | 'columns'>): readonly string[] =>
  keyPlaces.map((place) => (columns[place] as Column).name);

export type Layout = Pick<TableColumns, 'columns' | 'defaults'>;

/**
 * A row's cell. In a column that was added after the row was written, it is the default or null. If `lengthMin` is
 * given, text or bytes may be returned as a prefix of at least that length.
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
