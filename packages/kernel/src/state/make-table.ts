import { assert } from '@kimberlite/base';
import { showCell, toCell } from '../values/cell.ts';
import { isDropped } from '../values/columns.ts';
import { Digest } from './digest.ts';
import { rowSeed } from './entry-digest.ts';
import { namedKey } from '../values/key.ts';
import type { TableState } from './state.ts';
import type { Cell, Column } from '../values/value.ts';
import { emptyEntries } from '../pages/entry-map.ts';

/** The cell for a row that omits the column, or undefined if the column is required. */
function defaultCell(column: Column): Cell | undefined {
  const { default: given } = column;
  if (given === undefined) return column.nullable ? null : undefined;
  if (given === null) return null;
  const cell = toCell(column.type, given);
  assert(cell !== undefined, 'a default was checked against its type');
  return cell;
}

/**
 * The column as a table stores it. A JSON default is parsed from its text on each access, because as objects it may
 * take a dozen times the bytes that it counts for.
 */
function keptColumn(column: Column, cell: Cell | undefined): Column {
  const { name, type, nullable } = column;
  if (type !== 'json' || typeof cell !== 'string') return column;
  return {
    name,
    type,
    nullable,
    get default() {
      return showCell(type, cell);
    },
  };
}

/** Derives from the columns the lookups that reads and writes use. */
export function columnLayout(
  columns: readonly Column[],
  keyPlaces: readonly number[],
): Pick<TableState, 'columns' | 'places' | 'defaults' | 'keyPlaces' | 'inKey' | 'generated'> {
  const places = new Map<string, number>();
  for (const [place, column] of columns.entries()) if (!isDropped(column)) places.set(column.name, place);
  const defaults = columns.map(defaultCell);
  return {
    columns: columns.map((column, place) => keptColumn(column, defaults[place])),
    places,
    defaults,
    keyPlaces,
    inKey: columns.map((_, i) => keyPlaces.includes(i)),
    generated: columns.filter(({ generated }) => generated !== undefined),
  };
}

export interface TableParts {
  readonly tenantId: number;
  readonly name: string;
  readonly columns: readonly Column[];
  readonly keyPlaces: readonly number[];
  readonly created: number;
  readonly lastId?: number | null;
}

/** A table from its schema and the map for its rows. */
export function makeTable<Rows>(parts: TableParts, rows: Rows): TableState<Rows> {
  const { tenantId, name, columns, keyPlaces, created, lastId = null } = parts;
  assert(columns.length > 0, 'a table has columns');
  return {
    edit: null,
    key: namedKey(tenantId, name),
    tenantId,
    name,
    ...columnLayout(columns, keyPlaces),
    lastId,
    created,
    indexes: [],
    projections: [],
    rows,
    expiries: emptyEntries(),
    rowBytes: 0,
    seed: rowSeed(tenantId, name),
    digest: new Digest(),
  };
}
