import { decodeUtf8 } from '@kimberlite/base';
import { cellEnd, int64At, type PackedWriter, SelfPacking, tags } from './packed.ts';
import { type Packed, readCell } from './row-view.ts';
import type { Cell, Column, Row, Value } from '../values/value.ts';

/**
 * Maps column names to their places in a table, or -1. It is a separate function because, inside `placesIn`, its
 * closure would make every call allocate a scope.
 */
const placesOf = (names: readonly string[], places: ReadonlyMap<string, number>): number[] =>
  names.map((name) => places.get(name) ?? -1);

/**
 * A list of column names that is shared by all commands of one shape, that is, commands that differ only in their
 * values. It caches the columns' places in the table that such a command last wrote to.
 */
export class ColumnList {
  readonly names: readonly string[];
  private tablePlaces: ReadonlyMap<string, number> | null = null;
  private places: readonly number[] = [];
  private order: readonly number[] | undefined;

  constructor(names: readonly string[]) {
    this.names = names;
  }

  /**
   * The index of each name among the table's columns, or -1. The result can be cached by the identity of
   * `table.places`, because altering a table replaces that map.
   */
  placesIn(table: {
    readonly columns: readonly Column[];
    readonly places: ReadonlyMap<string, number>;
  }): readonly number[] {
    if (this.tablePlaces !== table.places) {
      this.places = placesOf(this.names, table.places);
      this.tablePlaces = table.places;
    }
    return this.places;
  }

  /** The indexes of the names in ascending order of name. */
  sortedOrder(): readonly number[] {
    const { names } = this;
    return (this.order ??= [...names].sort().map((name) => names.indexOf(name)));
  }
}

/**
 * A row, key or assignment of a parsed command: one packed value per name, in the order of the names. They may be a
 * view of the request that carried them, and are valid by the rules of `checkRow`.
 */
export class PackedFields extends SelfPacking {
  /** Commands of one shape share this array. */
  readonly names: readonly string[];
  readonly bytes: Uint8Array;
  /** A view with the same offsets as `bytes`. */
  readonly data: DataView;
  readonly from: number;
  readonly list: ColumnList;

  constructor(names: readonly string[], bytes: Uint8Array, data: DataView, from: number, list?: ColumnList | null) {
    super();
    this.names = names;
    this.bytes = bytes;
    this.data = data;
    this.from = from;
    this.list = list ?? new ColumnList(names);
  }

  /** Writes what packing the decoded row would, so that a command's hash does not depend on how it was sent. */
  packInto(writer: PackedWriter): void {
    const { names, data } = this;
    const offsets = [this.from];
    for (let i = 0; i < names.length; i++) offsets.push(packedEnd(data, offsets[i] as number));
    writer.u8(tags.record);
    writer.u32(names.length);
    for (const i of this.list.sortedOrder()) {
      const at = offsets[i] as number;
      const isSmallBigint = data.getUint8(at) === tags.smallBigint;
      writer.text(names[i] as string);
      if (isSmallBigint) writer.u8(tags.safeInt);
      writer.range(data, isSmallBigint ? at + 1 : at, offsets[i + 1] as number);
    }
  }
}

/**
 * Writes a scalar value of a command. Unlike in a stored cell, a bigint in the safe range keeps a tag that
 * distinguishes it from a number.
 */
export function writeScalar(writer: PackedWriter, value: Cell): void {
  const at = writer.length;
  writer.cell(value);
  if (typeof value === 'bigint' && writer.bytes[at] === tags.safeInt) writer.bytes[at] = tags.smallBigint;
}

/** Returns the offset after the packed command value at `at`, which must be valid. */
export function packedEnd(data: DataView, at: number): number {
  const tag = data.getUint8(at);
  if (tag < tags.list) return cellEnd(data, at);
  if (tag === tags.smallBigint) return at + 9;
  let end = at + 5;
  for (let left = data.getInt32(at + 1); left > 0; left--) {
    end = packedEnd(data, tag === tags.record ? end + 4 + data.getInt32(end) : end);
  }
  return end;
}

/** Where `readNext` continues. */
let nextAt = 0;

function readNext(packed: Packed): Value {
  const { data } = packed;
  const at = nextAt;
  const tag = data.getUint8(at);
  if (tag < tags.list || tag === tags.smallBigint) {
    nextAt = packedEnd(data, at);
    return tag === tags.smallBigint ? BigInt(int64At(data, at + 1)) : readCell(packed, at);
  }
  nextAt += 5;
  const count = data.getInt32(at + 1);
  if (tag === tags.list) {
    const list: Value[] = [];
    for (let i = 0; i < count; i++) list.push(readNext(packed));
    return list as Value;
  }
  const record: Record<string, Value> = {};
  for (let i = 0; i < count; i++) {
    const from = nextAt + 4;
    nextAt = from + data.getInt32(nextAt);
    record[decodeUtf8(packed.bytes, from, nextAt) as string] = readNext(packed);
  }
  return record as Value;
}

/** Decodes the packed command value at `at`, which must be valid. Bytes are copied. */
export function packedValue(packed: Packed, at: number): Value {
  nextAt = at;
  return readNext(packed);
}

export type Fields = Row | PackedFields;

/** The fields as an object. */
export function rowOfFields(fields: Fields): Row {
  if (!(fields instanceof PackedFields)) return fields;
  const row: Record<string, Value> = {};
  nextAt = fields.from;
  for (const name of fields.names) row[name] = readNext(fields);
  return row;
}
