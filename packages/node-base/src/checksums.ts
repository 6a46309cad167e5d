import * as crypto from 'node:crypto';
import * as zlib from 'node:zlib';
import { type Crc32, type Checksum, type DecodeText, decodeUtf8, type Hasher } from '@kimberlite/base';
import { longText, objectLiterals } from '@kimberlite/base/internal';
import { compileLiteral } from './compile-literal.ts';

// Native checksums and text decoding. They give the same results as the portable ones in base (a test compares them),
// and are many times faster.

const digits = 32;

/** 128 bits of SHA-256 as hex. */
export const nodeHasher: Hasher = (bytes) => crypto.hash('sha256', bytes, 'hex').slice(0, digits) as Checksum;

/** CRC-32. Empty input bypasses zlib, which would drop the seed. */
export const nodeCrc32: Crc32 = (bytes, seed = 0) => (bytes.length === 0 ? seed : zlib.crc32(bytes, seed));

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
/** Below this many bytes, a native call costs more than the decoding. */
const decodedAtOnceMin = 32;

/**
 * The internal method behind `Buffer.toString`. It decodes a range of any byte array directly, which avoids creating a
 * view that would cost more than the decoding.
 */
const utf8Slice: ((this: Uint8Array, start: number, end: number) => string) | undefined = Buffer.prototype.utf8Slice;

/** Decodes a range of UTF-8 bytes. Returns undefined if they are invalid. */
export const nodeDecodeText: DecodeText = (bytes, start, end) => {
  if (end - start < decodedAtOnceMin) return decodeUtf8(bytes, start, end);
  const lenient = end <= bytes.length ? utf8Slice?.call(bytes, start, end) : undefined;
  // Accept the fast decoder's result if it has no U+FFFD. Otherwise decode again strictly, because that character may
  // stand for invalid bytes or be part of valid text.
  if (lenient?.includes('\uFFFD') === false) return lenient;
  try {
    return utf8.decode(bytes.subarray(start, end));
  } catch {
    return undefined;
  }
};

/** Makes this process read the long texts of rows with `nodeDecodeText`, and build their objects with literals. */
export function decodeNatively(): void {
  objectLiterals.compile = compileLiteral;
  longText.decode = nodeDecodeText;
  longText.bytesMin = decodedAtOnceMin;
}
