import { toHex } from './bytes.ts';
import type { Checksum } from './ids.ts';
import { sha256 } from './sha256.ts';

/**
 * SHA-256 truncated to 128 bits, used as an identity as well as an error check. The node injects the platform's
 * implementation into the pure packages.
 */
export type Hasher = (bytes: Uint8Array) => Checksum;

export const sha256Hasher: Hasher = (bytes) => toHex(sha256(bytes).subarray(0, 16)) as Checksum;

/** Signed, as what `^` gives: no step of the loop leaves 32-bit integers. */
const crcTable: Int32Array = new Int32Array(256);
for (let n = 0; n < 256; n++) {
  let c = n;
  for (let k = 0; k < 8; k++) c = c & 1 ? (c >>> 1) ^ 0xedb88320 : c >>> 1;
  crcTable[n] = c;
}

/** CRC-32 (IEEE 802.3, as zlib has it): finds damage in frames. Never an identity. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;

/**
 * Only the loop. V8 compiles a function whose first calls are long in the middle of the loop, when it has not seen yet
 * what follows, and then leaves that code at this very place in every call and never compiles the whole.
 */
function foldCrc(bytes: Uint8Array, before: number): number {
  let c = before;
  for (let i = 0; i < bytes.length; i++) c = (c >>> 8) ^ (crcTable[(c ^ (bytes[i] as number)) & 0xff] as number);
  return c;
}

export const crc32: Crc32 = (bytes, seed = 0) => ~foldCrc(bytes, ~seed) >>> 0;
