import { type Cell, type Column, columnPlacesMax, type KernelError, type Value } from '@kimberlite/language';
import {
  cellEnd,
  keyPart,
  packedEnd,
  PackedFields,
  packedValue,
  type PackedWriter,
  type RowView,
  tags,
  writeJsonCell,
} from '@kimberlite/language/packed';
import { soughtCell } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import {
  keyColumnMissing,
  keyColumnSet,
  notKeyColumn,
  notNullViolation,
  wrongValueType,
} from '../../rejections/reject-row.ts';
import { columnNotFound } from '../../rejections/reject-schema.ts';
import { columnNames } from '../../rows/columns.ts';
import { KeyBuilder } from '../../rows/key-builder.ts';
import { droppedBit, jsonBit, staysPacked, wordBit } from '../../rows/packing.ts';
import type { TableState } from '../../state/state.ts';
import { generatedCell } from './generated-columns.ts';

// Checks a command's fields against a table, and turns them into a key or a row's value. A packed value that is already
// in its column's stored form is copied as bytes, and any other is converted. The order of the checks decides which of
// several mistakes is reported, so it is replicated behaviour.

type Failure = KernelError | undefined;

const noFields = new PackedFields([], new Uint8Array(0), new DataView(new ArrayBuffer(0)), 0);
const noPlaces: readonly number[] = [];

/** Reads fields by their index. */
export class FieldReader {
  names: readonly string[] = [];
  /** The place of each field's column, or -1. */
  places = noPlaces;
  /** The offset of each packed value. */
  readonly starts = new Int32Array(columnPlacesMax);
  private packed = noFields;

  open(table: TableState, packed: PackedFields): this {
    const { names } = packed;
    this.names = names;
    this.packed = packed;
    this.places = names.length === 0 ? noPlaces : packed.list.placesIn(table);
    this.starts[0] = packed.from;
    for (let i = 1; i < names.length; i++) this.starts[i] = packedEnd(packed.data, this.starts[i - 1] as number);
    return this;
  }

  value(index: number): Value {
    return packedValue(this.packed, this.starts[index] as number);
  }

  unknownColumn(table: TableState, index: number): KernelError {
    return columnNotFound(table, this.names[index] as string, columnNames(table));
  }
}

const given = new FieldReader();
/** The index of the field for each place, or -1. */
const indexes = new Int32Array(columnPlacesMax);
const keys = new KeyBuilder();

function addKeyPart({ columns, packings }: TableState, place: number, packed: PackedFields, at: number): void {
  if (((packings[place] as number) & wordBit) !== 0) keys.addWord(packed, at);
  else keys.addCell(columns[place] as Column, packed, at);
}

/**
 * A fast path for encoding a key whose fields are exactly the primary key's columns, in order and in stored form. For
 * any other key it returns undefined, and the caller uses `RowCells.keyOf`.
 */
export function exactKey(table: TableState, fields: PackedFields): string | undefined {
  const { keyPlaces, packings } = table;
  const places = fields.list.placesIn(table);
  if (places.length !== keyPlaces.length) return undefined;
  keys.begin();
  for (let i = 0, at = fields.from; i < places.length; i++, at = cellEnd(fields.data, at)) {
    const place = keyPlaces[i] as number;
    if (places[i] !== place || !staysPacked(packings[place] as number, fields, at)) return undefined;
    addKeyPart(table, place, fields, at);
  }
  return keys.finish();
}

/** The checked cells of a row, a key or an update, by place. They are valid until this object is filled again. */
export class RowCells {
  /** For each place, the offset of its cell if that is still packed, and otherwise -1. */
  private readonly offsets = new Int32Array(columnPlacesMax);
  /**
   * For each column, its converted cell. Undefined if the column was not given, or if its cell is still packed (see
   * `offsets`).
   */
  private readonly cells = new Array<Cell | undefined>(columnPlacesMax).fill(undefined);
  private packed = noFields;
  /** Whether the latest `set` names a column of the primary key. */
  hasKeyColumn = false;

  /** Returns the index of the first unknown field, or -1. */
  private open(table: TableState, fields: PackedFields): number {
    for (let place = 0; place < table.columns.length; place++) {
      indexes[place] = -1;
      this.offsets[place] = -1;
      this.cells[place] = undefined;
    }
    const { names, places } = given.open(table, fields);
    this.packed = fields;
    let unknown = -1;
    for (let i = names.length - 1; i >= 0; i--) {
      const place = places[i] as number;
      if (place < 0) unknown = i;
      else indexes[place] = i;
    }
    return unknown;
  }

  /**
   * Takes the field at `index` as the cell of the column at `place`, converting it if needed. `soughtIn` is 0 for a
   * cell that will be stored. For a cell that is only looked up, it is the protocol version whose rules apply.
   */
  private take(table: TableState, place: number, index: number, soughtIn = 0): Failure {
    const at = given.starts[index] as number;
    if (!staysPacked(table.packings[place] as number, this.packed, at))
      return this.convert(table, place, index, soughtIn);
    this.offsets[place] = at;
    return undefined;
  }

  private convert(table: TableState, place: number, index: number, soughtIn: number): Failure {
    const column = table.columns[place] as Column;
    const value = given.value(index);
    if (value === null && !column.nullable) return notNullViolation(table, column.name);
    const cell = value === null ? null : soughtCell(column.type, value, soughtIn);
    if (cell === undefined) return wrongValueType(table, column, value);
    this.cells[place] = cell;
    return undefined;
  }

  /** Checks a whole row. Generated columns that it omits get their next value. */
  fillRow(table: TableState, row: PackedFields, draft: Draft): Failure {
    const unknown = this.open(table, row);
    const { columns, omitted } = table;
    for (let place = 0; place < columns.length; place++) {
      const index = indexes[place] as number;
      if (index >= 0) {
        const failure = this.take(table, place, index);
        if (failure !== undefined) return failure;
        continue;
      }
      const { name, generated } = columns[place] as Column;
      if (generated !== undefined) this.cells[place] = generatedCell(draft, table, generated);
      else if (omitted[place] === undefined) return notNullViolation(table, name);
    }
    return unknown < 0 ? undefined : given.unknownColumn(table, unknown);
  }

  /** Checks an update's `set`. With `takesKey`, the caller must see to it that the row's key stays as it is. */
  fillSet(table: TableState, set = noFields, takesKey = false): Failure {
    this.open(table, set);
    this.hasKeyColumn = false;
    const { names, places } = given;
    for (let i = 0; i < names.length; i++) {
      const place = places[i] as number;
      if (place < 0) return given.unknownColumn(table, i);
      if (table.inKey[place]) {
        if (!takesKey) return keyColumnSet(names[i] as string);
        this.hasKeyColumn = true;
      }
      const failure = this.take(table, place, i);
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  /**
   * Encodes the primary key in `fields`. They must be exactly the key's columns, unless `isRow` allows others as well.
   */
  keyOf(table: TableState, fields: PackedFields, version: number, isRow = false): string | KernelError {
    this.open(table, fields);
    const { keyPlaces, columns } = table;
    for (let i = 0; i < keyPlaces.length; i++) {
      const place = keyPlaces[i] as number;
      const column = columns[place] as Column;
      const index = indexes[place] as number;
      if (index < 0 && isRow && column.generated === undefined) this.cells[place] = table.omitted[place];
      const isMissing = index < 0 && this.cells[place] === undefined;
      const failure = isMissing
        ? keyColumnMissing(column.name)
        : index < 0
          ? undefined
          : this.take(table, place, index, version);
      if (failure !== undefined) return failure;
    }
    return isRow || given.names.length === keyPlaces.length ? this.key(table) : surplusInKey(table);
  }

  /** The key of the row that has been checked. */
  key(table: TableState): string {
    const { keyPlaces, columns, omitted } = table;
    keys.begin();
    for (let i = 0; i < keyPlaces.length; i++) {
      const place = keyPlaces[i] as number;
      const at = this.offsets[place] as number;
      if (at >= 0) addKeyPart(table, place, this.packed, at);
      else keys.add(keyPart((columns[place] as Column).type, false, (this.cells[place] ?? omitted[place]) as Cell));
    }
    return keys.finish();
  }

  set(place: number, cell: Cell): void {
    this.cells[place] = cell;
  }

  /** Writes the cells of a row. With `old`, the other columns keep their values, and dropped columns lose theirs. */
  write(writer: PackedWriter, table: TableState, old: RowView | null): void {
    if (old === null) this.writeNew(writer, table);
    else this.writeOver(writer, table, old);
  }

  /** Fields that are in the order of their columns are copied as one range. */
  private writeNew(writer: PackedWriter, { packings, omitted }: TableState): void {
    const { offsets } = this;
    const { data } = this.packed;
    let from = 0;
    let to = 0;
    for (let place = 0; place < packings.length; place++) {
      const at = offsets[place] as number;
      const packing = packings[place] as number;
      const isCopied = at >= 0 && (packing & jsonBit) === 0;
      if (!isCopied || at !== to) {
        if (from < to) writer.range(data, from, to);
        from = at;
      }
      to = isCopied ? cellEnd(data, at) : from;
      if (!isCopied) this.writeCell(writer, place, packing, omitted);
    }
    if (from < to) writer.range(data, from, to);
  }

  /** Writes the old row with the new cells in place. Adjacent unchanged cells are copied as one range. */
  private writeOver(writer: PackedWriter, { packings, defaults }: TableState, old: RowView): void {
    const { offsets, cells } = this;
    const { data } = old.memory;
    let from = old.locate(0);
    let at = from;
    for (let place = 0; place < packings.length; place++) {
      const packing = packings[place] as number;
      const end = at < old.to ? cellEnd(data, at) : at;
      if ((offsets[place] as number) >= 0 || cells[place] !== undefined || end === at || (packing & droppedBit) !== 0) {
        if (from < at) writer.range(data, from, at);
        this.writeCell(writer, place, packing, defaults);
        from = end;
      }
      at = end;
    }
    if (from < at) writer.range(data, from, at);
  }

  private writeCell(writer: PackedWriter, place: number, packing: number, absent: TableState['defaults']): void {
    const { packed } = this;
    const at = this.offsets[place] as number;
    const cell = this.cells[place];
    if (at < 0) writer.cell(cell === undefined ? (absent[place] as Cell) : cell);
    else if ((packing & jsonBit) !== 0 && packed.bytes[at] !== tags.null) writeJsonCell(writer, packed, at);
    else writer.range(packed.data, at, cellEnd(packed.data, at));
  }
}

function surplusInKey(table: TableState): KernelError {
  const { names, places } = given;
  const index = names.findIndex((_, i) => !table.inKey[places[i] as number]);
  return places[index] === -1 ? given.unknownColumn(table, index) : notKeyColumn(names[index] as string);
}
