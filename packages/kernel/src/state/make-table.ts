import { assert } from '@kimberlite/base';
import type { Cell, Column, ColumnType, Value } from '@kimberlite/language';
import { Digest, namedKey } from '@kimberlite/language/packed';
import { isNullable, showCell, toCell } from '@kimberlite/language/values';
import { isDropped, type TableColumns } from '../rows/columns.ts';
import { rowSeed } from '../rows/entry-hash.ts';
import { packingOf } from '../rows/packing.ts';
import { emptyEntries } from '../storage/pages/entry-map.ts';
import type { TableState } from './state.ts';

/** The cell for a column's default, or undefined if it has none and takes no null. */
function defaultCell(type: ColumnType, given: Value | undefined, takesNull: boolean): Cell | undefined {
  if (given === undefined) return takesNull ? null : undefined;
  if (given === null) return null;
  const cell = toCell(type, given);
  assert(cell !== undefined, 'a default was checked against its type');
  return cell;
}

/**
 * The column as a table stores it. A JSON default is parsed from its text on each access, because as objects it may
 * take a dozen times the bytes that it counts for.
 */
function keptColumn(column: Column, omitted: Cell | undefined, unstored: Cell | undefined): Column {
  if (column.type !== 'json') return column;
  const kept = { ...column };
  for (const [member, cell] of [
    ['default', omitted],
    ['original', unstored],
  ] as const) {
    if (typeof cell !== 'string' || kept[member] === undefined) continue;
    Object.defineProperty(kept, member, { get: () => showCell('json', cell), enumerable: true });
  }
  return kept;
}

/** Derives from the columns the lookups that reads and writes use. */
export function columnLayout(columns: readonly Column[], keyPlaces: readonly number[]): TableColumns {
  const places = new Map<string, number>();
  for (const [place, column] of columns.entries()) if (!isDropped(column)) places.set(column.name, place);
  const omitted = columns.map((column) => defaultCell(column.type, column.default, isNullable(column)));
  const defaults = columns.map(({ type, nullable, original }, place) =>
    original === undefined ? (omitted[place] ?? (nullable ? null : undefined)) : defaultCell(type, original, nullable),
  );
  return {
    columns: columns.map((column, place) => keptColumn(column, omitted[place], defaults[place])),
    places,
    defaults,
    omitted,
    keyPlaces,
    inKey: columns.map((_, i) => keyPlaces.includes(i)),
    packings: columns.map(packingOf),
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

/** A table from its columns and the map for its rows. `withSchema` adds its constraints. */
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
    references: [],
    checks: [],
    rules: null,
    referrers: [],
    alteration: null,
    lastFailure: null,
    replaced: [],
    indexes: [],
    projections: [],
    rows,
    expiries: emptyEntries(),
    rowBytes: 0,
    seed: rowSeed(tenantId, name),
    digest: new Digest(),
  };
}

const layouts = new WeakMap<readonly Column[], ReturnType<typeof columnLayout>>();

/** The cached layout for reading the rows of a change in history, given the columns stored with the change. */
export function layoutOf(columns: readonly Column[]): ReturnType<typeof columnLayout> {
  const layout = layouts.get(columns) ?? columnLayout(columns, [0]);
  layouts.set(columns, layout);
  return layout;
}
