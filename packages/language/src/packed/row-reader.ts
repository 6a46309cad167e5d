import { type MakeObject, objectLiterals } from '@kimberlite/base/internal';
import { parseCanonicalJson } from '../values/canonical-json.ts';
import { unstoredValue } from '../values/cell.ts';
import type { Column, Row } from '../values/value.ts';
import { cellEnd } from './packed.ts';
import { readCell, type RowView } from './row-view.ts';

/**
 * How many rows are built member by member before an object literal is compiled for them. Compiling costs about as much
 * as building that many.
 */
const rowsBeforeLiteral = 64;

/** Builds rows that have the same names. */
export class RowMaker {
  readonly names: readonly string[];
  private literal: MakeObject | null = null;
  private made = 0;

  constructor(names: readonly string[]) {
    this.names = names;
  }

  make(values: readonly unknown[]): Row {
    const { literal, names } = this;
    if (literal !== null) return literal(values) as Row;
    if (++this.made === rowsBeforeLiteral) this.literal = objectLiterals.compile(names);
    const row: Record<string, unknown> = {};
    for (let i = 0; i < names.length; i++) row[names[i] as string] = values[i];
    return row as Row;
  }
}

/** The timestamp columns that are shown in another form than microseconds. */
export interface ShownTimes {
  readonly names: readonly string[];
  readonly convert: (timeUs: number | bigint) => unknown;
}

interface ShownColumn {
  readonly column: Column;
  readonly place: number;
  /** The column's index among the members of the result. */
  readonly index: number;
  readonly isJson: boolean;
  readonly convert: ShownTimes['convert'] | null;
}

/** A column's default value. Bytes are copied, because a handler may change the ones that it gets. */
function defaultOf(column: Column): unknown {
  const value = unstoredValue(column);
  return value instanceof Uint8Array ? new Uint8Array(value) : value;
}

const namedPlaces = (columns: readonly Column[]): number[] =>
  columns.map((_, place) => place).filter((place) => columns[place]?.name !== '');

/** The most readers for subsets of its columns that a `RowReader` caches. */
const selectionsMax = 8;

/** Turns stored rows into objects as `showRow` does, in one pass over their bytes. */
export class RowReader {
  readonly columns: readonly Column[];
  readonly times: ShownTimes | undefined;
  /** The columns to return, in the order in which a row stores them. */
  private readonly shown: readonly ShownColumn[];
  private readonly maker: RowMaker;
  private selections: readonly RowReader[] = [];

  /** `places` are the columns to show, in the order of the result's members. */
  constructor(columns: readonly Column[], places: readonly number[] = namedPlaces(columns), times?: ShownTimes) {
    const shown = places.map((place, index): ShownColumn => {
      const column = columns[place] as Column;
      const convert = times?.names.includes(column.name) === true ? times.convert : null;
      return { column, place, index, isJson: column.type === 'json', convert };
    });
    this.columns = columns;
    this.times = times;
    this.maker = new RowMaker(shown.map(({ column }) => column.name));
    this.shown = shown.sort((a, b) => a.place - b.place);
  }

  /** The reader of some of its columns. Null unless `given` is a list of their names, without repeats. */
  select(given: unknown): RowReader | null {
    if (!Array.isArray(given) || given.length > this.shown.length) return null;
    for (const known of this.selections) {
      const { names } = known.maker;
      if (names.length === given.length && names.every((name, i) => given[i] === name)) return known;
    }
    const places = [...given].map((name) => this.shown.find(({ column }) => column.name === name)?.place ?? -1);
    if (places.length === 0 || places.some((place, i) => place < 0 || places.indexOf(place) < i)) return null;
    const reader = new RowReader(this.columns, places, this.times);
    this.selections = [reader, ...this.selections].slice(0, selectionsMax);
    return reader;
  }

  read(row: RowView): Row {
    const { shown } = this;
    const { memory, to } = row;
    const values = new Array<unknown>(shown.length);
    let at = row.locate(0) < 0 ? to : row.cellsAt;
    for (let i = 0, passed = 0; i < shown.length; i++) {
      const { column, place, index, isJson, convert } = shown[i] as ShownColumn;
      for (; passed < place && at < to; passed++) at = cellEnd(memory.data, at);
      let value = at < to ? readCell(memory, at) : defaultOf(column);
      if (convert !== null && value !== null) value = convert(value as number | bigint);
      else if (isJson && value !== null && at < to) value = parseCanonicalJson(value as string);
      values[index] = value;
    }
    return this.maker.make(values);
  }
}

/** The cache is emptied after this many readers, so that its size does not grow with the number of tenants. */
const readersMax = 2_048;
let cache = { readers: /* @__PURE__ */ new WeakMap<readonly Column[], RowReader>(), size: 0 };

/**
 * Returns the cached reader for a table's whole rows. The cache can be keyed by the identity of `columns`, because
 * altering a table replaces that list.
 */
export function rowReaderOf(columns: readonly Column[], times?: ShownTimes): RowReader {
  const known = cache.readers.get(columns);
  if (known !== undefined && known.times === times) return known;
  if (known === undefined && ++cache.size > readersMax) cache = { readers: new WeakMap(), size: 1 };
  const reader = new RowReader(columns, undefined, times);
  cache.readers.set(columns, reader);
  return reader;
}
