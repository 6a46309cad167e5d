import { decodeUtf8, isWellFormed } from '@kimberlite/base';
import type { Cell } from '@kimberlite/language';
import type { ByteReader } from './byte-reader.ts';
import type { SlabWriter } from '../slabs/slab-writer.ts';

// Single values in the kernel's packed form (language/src/packed/packed.ts). Each value has one encoding, and the
// readers refuse any other, so the kernel can store and hash the bytes as they are.

const nullTag = 0;
const falseTag = 1;
const trueTag = 2;
const safeIntTag = 3;
const bigintTag = 4;
const floatTag = 5;
const textTag = 6;
const bytesTag = 7;

const isSafe = (value: bigint): boolean => value >= Number.MIN_SAFE_INTEGER && value <= Number.MAX_SAFE_INTEGER;

/**
 * An upper bound on the packed size, or infinity if the value is invalid or the packed form would change it. That form
 * reorders the members of an object, and turns a small bigint into a number, which a float column would accept.
 */
export function cellBytesMax(value: unknown): number {
  if (typeof value === 'number') return Number.isFinite(value) ? 9 : Number.POSITIVE_INFINITY;
  if (typeof value === 'string') return isWellFormed(value) ? 5 + 3 * value.length : Number.POSITIVE_INFINITY;
  if (value instanceof Uint8Array) return 5 + value.length;
  if (value === null || typeof value === 'boolean') return 1;
  const isLargeInt = typeof value === 'bigint' && !isSafe(value) && BigInt.asIntN(64, value) === value;
  return isLargeInt ? 9 : Number.POSITIVE_INFINITY;
}

/** The value must have a finite `cellBytesMax`. */
export function writeCell(writer: SlabWriter, value: Cell): void {
  if (typeof value === 'number') {
    const isInteger = Number.isSafeInteger(value);
    writer.u8(isInteger ? safeIntTag : floatTag);
    if (isInteger) writer.i64(value);
    else writer.f64(value);
  } else if (typeof value === 'string') {
    writer.u8(textTag);
    writer.text(value);
  } else if (value === null) writer.u8(nullTag);
  else if (typeof value === 'boolean') writer.u8(value ? trueTag : falseTag);
  else if (typeof value === 'bigint') {
    writer.u8(bigintTag);
    writer.bigint(value);
  } else {
    writer.u8(bytesTag);
    writer.u32(value.length);
    writer.raw(value);
  }
}

/** Reads one cell. Byte strings are copied out of the buffer. */
export function readCell(reader: ByteReader): Cell {
  switch (reader.u8()) {
    case nullTag:
      return null;
    case falseTag:
      return false;
    case trueTag:
      return true;
    case safeIntTag:
      return reader.i64();
    case bigintTag: {
      const value = reader.bigint();
      return isSafe(value) ? reader.fail() : value;
    }
    case floatTag: {
      const value = reader.f64();
      return Number.isFinite(value) && !Number.isSafeInteger(value) ? value : reader.fail();
    }
    case textTag:
      return decodeUtf8(reader.bytes, reader.take(reader.u32()), reader.at) ?? reader.fail();
    case bytesTag:
      return new Uint8Array(reader.bytes.subarray(reader.take(reader.u32()), reader.at));
    default:
      return reader.fail();
  }
}

/** Reads a count byte, then each name as a length byte and ASCII. The caller validates the names. */
export function readNames(reader: ByteReader): readonly string[] {
  const names: string[] = [];
  for (let left = reader.u8(); left > 0 && !reader.failed; left--) {
    names.push(decodeUtf8(reader.bytes, reader.take(reader.u8()), reader.at) ?? '');
  }
  return names;
}
