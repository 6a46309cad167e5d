import { isAbsentAt, isHashedAt, valueAt, valueEnd } from '@kimberlite/language/packed';

// Derived records, such as index entries, are not covered by the state hash, and are loaded rather than rebuilt at
// startup. Each therefore ends with a checksum, so that a checkpoint can refuse a record that was corrupted in memory.

export const checksumBytes = 2;

/**
 * A 16-bit checksum. It detects any single flipped bit, because each bit of the input changes exactly one bit of the
 * result.
 */
function checksumOf(data: DataView, from: number, to: number): number {
  let sum = 0x6b65726e;
  let at = from;
  for (; at + 4 <= to; at += 4) sum = ((sum << 5) | (sum >>> 27)) ^ data.getInt32(at, true);
  for (; at < to; at++) sum = ((sum << 5) | (sum >>> 27)) ^ data.getUint8(at);
  return (sum ^ (sum >>> 16)) & 0xffff;
}

/** Completes the record that starts at offset 0, and whose checksum belongs at `at`. */
export const writeChecksum = (data: DataView, at: number): void => data.setUint16(at, checksumOf(data, 0, at));

export function matchesChecksum(data: DataView, at: number): boolean {
  const from = valueAt(data, at);
  if (isHashedAt(data, at) || isAbsentAt(data, at) || from > data.byteLength) return false;
  const to = valueEnd(data, at) - checksumBytes;
  return from <= to && to + checksumBytes <= data.byteLength && data.getUint16(to) === checksumOf(data, at, to);
}
