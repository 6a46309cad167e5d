// A record is the unit that pages and undo logs store:
//   u16 key length and flags · key · u32 value length · value · 16-byte hash, if flagged
// Keys are byte strings (see key.ts). The bytes from the key to the end of the value are what a row's hash covers,
// and what a checkpoint holds of it.

/** The record marks a key that has no value. Only overlays, gaps and undo logs hold such records. */
const absentFlag = 0x8000;
/** A hash follows the value. */
export const hashedFlag = 0x4000;
const keyLengthMask = 0x3fff;

/** Bytes before the key, and between the key and the value. */
export const keyOffset = 2;
export const valueLengthBytes = 4;
export const hashBytes = 16;

export const keyLengthAt = (data: DataView, at: number): number => data.getUint16(at) & keyLengthMask;
export const isAbsentAt = (data: DataView, at: number): boolean => (data.getUint16(at) & absentFlag) !== 0;
export const isHashedAt = (data: DataView, at: number): boolean => (data.getUint16(at) & hashedFlag) !== 0;
export const valueAt = (data: DataView, at: number): number =>
  at + keyOffset + keyLengthAt(data, at) + valueLengthBytes;

export function valueEnd(data: DataView, at: number): number {
  const from = valueAt(data, at);
  return from + data.getInt32(from - valueLengthBytes);
}

export const recordBytes = (data: DataView, at: number): number =>
  valueEnd(data, at) - at + (isHashedAt(data, at) ? hashBytes : 0);

/** The most bytes that are passed to one call of `String.fromCharCode`, because its arguments must fit on the stack. */
const textChunkBytes = 4_096;

/**
 * Reused argument lists for `String.fromCharCode`, indexed by length. Building a short string in one call makes it
 * flat, and a flat string compares much faster than a concatenated one.
 */
const unitLists = Array.from({ length: 129 }, (_, length) => Array.from({ length }, () => 0));

/** The bytes as a string of one code unit each. */
export function byteStringAt(data: DataView, from: number, to: number): string {
  if (to - from === 8) return eightBytes(data.getInt32(from), data.getInt32(from + 4));
  if (to - from === 16 || to - from === 24 || to - from === 32) return wordsAt(data, from, to - from);
  const units = unitLists[to - from];
  if (units !== undefined) {
    for (let i = 0; i < units.length; i++) units[i] = data.getUint8(from + i);
    return Reflect.apply(String.fromCharCode, null, units);
  }
  let text = '';
  for (let at = from; at < to; at += textChunkBytes) {
    const part = new Uint8Array(data.buffer, data.byteOffset + at, Math.min(textChunkBytes, to - at));
    text += Reflect.apply(String.fromCharCode, null, part);
  }
  return text;
}

/**
 * Like `byteStringAt` for 16, 24 or 32 bytes, the lengths of keys and index entries of two to four numbers. Calling
 * `String.fromCharCode` with fixed arguments is much faster than with a list.
 */
// biome-ignore format: one line for each word
function wordsAt(data: DataView, at: number, length: number): string {
  const a = data.getInt32(at);
  const b = data.getInt32(at + 4);
  const c = data.getInt32(at + 8);
  const d = data.getInt32(at + 12);
  if (length === 16) return String.fromCharCode(
    a >>> 24, (a >>> 16) & 255, (a >>> 8) & 255, a & 255,
    b >>> 24, (b >>> 16) & 255, (b >>> 8) & 255, b & 255,
    c >>> 24, (c >>> 16) & 255, (c >>> 8) & 255, c & 255,
    d >>> 24, (d >>> 16) & 255, (d >>> 8) & 255, d & 255,
  );
  const e = data.getInt32(at + 16);
  const f = data.getInt32(at + 20);
  if (length === 24) return String.fromCharCode(
    a >>> 24, (a >>> 16) & 255, (a >>> 8) & 255, a & 255,
    b >>> 24, (b >>> 16) & 255, (b >>> 8) & 255, b & 255,
    c >>> 24, (c >>> 16) & 255, (c >>> 8) & 255, c & 255,
    d >>> 24, (d >>> 16) & 255, (d >>> 8) & 255, d & 255,
    e >>> 24, (e >>> 16) & 255, (e >>> 8) & 255, e & 255,
    f >>> 24, (f >>> 16) & 255, (f >>> 8) & 255, f & 255,
  );
  const g = data.getInt32(at + 24);
  const h = data.getInt32(at + 28);
  return String.fromCharCode(
    a >>> 24, (a >>> 16) & 255, (a >>> 8) & 255, a & 255,
    b >>> 24, (b >>> 16) & 255, (b >>> 8) & 255, b & 255,
    c >>> 24, (c >>> 16) & 255, (c >>> 8) & 255, c & 255,
    d >>> 24, (d >>> 16) & 255, (d >>> 8) & 255, d & 255,
    e >>> 24, (e >>> 16) & 255, (e >>> 8) & 255, e & 255,
    f >>> 24, (f >>> 16) & 255, (f >>> 8) & 255, f & 255,
    g >>> 24, (g >>> 16) & 255, (g >>> 8) & 255, g & 255,
    h >>> 24, (h >>> 16) & 255, (h >>> 8) & 255, h & 255,
  );
}

/** Two 32-bit words as a big-endian byte string. */
export function eightBytes(high: number, low: number): string {
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  );
}

export const keyAt = (data: DataView, at: number): string =>
  byteStringAt(data, at + keyOffset, at + keyOffset + keyLengthAt(data, at));

/** Writes a byte string, and returns the offset after it. */
export function writeByteString(data: DataView, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) data.setUint8(at + i, text.charCodeAt(i));
  return at + text.length;
}

/** Writes the record that marks a key as absent. */
export function writeAbsent(data: DataView, at: number, key: string): void {
  data.setUint16(at, key.length | absentFlag);
  data.setUint32(writeByteString(data, at + keyOffset, key), 0);
}

/** Writes a record that marks a key as absent, copying the key from the record at `from`. */
export function copyAsAbsent(data: DataView, at: number, source: DataView, from: number): void {
  const length = keyLengthAt(source, from);
  data.setUint16(at, length | absentFlag);
  copyRange(data, at + keyOffset, source, from + keyOffset, length);
  data.setUint32(at + keyOffset + length, 0);
}

/** Negative if the record's key is less than `key`. Their first `equal` bytes are known to match. */
export function compareKey(data: DataView, at: number, key: string, equal: number): number {
  const length = keyLengthAt(data, at);
  const shared = Math.min(length, key.length);
  for (let i = equal; i < shared; i++) {
    const difference = data.getUint8(at + keyOffset + i) - key.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return length - key.length;
}

/** Negative if the first record's key is less than the second's. */
export function compareRecords(data: DataView, at: number, other: DataView, otherAt: number): number {
  const length = keyLengthAt(data, at);
  const otherLength = keyLengthAt(other, otherAt);
  const end = keyOffset + Math.min(length, otherLength);
  for (let i = keyOffset; i < end; i++) {
    const difference = data.getUint8(at + i) - other.getUint8(otherAt + i);
    if (difference !== 0) return difference;
  }
  return length - otherLength;
}

/**
 * Bytes to leave unused at the end of a view that hot code writes to. Node 24's first optimizing compiler checks each
 * write as if it had eight bytes. Once that check has failed, the line calls V8's general routine for good, which is
 * several times slower.
 */
export const writeSlackBytes = 8;

/** Up to this many bytes, a loop is faster than creating the two views that a native copy needs. */
const loopBytesMax = 320;

function copyWords(target: DataView, at: number, source: DataView, from: number): void {
  target.setInt32(at, source.getInt32(from, true), true);
  target.setInt32(at + 4, source.getInt32(from + 4, true), true);
}

/** Copies between ranges that do not overlap. */
export function copyRange(target: DataView, at: number, source: DataView, from: number, length: number): void {
  if (length > loopBytesMax) {
    const range = new Uint8Array(source.buffer, source.byteOffset + from, length);
    new Uint8Array(target.buffer, target.byteOffset + at, length).set(range);
    return;
  }
  if (length < 8) {
    for (let i = 0; i < length; i++) target.setUint8(at + i, source.getUint8(from + i));
    return;
  }
  // Copy eight bytes at a time as floats, from both ends towards the middle, where the last steps may overlap. A NaN
  // may not keep its exact bits, so it is copied as two integers instead.
  for (let front = 0, back = length - 8; front < back + 8; front += 8, back -= 8) {
    const first = source.getFloat64(from + front, true);
    const last = source.getFloat64(from + back, true);
    if (Number.isNaN(first)) copyWords(target, at + front, source, from + front);
    else target.setFloat64(at + front, first, true);
    if (Number.isNaN(last)) copyWords(target, at + back, source, from + back);
    else target.setFloat64(at + back, last, true);
  }
}

/** Whether eight bytes are equal. Floats decide that in one step, except for NaN and the two zeros. */
function hasEqualEight(x: DataView, xAt: number, y: DataView, yAt: number): boolean {
  const float = x.getFloat64(xAt, true);
  if (float === y.getFloat64(yAt, true) && float !== 0) return true;
  return x.getInt32(xAt, true) === y.getInt32(yAt, true) && x.getInt32(xAt + 4, true) === y.getInt32(yAt + 4, true);
}

/** The number of equal bytes from two offsets on, rounded down to a multiple of four. */
export function equalBytesAfter(x: DataView, xAt: number, y: DataView, yAt: number, bytesMax: number): number {
  let n = 0;
  while (n + 8 <= bytesMax && hasEqualEight(x, xAt + n, y, yAt + n)) n += 8;
  return n + 4 <= bytesMax && x.getInt32(xAt + n, true) === y.getInt32(yAt + n, true) ? n + 4 : n;
}

/** Whether two ranges of this length have the same bytes. */
export function isSameRange(x: DataView, xAt: number, y: DataView, yAt: number, length: number): boolean {
  let n = 0;
  while (n + 4 <= length && x.getInt32(xAt + n, true) === y.getInt32(yAt + n, true)) n += 4;
  while (n < length && x.getUint8(xAt + n) === y.getUint8(yAt + n)) n += 1;
  return n === length;
}

/** Like `equalBytesAfter`, for the bytes that end at two offsets. */
export function equalBytesBefore(x: DataView, xTo: number, y: DataView, yTo: number, bytesMax: number): number {
  let n = 8;
  while (n <= bytesMax && hasEqualEight(x, xTo - n, y, yTo - n)) n += 8;
  n -= 4;
  return n <= bytesMax && x.getInt32(xTo - n, true) === y.getInt32(yTo - n, true) ? n : n - 4;
}

/** Memory that holds records. `stamp` changes whenever a record in it may have moved or changed. */
export interface Memory {
  readonly bytes: Uint8Array;
  readonly data: DataView;
  readonly stamp: number;
}

/** A position among records in key order. It is valid until their map next changes or its cache is trimmed. */
export interface RecordCursor {
  /** Null past the end. */
  readonly memory: Memory | null;
  readonly at: number;
  next(): void;
}

/** Records in key order. */
export interface RecordSource {
  /** The memory that holds the key's record, at `foundAt`; null if there is none. */
  find(key: string): Memory | null;
  readonly foundAt: number;
  /**
   * Ascends from the first key at or above `bound`, or descends from the last key below it. Undefined: no bound. The
   * cursor may end once it has passed `until`.
   */
  seek(bound: string | undefined, up: boolean, until?: string): RecordCursor;
}
