import { isUtf8, nestingMax } from '@kimberlite/base';
import { int64At, tags } from '../packed/packed.ts';
import type { Packed } from '../packed/row-view.ts';

// Checks the untrusted values of a call without decoding them. Each value has one encoding and any other is refused, so
// the kernel can store and hash the bytes as they are.

/** Returned in place of an offset. */
export const malformed = -1;

/** The offset after the UTF-8 text or bytes whose length is at `at`. */
function stringEnd({ bytes, data }: Packed, at: number, isText: boolean): number {
  if (at + 4 > bytes.length) return malformed;
  const end = at + 4 + data.getUint32(at);
  return end <= bytes.length && (!isText || isUtf8(bytes, at + 4, end)) ? end : malformed;
}

function isNumber(data: DataView, tag: number, at: number): boolean {
  if (tag !== tags.float) return Number.isSafeInteger(int64At(data, at)) === (tag !== tags.largeInt);
  const value = data.getFloat64(at);
  return Number.isFinite(value) && !Number.isSafeInteger(value);
}

/** The offset after the value at `at`, or `malformed`. Within a list or record, only JSON is valid. */
export function checkedEnd(packed: Packed, at: number, depth = 0): number {
  const { bytes, data } = packed;
  if (at >= bytes.length) return malformed;
  const tag = bytes[at] as number;
  if (tag <= tags.true) return at + 1;
  if (tag === tags.text) return stringEnd(packed, at + 1, true);
  if (tag === tags.list || tag === tags.record) return depth < nestingMax ? jsonEnd(packed, at, depth + 1) : malformed;
  if (tag > tags.smallBigint || (depth > 0 && tag !== tags.safeInt && tag !== tags.float)) return malformed;
  if (tag === tags.bytes) return stringEnd(packed, at + 1, false);
  return at + 9 <= bytes.length && isNumber(data, tag, at + 1) ? at + 9 : malformed;
}

/** Checks a value that must have the form of a stored cell, and returns where it ends. */
export const storedCellEnd = (packed: Packed, at: number): number =>
  (packed.bytes[at] as number) <= tags.bytes ? checkedEnd(packed, at) : malformed;

function jsonEnd(packed: Packed, from: number, depth: number): number {
  const { bytes, data } = packed;
  if (from + 5 > bytes.length) return malformed;
  const isRecord = bytes[from] === tags.record;
  let at = from + 5;
  let previous = -1;
  for (let left = data.getUint32(from + 1); left > 0 && at !== malformed; left--) {
    if (isRecord) {
      const name = at;
      at = stringEnd(packed, name, true);
      if (at === malformed || isProto(bytes, name + 4, at)) return malformed;
      if (previous >= 0 && !precedes(packed, previous, name)) return malformed;
      previous = name;
    }
    at = checkedEnd(packed, at, depth);
  }
  return at;
}

const proto = '__proto__';

function isProto(bytes: Uint8Array, from: number, to: number): boolean {
  if (to - from !== proto.length) return false;
  for (let i = 0; i < proto.length; i++) if (bytes[from + i] !== proto.charCodeAt(i)) return false;
  return true;
}

/**
 * Adjusts a UTF-8 byte so that bytes compare in UTF-16 order. UTF-16 sorts U+E000 to U+FFFF (lead bytes 0xEE and 0xEF)
 * after the characters that take four bytes in UTF-8.
 */
const rank = (byte: number): number => (byte === 0xee || byte === 0xef ? byte + 0x10 : byte);

/** Whether the first name sorts before the second by UTF-16 units. */
function precedes({ bytes, data }: Packed, first: number, second: number): boolean {
  const firstLength = data.getInt32(first);
  const secondLength = data.getInt32(second);
  for (let i = 4; i < 4 + Math.min(firstLength, secondLength); i++) {
    const order = rank(bytes[first + i] as number) - rank(bytes[second + i] as number);
    if (order !== 0) return order < 0;
  }
  return firstLength < secondLength;
}
