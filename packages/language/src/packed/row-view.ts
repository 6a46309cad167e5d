import { assert, decodeUtf8 } from '@kimberlite/base';
import { cellEnd, int64At, tags } from './packed.ts';
import { overheads } from '../limits/limits.ts';
import { byteStringAt, eightBytes, type Memory, valueLengthBytes } from './record.ts';
import { keyPart } from './key.ts';
import type { Cell, Column, StoredRow } from '../values/value.ts';
import { columnRules } from '../values/column-rules.ts';

// A row's value is its version as i64, then its packed cells. In a row that expires, the version is negated and
// followed by the expiry time as i64.

/** Reads a row in place. It is valid until its memory changes: for a table's row, until the next write to the table. */
export class RowView implements StoredRow {
  readonly version: number;
  readonly expiresAt: number | undefined;
  readonly memory: Memory;
  readonly keyLength: number;
  /** The value's range in `memory`, and the offset of its first cell. */
  readonly from: number;
  readonly to: number;
  readonly cellsAt: number;
  private readonly stamp: number;
  /** The cell that was located last, from which the search for a later one continues. */
  private place = 0;
  private placeAt: number;

  constructor(memory: Memory, from: number, keyLength: number) {
    const { data } = memory;
    const first = int64At(data, from);
    this.version = Math.abs(first);
    this.expiresAt = first < 0 ? int64At(data, from + 8) : undefined;
    this.memory = memory;
    this.keyLength = keyLength;
    this.from = from;
    this.to = from + data.getInt32(from - valueLengthBytes);
    this.cellsAt = from + (first < 0 ? 16 : 8);
    this.stamp = memory.stamp;
    this.placeAt = this.cellsAt;
  }

  /** The bytes that the row counts against budgets and quotas, by the rules of the protocol version `accounting`. */
  countedBytes(accounting: keyof typeof overheads): number {
    const { rowBytes, entryBytes } = overheads[accounting];
    const expiryBytes = this.expiresAt === undefined ? 0 : this.keyLength + entryBytes;
    return this.keyLength + valueLengthBytes + this.to - this.from + rowBytes + expiryBytes;
  }

  /** @internal */
  get isValid(): boolean {
    return this.memory.stamp === this.stamp;
  }

  get cellCount(): number {
    let count = 0;
    for (let at = this.cellsAt; at < this.to; at = cellEnd(this.memory.data, at)) count++;
    return count;
  }

  /** Decodes every cell. Use `cell` where only some are needed. */
  get cells(): readonly Cell[] {
    const { memory, to } = this;
    const cells: Cell[] = [];
    for (let at = this.locate(0); at >= 0 && at < to; at = cellEnd(memory.data, at)) cells.push(readCell(memory, at));
    return cells;
  }

  /** The offset of a packed cell, or -1 if the row is older than its column. */
  locate(place: number): number {
    assert(this.memory.stamp === this.stamp, 'a row is read only while its memory is unchanged');
    if (place < this.place) {
      this.place = 0;
      this.placeAt = this.cellsAt;
    }
    for (; this.place < place && this.placeAt < this.to; this.place++) {
      this.placeAt = cellEnd(this.memory.data, this.placeAt);
    }
    return this.placeAt < this.to ? this.placeAt : -1;
  }

  /**
   * Decodes one cell, or returns undefined if the row was written before the column was added. With `lengthMin`, text
   * and bytes may be truncated to any length of at least that many units.
   */
  cell(place: number, lengthMin?: number): Cell | undefined {
    const at = this.locate(place);
    return at < 0 ? undefined : readCell(this.memory, at, lengthMin);
  }
}

export type Packed = Pick<Memory, 'bytes' | 'data'>;

export function readCell(packed: Packed, at: number, lengthMin?: number): Cell {
  const { data } = packed;
  if (data.getUint8(at) !== tags.safeInt) return readOtherCell(packed, at, lengthMin);
  const low = data.getInt32(at + 5);
  // Return a 32-bit value directly. `int64At` sums floats, so V8 would box its result and every field that holds it.
  return data.getInt32(at + 1) === low >> 31 ? low : int64At(data, at + 1);
}

/**
 * ASCII text shorter than this is decoded with `String.fromCharCode`. From this many bytes on, `decodeUtf8` is faster.
 */
const shortTextBytes = 32;

function isAscii(bytes: Uint8Array, from: number, to: number): boolean {
  let bits = 0;
  for (let at = from; at < to; at++) bits |= bytes[at] as number;
  return bits < 0x80;
}

function readOtherCell({ bytes, data }: Packed, at: number, lengthMin = Number.POSITIVE_INFINITY): Cell {
  const tag = data.getUint8(at);
  if (tag <= tags.true) return tag === tags.null ? null : tag === tags.true;
  if (tag === tags.largeInt) return data.getBigInt64(at + 1);
  if (tag === tags.float) return data.getFloat64(at + 1);
  const from = at + 5;
  const end = cellEnd(data, at);
  if (tag === tags.bytes) return new Uint8Array(bytes.subarray(from, Math.min(end, from + lengthMin)));
  // Decode only enough bytes for `lengthMin` UTF-16 units, each of which takes at most three. Then extend the range to
  // the end of a character.
  let to = Math.min(end, from + 3 * lengthMin);
  while (to < end && (data.getUint8(to) & 0xc0) === 0x80) to++;
  if (to - from < shortTextBytes && isAscii(bytes, from, to)) return byteStringAt(data, from, to);
  const text = decodeUtf8(bytes, from, to);
  assert(text !== undefined, 'stored text is UTF-8');
  return text;
}

/** The same as `keyPart` of the decoded cell at `at`. */
export function packedKeyPart({ type, nullable }: Column, packed: Packed, at: number): string {
  const { data } = packed;
  const tag = data.getUint8(at);
  let part: string | undefined;
  if ((tag === tags.safeInt || tag === tags.largeInt) && columnRules[type].cell !== 'float') {
    part = eightBytes(data.getInt32(at + 1) ^ 0x80000000, data.getInt32(at + 5));
  } else if ((tag === tags.text && type !== 'decimal') || tag === tags.bytes) {
    const content = byteStringAt(data, at + 5, cellEnd(data, at));
    if (!content.includes('\u0000')) part = `${content}\u0000\u0000`;
  }
  if (part === undefined) return keyPart(type, nullable, readCell(packed, at, Number.POSITIVE_INFINITY));
  return nullable ? `\u0001${part}` : part;
}
