import { isUtf8, ok, type Result } from '@kimberlite/base';
import { frameHeaderBytes } from '../frame.ts';
import { msgpackDepthMax } from '../limits.ts';
import { read, write } from './msgpack-engine.ts';
import { readPlain } from './plain-reader.ts';
import { type WireError, wireError } from '../wire-error.ts';

// Restricts msgpackr to plain data. By itself it accepts record definitions and class extensions from the sender,
// recurses as deep as the input nests, repairs broken UTF-8 and renames keys. Each of these would let a peer choose
// what is built here, or let two replicas read one body differently. The bytes are therefore scanned first, without
// recursion. Only nil, booleans, numbers, text, bytes, arrays and maps with text keys pass.

/** Encodes a value as MessagePack. `undefined` becomes null. */
export function pack(value: unknown): Uint8Array {
  const bytes = write(value, 0);
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Like `pack`, after space for a frame header. */
export function packFrameBody(value: unknown): Uint8Array {
  const bytes = write(value, frameHeaderBytes);
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

export interface Unpacked {
  readonly value: unknown;
  /** An estimate of the heap that the value uses. A body of empty maps takes 64 times its length. */
  readonly heapBytes: number;
  /** The number of values in it, itself and keys included. */
  readonly values: number;
}

/** Decodes plain data of at most `valuesMax` values. Byte strings are copies. Never throws. */
export function unpack(bytes: Uint8Array, valuesMax?: number): Result<unknown, WireError> {
  const unpacked = unpackWith(bytes, true, valuesMax);
  return unpacked.ok ? ok(unpacked.value.value) : unpacked;
}

/** Like `unpack`, but byte strings are views, which keep `bytes` alive. */
export const unpackViews = (bytes: Uint8Array, valuesMax?: number): Result<Unpacked, WireError> =>
  unpackWith(bytes, false, valuesMax);

export interface UnpackedPrefix extends Pick<Unpacked, 'value' | 'values'> {
  readonly lengthBytes: number;
}

/** Like `unpack`, for the value that the bytes start with. */
export function unpackFirst(bytes: Uint8Array, valuesMax: number): Result<UnpackedPrefix, WireError> {
  const found = scan(bytes, valuesMax);
  if (typeof found === 'string') return notPlain(found);
  const { lengthBytes, values } = found;
  const unpacked = readScanned(bytes, found, true);
  return unpacked.ok ? ok({ value: unpacked.value.value, lengthBytes, values }) : unpacked;
}

const notPlain = (problem: string): Result<never, WireError> => wireError('shape', `not plain msgpack: ${problem}`);

function unpackWith(
  bytes: Uint8Array,
  copiesBytes: boolean,
  valuesMax = Number.POSITIVE_INFINITY,
): Result<Unpacked, WireError> {
  const found = scan(bytes, valuesMax);
  if (typeof found === 'string') return notPlain(found);
  return found.lengthBytes < bytes.length ? notPlain('bytes follow the value') : readScanned(bytes, found, copiesBytes);
}

function readScanned(bytes: Uint8Array, found: Scanned, copiesBytes: boolean): Result<Unpacked, WireError> {
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, found.lengthBytes);
  const { marked, heapBytes, values } = found;
  if (marked) return ok({ value: readPlain(plain, copiesBytes), heapBytes, values });
  try {
    return ok({ value: read(plain, copiesBytes), heapBytes, values });
  } catch (thrown) {
    return notPlain(thrown instanceof Error ? thrown.message : 'unreadable');
  }
}

type Item =
  /** A scalar with this many bytes after its token. */
  | { readonly type: 'scalar'; readonly bytes: number }
  /** A string or byte string whose length has this many bytes. */
  | { readonly type: 'text' | 'bytes' | 'array' | 'map'; readonly lengthBytes: number; readonly length: number }
  | { readonly type: 'refused' };

const refused: Item = { type: 'refused' };

function itemOf(token: number): Item {
  if (token < 0x80 || token >= 0xe0) return { type: 'scalar', bytes: 0 };
  if (token < 0x90) return { type: 'map', lengthBytes: 0, length: token & 0x0f };
  if (token < 0xa0) return { type: 'array', lengthBytes: 0, length: token & 0x0f };
  if (token < 0xc0) return { type: 'text', lengthBytes: 0, length: token & 0x1f };
  switch (token) {
    case 0xc0:
    case 0xc2:
    case 0xc3:
      return { type: 'scalar', bytes: 0 };
    case 0xcc:
    case 0xd0:
      return { type: 'scalar', bytes: 1 };
    case 0xcd:
    case 0xd1:
      return { type: 'scalar', bytes: 2 };
    case 0xca:
    case 0xce:
    case 0xd2:
      return { type: 'scalar', bytes: 4 };
    case 0xcb:
    case 0xcf:
    case 0xd3:
      return { type: 'scalar', bytes: 8 };
    case 0xc4:
    case 0xc5:
    case 0xc6:
      return { type: 'bytes', lengthBytes: 1 << (token - 0xc4), length: 0 };
    case 0xd9:
    case 0xda:
    case 0xdb:
      return { type: 'text', lengthBytes: 1 << (token - 0xd9), length: 0 };
    case 0xdc:
    case 0xdd:
      return { type: 'array', lengthBytes: 2 << (token - 0xdc), length: 0 };
    case 0xde:
    case 0xdf:
      return { type: 'map', lengthBytes: 2 << (token - 0xde), length: 0 };
    default:
      // 0xc1 and every extension: records, classes, dates, sets, references, bundled strings.
      return refused;
  }
}

const items: readonly Item[] = /* @__PURE__ */ Array.from({ length: 256 }, (_, token) => itemOf(token));

/** Heap bytes that a value takes beyond its encoded size. A map, list or byte string takes more. */
const valueHeapBytes = 16;
const objectHeapBytes = 64;

interface Scanned {
  /** Whether one of its texts begins with U+FEFF. */
  readonly marked: boolean;
  readonly lengthBytes: number;
  readonly values: number;
  readonly heapBytes: number;
}

/**
 * Checks that the bytes start with a plain MessagePack value, and measures it. Returns a message if they do not. Do not
 * reword those messages: protocol version 1 can store them in replies, which replicas hash.
 */
function scan(bytes: Uint8Array, valuesMax: number): string | Scanned {
  let marked = false;
  let values = 1;
  let objects = 0;
  const left: number[] = [1];
  const isMap: boolean[] = [false];
  let depth = 0;
  let at = 0;
  // Each iteration consumes at least one byte or leaves one container, so the loop ends.
  for (;;) {
    while (left[depth] === 0) {
      if (depth === 0) {
        const heapBytes = at + values * valueHeapBytes + objects * objectHeapBytes;
        return { marked, lengthBytes: at, values, heapBytes };
      }
      depth--;
    }
    const remaining = left[depth] as number;
    const wantsKey = isMap[depth] === true && remaining % 2 === 0;
    left[depth] = remaining - 1;
    if (at >= bytes.length) return 'it ends early';
    const item = items[bytes[at] as number] as Item;
    at++;
    if (item.type === 'refused') return 'it has an extension';
    if (wantsKey && item.type !== 'text') return 'a map has a key that is not text';
    if (item.type === 'scalar') {
      at += item.bytes;
      if (at > bytes.length) return 'it ends early';
      continue;
    }
    if (at + item.lengthBytes > bytes.length) return 'it ends early';
    let length = item.length;
    for (let i = 0; i < item.lengthBytes; i++) length = length * 256 + (bytes[at + i] as number);
    at += item.lengthBytes;
    if (item.type !== 'text') objects++;
    if (item.type === 'array' || item.type === 'map') {
      const count = item.type === 'map' ? 2 * length : length;
      if (count > bytes.length - at) return 'it ends early';
      values += count;
      if (values > valuesMax) return `it has more than ${valuesMax} values`;
      depth++;
      if (depth > msgpackDepthMax) return `it nests deeper than ${msgpackDepthMax}`;
      left[depth] = count;
      isMap[depth] = item.type === 'map';
      continue;
    }
    const end = at + length;
    if (end > bytes.length) return 'it ends early';
    if (item.type === 'text') {
      if (!isUtf8(bytes, at, end)) return 'text is not well-formed UTF-8';
      if (wantsKey && isProto(bytes, at, length)) return 'a map has the key __proto__';
      marked ||= hasByteOrderMark(bytes, at, length);
    }
    at = end;
  }
}

/** msgpackr reads long texts with a TextDecoder, which drops a leading U+FEFF. Such bodies go to `readPlain`. */
const hasByteOrderMark = (bytes: Uint8Array, at: number, length: number): boolean =>
  length >= 3 && bytes[at] === 0xef && bytes[at + 1] === 0xbb && bytes[at + 2] === 0xbf;

const proto = [0x5f, 0x5f, 0x70, 0x72, 0x6f, 0x74, 0x6f, 0x5f, 0x5f];

const isProto = (bytes: Uint8Array, at: number, length: number): boolean =>
  length === proto.length && proto.every((byte, i) => bytes[at + i] === byte);
