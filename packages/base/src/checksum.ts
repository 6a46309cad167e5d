import { toHex } from './bytes.ts';
import type { Checksum } from './ids.ts';
import { sha256 } from './sha256.ts';

/**
 * SHA-256 truncated to 128 bits, used as an identity as well as an error check. The node injects the platform's
 * implementation into the pure packages.
 */
export type Hasher = (bytes: Uint8Array) => Checksum;

export const sha256Hasher: Hasher = (bytes) => toHex(sha256(bytes).subarray(0, 16)) as Checksum;

/**
 * The CRC of each byte value. The entries are signed, like the result of `^`, so that V8 keeps the loop in `foldCrc` in
 * 32-bit integers.
 */
const crcTable: Int32Array = new Int32Array(256);
for (let n = 0; n < 256; n++) {
  let c = n;
  for (let k = 0; k < 8; k++) c = c & 1 ? (c >>> 1) ^ 0xedb88320 : c >>> 1;
  crcTable[n] = c;
}

/** CRC-32 (IEEE 802.3, as in zlib). It detects damage in frames, and must never serve as an identity. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;

/**
 * Adds `bytes` to the running CRC `before`. Keep this loop in a function of its own. If the first calls are long, V8
 * optimizes in the middle of the loop, without type feedback for any code after it. It would then deoptimize at that
 * code on every call.
 */
function foldCrc(bytes: Uint8Array, before: number): number {
  let c = before;
  for (let i = 0; i < bytes.length; i++) c = (c >>> 8) ^ (crcTable[(c ^ (bytes[i] as number)) & 0xff] as number);
  return c;
}

export const crc32: Crc32 = (bytes, seed = 0) => ~foldCrc(bytes, ~seed) >>> 0;
