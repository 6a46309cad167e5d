import { assert } from '@kimberlite/base';

// State keeps its own copy of every bytes value: what a command carries may be a view of the frame it came in. A
// buffer of its own is by far the dearest part of a small value (an engine makes an object for it, which takes 120 bytes
// even where the bytes lie in its heap), so those are cut from slabs. A slab lives while one value cut from it does: in the
// worst case, where all the others went away, a value keeps a slab from being freed.

/** What values are cut from until it is full. */
interface Slab {
  readonly valueBytesMax: number;
  /** Few enough to waste little, enough for some sixteen values of the usual size. */
  readonly sizeBytes: number;
  bytes: Uint8Array;
  taken: number;
}

const slabOf = (valueBytesMax: number, sizeBytes: number): Slab => {
  assert(valueBytesMax * 8 <= sizeBytes, 'the tail of a slab that is left unused is a small part of it');
  return { valueBytesMax, sizeBytes, bytes: new Uint8Array(sizeBytes), taken: 0 };
};

/** Small values, such as ids, have small slabs: one of them alone keeps less. Those too large for any are worth a buffer. */
const small = slabOf(64, 1_024);
const large = slabOf(1_024, 8_192);

/** A copy that shares no byte with `value`. Never change what it is a view of: its neighbours are other rows. */
export function copyBytes(value: Uint8Array): Uint8Array {
  const { length } = value;
  const slab = length <= small.valueBytesMax ? small : large;
  if (length > slab.valueBytesMax) return new Uint8Array(value);
  if (slab.taken + length > slab.sizeBytes) {
    slab.bytes = new Uint8Array(slab.sizeBytes);
    slab.taken = 0;
  }
  slab.bytes.set(value, slab.taken);
  const own = new Uint8Array(slab.bytes.buffer, slab.taken, length);
  slab.taken += length;
  assert(slab.taken <= slab.sizeBytes, 'a slab is not filled beyond its end');
  return own;
}
