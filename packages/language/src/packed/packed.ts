import { assert, type DecodeText, decodeUtf8, encodeUtf8Into, err, ok, type Result } from '@kimberlite/base';
import { type Digest, hashSlackBytes } from './digest.ts';
import { commandDepthMax } from '../limits/limits.ts';
import type { Cell, ColumnType, Lanes } from '../values/value.ts';
import { byteStringAt, copyRange } from './record.ts';

// Packed form: one canonical byte string for every piece of plain data. It is what rows, schemas and
// remembered outcomes are encoded, hashed and counted as. A tag byte, then:
//   0 null, 1 false, 2 true · 3 safe integer, i64 · 4 other integer, i64 · 5 other finite float, f64
//   6 text, u32 length + UTF-8 · 7 bytes, u32 length + bytes · 8 list, u32 count + items
//   9 record, u32 count + (key as text without tag, value), keys ascending by UTF-16 unit
// All numbers are big-endian.

export const tags = {
  null: 0,
  false: 1,
  true: 2,
  safeInt: 3,
  largeInt: 4,
  float: 5,
  text: 6,
  bytes: 7,
  list: 8,
  record: 9,
  /** Only among the values of a call: a bigint in the safe range, as i64. Float and json columns refuse it. */
  smallBigint: 10,
} as const;

/** The safe integer stored as i64 at `at`. */
export const int64At = (data: DataView, at: number): number =>
  data.getInt32(at) * 0x1_0000_0000 + data.getUint32(at + 4);

/** The offset after the valid packed cell at `at`. */
export function cellEnd(data: DataView, at: number): number {
  const tag = data.getUint8(at);
  return tag <= tags.true ? at + 1 : tag <= tags.float ? at + 9 : at + 5 + data.getInt32(at + 1);
}

/** A value that holds its packed form, or most of it. */
export abstract class SelfPacking {
  abstract packInto(writer: PackedWriter): void;
}

/** Plain data that has a packed form. Undefined members of records are left out. */
export type Plain = Cell | readonly Plain[] | PlainRecord | SelfPacking;
export interface PlainRecord {
  readonly [key: string]: Plain | undefined;
}

/** Plain data that is already packed, so that packing it again only copies bytes. */
export class Prepacked extends SelfPacking {
  readonly packed: Uint8Array;

  constructor(value: Plain) {
    super();
    this.packed = pack(value);
  }

  packInto(writer: PackedWriter): void {
    writer.raw(this.packed);
  }

  value(): Plain {
    const value = unpack(this.packed);
    assert(value.ok, 'what was packed can be unpacked');
    return value.value;
  }
}

const noBytes = /* @__PURE__ */ new Uint8Array(0);
const noData = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(0));

/** A growing, reusable byte buffer. It always has space for the hash's padding. */
export class PackedWriter {
  // `bytes` and `data` start as placeholders and are reassigned in the constructor on purpose. V8 treats a field as
  // constant until it first changes, and then discards all optimized code that reads it. That would otherwise happen
  // under load, when the first writer grows.
  bytes: Uint8Array = noBytes;
  data: DataView = noData;
  /** Counts resets, which invalidate views of what was written. */
  stamp = 0;
  length = 0;

  constructor(capacity = 4096) {
    this.bytes = new Uint8Array(capacity);
    this.data = new DataView(this.bytes.buffer);
  }

  reset(): this {
    this.length = 0;
    this.stamp += 1;
    return this;
  }

  private reserve(bytes: number): void {
    if (this.length + bytes + hashSlackBytes > this.bytes.length) this.grow(bytes);
  }

  private grow(bytes: number): void {
    const grown = new Uint8Array(Math.max(this.bytes.length * 2, this.length + bytes + 64));
    grown.set(this.bytes.subarray(0, this.length));
    this.data = new DataView(grown.buffer);
    this.bytes = grown;
  }

  /** A copy of what was written. */
  take(): Uint8Array {
    return this.bytes.slice(0, this.length);
  }

  hash(out: Digest, seed: Lanes, from = 0): void {
    out.hash(seed, this.data, from, this.length);
  }

  /** Leaves space that the caller fills later. */
  skip(bytes: number): void {
    this.reserve(bytes);
    this.length += bytes;
  }

  u16(value: number): void {
    this.reserve(2);
    this.data.setUint16(this.length, value);
    this.length += 2;
  }

  u8(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  u32(value: number): void {
    assert(value >= 0 && value <= 0xffffffff, 'a u32 is within 32 bits');
    this.reserve(4);
    this.data.setUint32(this.length, value);
    this.length += 4;
  }

  /** Reserves a length field, and returns its offset for `endLength` to fill. */
  beginLength(): number {
    this.u32(0);
    return this.length;
  }

  endLength(begun: number): void {
    assert(begun >= 4 && begun <= this.length, 'a length was begun before it ends');
    this.data.setUint32(begun - 4, this.length - begun);
  }

  /** A safe integer as i64. */
  i64(value: number): void {
    assert(Number.isSafeInteger(value), 'an i64 given as number is a safe integer');
    this.reserve(8);
    this.data.setInt32(this.length, Math.floor(value / 0x1_0000_0000));
    this.data.setInt32(this.length + 4, value | 0);
    this.length += 8;
  }

  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  range(source: DataView, from: number, to: number): void {
    this.reserve(to - from);
    copyRange(this.data, this.length, source, from, to - from);
    this.length += to - from;
  }

  /** A byte string: its length, then one byte per code unit. */
  byteString(text: string): void {
    this.u32(text.length);
    this.codeUnits(text);
  }

  lanes({ a, b, c, d }: Lanes): void {
    this.reserve(16);
    const { data, length } = this;
    data.setInt32(length, a);
    data.setInt32(length + 4, b);
    data.setInt32(length + 8, c);
    data.setInt32(length + 12, d);
    this.length += 16;
  }

  /** Writes one byte per code unit. */
  codeUnits(text: string): void {
    this.reserve(text.length);
    const { bytes } = this;
    let at = this.length;
    for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
    this.length = at;
  }

  text(text: string): void {
    this.reserve(text.length * 3 + 4);
    const start = this.length + 4;
    const end = encodeUtf8Into(text, this.bytes, start);
    this.data.setUint32(this.length, end - start);
    this.length = end;
  }

  cell(value: Cell): void {
    // A switch over `typeof` would be slower, because it compares strings.
    if (typeof value === 'string') {
      this.u8(6);
      this.text(value);
    } else if (typeof value === 'number') this.number(value);
    else if (value === null) this.u8(0);
    else if (typeof value === 'boolean') this.u8(value ? 2 : 1);
    else if (typeof value === 'bigint') this.bigint(value);
    else {
      this.u8(7);
      this.u32(value.length);
      this.raw(value);
    }
  }

  /**
   * The same as `cell` for a safe integer.
   * @internal
   */
  intCell(value: number): void {
    this.reserve(9);
    const { data, length } = this;
    const low = value | 0;
    data.setUint8(length, tags.safeInt);
    data.setInt32(length + 1, low === value ? low >> 31 : Math.floor(value / 0x1_0000_0000));
    data.setInt32(length + 5, low);
    this.length = length + 9;
  }

  private number(value: number): void {
    if (Number.isSafeInteger(value)) return this.intCell(value);
    assert(Number.isFinite(value), 'stored floats are finite');
    this.u8(5);
    this.reserve(8);
    this.data.setFloat64(this.length, value);
    this.length += 8;
  }

  private bigint(value: bigint): void {
    // Each number has one form, so that a command repeated with 5 instead of 5n has the same hash.
    if (value >= BigInt(Number.MIN_SAFE_INTEGER) && value <= BigInt(Number.MAX_SAFE_INTEGER)) {
      this.number(Number(value));
      return;
    }
    this.u8(4);
    this.reserve(8);
    this.data.setBigInt64(this.length, value);
    this.length += 8;
  }

  /** Any plain data within the depth bound; the caller has checked its depth. */
  plain(value: Plain, depth = 0): void {
    assert(depth <= commandDepthMax, 'packed data is within the depth bound');
    if (value === null || typeof value !== 'object' || value instanceof Uint8Array) {
      this.cell(value);
      return;
    }
    if (isList(value)) {
      this.u8(8);
      this.u32(value.length);
      for (const item of value) this.plain(item, depth + 1);
      return;
    }
    if (value instanceof SelfPacking) value.packInto(this);
    else this.record(value, depth);
  }

  /** A record, as if it had no member with the name `without`. */
  record(value: PlainRecord, depth = 0, without?: string): void {
    const keys = sortedKeys(value, without);
    this.u8(9);
    this.u32(keys.length);
    for (const key of keys) {
      this.text(key);
      this.plain(value[key] as Plain, depth + 1);
    }
  }
}

/** The most keys that are sorted by hand, which for a few is several times faster than `sort`. */
const fewKeysMax = 16;
const { hasOwnProperty } = Object.prototype;

/** The keys of the members that are not undefined, ascending by UTF-16 unit. */
function sortedKeys(value: PlainRecord, without: string | undefined): readonly string[] {
  const keys: string[] = [];
  for (const key in value) {
    if (value[key] === undefined || key === without || !hasOwnProperty.call(value, key)) continue;
    let at = keys.length;
    for (; at > 0 && keys.length < fewKeysMax && (keys[at - 1] as string) > key; at--)
      keys[at] = keys[at - 1] as string;
    keys[at] = key;
  }
  return keys.length < fewKeysMax ? keys : keys.sort();
}

const isList = (value: Plain): value is readonly Plain[] => Array.isArray(value);

/** Packs one value. */
export function pack(value: Plain): Uint8Array {
  const writer = new PackedWriter(256);
  writer.plain(value);
  return writer.take();
}

/** Reads the packed form. Never throws: malformed input sets `failed`, and reads then return null. */
export class PackedReader {
  private readonly bytes: Uint8Array;
  readonly data: DataView;
  private readonly decodeText: DecodeText;
  at = 0;
  failed = false;

  constructor(bytes: Uint8Array, decodeText: DecodeText = decodeUtf8) {
    this.bytes = bytes;
    this.decodeText = decodeText;
    this.data = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get done(): boolean {
    return this.at >= this.bytes.length;
  }

  /** Consumes `length` bytes and returns their offset. If too few remain, it sets `failed` and returns -1. */
  private need(length: number): number {
    const { at } = this;
    if (this.failed || length > this.bytes.length - at) {
      this.failed = true;
      return -1;
    }
    this.at = at + length;
    return at;
  }

  u8(): number {
    const at = this.need(1);
    return at < 0 ? 0 : (this.bytes[at] as number);
  }

  u32(): number {
    const at = this.need(4);
    return at < 0 ? 0 : this.data.getUint32(at);
  }

  i64(): number {
    const at = this.need(8);
    if (at < 0) return 0;
    const value = int64At(this.data, at);
    if (!Number.isSafeInteger(value)) this.failed = true;
    return value;
  }

  raw(length: number): Uint8Array {
    const at = this.need(length);
    return at < 0 ? new Uint8Array(0) : new Uint8Array(this.bytes.subarray(at, at + length));
  }

  byteString(): string {
    const length = this.u32();
    const at = this.need(length);
    return at < 0 ? '' : byteStringAt(this.data, at, at + length);
  }

  /** Whether the bytes at `at` are these code units. */
  matches(at: number, text: string): boolean {
    if (text.length > this.bytes.length - at) return false;
    for (let i = 0; i < text.length; i++) if (this.bytes[at + i] !== text.charCodeAt(i)) return false;
    return true;
  }

  /**
   * Skips a cell of a text or bytes column without decoding it. Returns false, and reads nothing, for any other cell.
   */
  pass(type: ColumnType): boolean {
    const tag = this.bytes[this.at];
    if (!(tag === 6 && type === 'text') && !(tag === 7 && type === 'bytes')) return false;
    this.at += 1;
    const length = this.u32();
    if (tag === 6) this.passText(length);
    else this.need(length);
    return true;
  }

  /** Skips this many bytes. Returns false, and sets `failed`, unless they are valid UTF-8. */
  passText(length: number): boolean {
    const at = this.need(length);
    if (at >= 0 && !this.isText(at, at + length)) this.failed = true;
    return !this.failed;
  }

  private isText(from: number, to: number): boolean {
    let i = from;
    let bits = 0;
    for (; i + 16 <= to; i += 16) {
      bits |=
        this.data.getInt32(i) | this.data.getInt32(i + 4) | this.data.getInt32(i + 8) | this.data.getInt32(i + 12);
    }
    for (; i < to; i++) bits |= (this.bytes[i] as number) << 24;
    return (bits & 0x80808080) === 0 || this.decodeText(this.bytes, from, to) !== undefined;
  }

  /** Well-formed text: its UTF-8 is decoded strictly. */
  text(): string {
    const length = this.u32();
    const at = this.need(length);
    if (at < 0) return '';
    const text = this.decodeText(this.bytes, at, at + length);
    if (text === undefined) this.failed = true;
    return text ?? '';
  }

  /** One value; lists and records only where `depth` still allows them. */
  plain(depth = commandDepthMax): Plain {
    const tag = this.u8();
    if (tag === 8 || tag === 9) return depth > 0 ? this.nested(tag, depth - 1) : this.fail();
    return this.tagged(tag);
  }

  cell(): Cell {
    return this.tagged(this.u8());
  }

  private fail(): null {
    this.failed = true;
    return null;
  }

  private tagged(tag: number): Cell {
    switch (tag) {
      case 0:
        return null;
      case 1:
        return false;
      case 2:
        return true;
      case 3:
        return this.i64();
      case 4: {
        const at = this.need(8);
        const value = at < 0 ? 0n : this.data.getBigInt64(at);
        const safe = value >= BigInt(Number.MIN_SAFE_INTEGER) && value <= BigInt(Number.MAX_SAFE_INTEGER);
        return safe ? this.fail() : value;
      }
      case 5: {
        const at = this.need(8);
        const value = at < 0 ? 0 : this.data.getFloat64(at);
        return Number.isFinite(value) && !Number.isSafeInteger(value) ? value : this.fail();
      }
      case 6:
        return this.text();
      case 7:
        return this.raw(this.u32());
      default:
        return this.fail();
    }
  }

  private nested(tag: number, depth: number): Plain {
    const count = this.u32();
    if (tag === 8) {
      const list: Plain[] = [];
      for (let i = 0; i < count && !this.failed; i++) list.push(this.plain(depth));
      return list;
    }
    const record: Record<string, Plain> = {};
    let previous: string | undefined;
    for (let i = 0; i < count && !this.failed; i++) {
      const key = this.text();
      if (key === '__proto__' || (previous !== undefined && key <= previous)) return this.fail();
      previous = key;
      record[key] = this.plain(depth);
    }
    return record;
  }
}

/** Unpacks one value that fills all of `bytes`. */
export function unpack(bytes: Uint8Array): Result<Plain, string> {
  const reader = new PackedReader(bytes);
  const value = reader.plain();
  return reader.failed || !reader.done ? err('not a packed value') : ok(value);
}

/**
 * A shared buffer for packing values that are to be hashed. Sharing is safe because commands are applied synchronously,
 * and no user relies on its content across a call that may also use it.
 */
export const scratch = new PackedWriter(65_536);
