/**
 * The size of the shared buffers from which small arrays are cut. It is large enough that allocation is rare, and small
 * enough that one live slice does not retain much memory.
 */
const slabBytes = 262_144;
/** Longer arrays are allocated separately. */
const cutBytesMax = 32_768;

let slab = new Uint8Array(slabBytes);
let used = 0;

/**
 * Returns a zeroed slice of a shared slab. Allocating a separate buffer would cost more than all the work done on its
 * bytes. No slice is ever reused.
 */
export function zeroedBytes(length: number): Uint8Array {
  if (length > cutBytesMax) return new Uint8Array(length);
  if (used + length > slabBytes) {
    slab = new Uint8Array(slabBytes);
    used = 0;
  }
  const bytes = slab.subarray(used, used + length);
  used += Math.ceil(length / 8) * 8;
  return bytes;
}

export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = zeroedBytes(bytes.length);
  copy.set(bytes);
  return copy;
}
