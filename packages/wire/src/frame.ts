import {
  assert,
  type Crc32,
  describeVersions,
  frameBytesMax,
  ok,
  type Result,
  speaks,
  type VersionRange,
} from '@kimberlite/base';
import { type WireError, wireError } from './wire-error.ts';

/**
 * Every message on every socket is sent in a frame: a fixed header, then a body.
 * Header, little-endian, 16 bytes: magic u32 · crc32 u32 over all that follows · protocol version u16 · kind u8 ·
 * reserved u8 (0) · body length u32. A bit flip anywhere fails the magic or checksum comparison.
 * The header is the same in every protocol version. So are version 0 frames, which carry handshake messages and their
 * errors. A later release may add handshake fields, which earlier ones ignore, but never removes any.
 */
export const frameHeaderBytes = 16;
const magic = 0x574c_424b; // "KBLW"
const checkedFrom = 8;

/** The version of frames that can be read before a version is negotiated. */
export const handshakeVersion = 0;

export interface Opened {
  /** `handshakeVersion`, or a version that this side supports. */
  readonly version: number;
  /** A view of the frame: copy what is kept. */
  readonly body: Uint8Array;
}

export type FrameKind = 'peer' | 'client' | 'server' | 'peer-hello' | 'peer-profile' | 'peer-presence';
const kindCodes: { readonly [Kind in FrameKind]: number } = {
  peer: 1,
  client: 2,
  server: 3,
  'peer-hello': 4,
  'peer-profile': 5,
  'peer-presence': 6,
};

/** Whether a frame on a peer connection claims to be a profile instead of a protocol message. */
export const isProfileFrame = (frame: Uint8Array): boolean => frame[10] === kindCodes['peer-profile'];

/** Whether a frame on a peer connection claims to relay presence. */
export const isPresenceFrame = (frame: Uint8Array): boolean => frame[10] === kindCodes['peer-presence'];

// These helpers avoid a DataView, which would cost more to create than the header costs to read or write.

function putU32(bytes: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = value >>> (8 * i);
}

function u32At(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = 0; i < 4; i++) value |= (bytes[at + i] as number) << (8 * i);
  return value >>> 0;
}

/** Writes the header in front of a body that is in place already, at `frameHeaderBytes`. */
export function sealFrame(kind: FrameKind, version: number, frame: Uint8Array, crc32: Crc32): Uint8Array {
  assert(frame.length >= frameHeaderBytes, 'a frame has a header');
  assert(frame.length <= frameBytesMax, () => `a frame of ${frame.length} bytes exceeds the limit of ${frameBytesMax}`);
  putU32(frame, 0, magic);
  putU32(frame, 8, version | (kindCodes[kind] << 16));
  putU32(frame, 12, frame.length - frameHeaderBytes);
  putU32(frame, 4, crc32(frame.subarray(checkedFrom)));
  return frame;
}

export interface OpenOptions {
  readonly kind: FrameKind;
  readonly crc32: Crc32;
  readonly versions: VersionRange;
}

/** Checks a frame's header and checksum, and returns its version and body. Never throws. */
export function openFrame(frame: Uint8Array, { kind, crc32, versions }: OpenOptions): Result<Opened, WireError> {
  // Check the size first, which bounds the cost of everything below.
  if (frame.length > frameBytesMax) {
    return wireError('too-large', `the frame has ${frame.length} bytes; at most ${frameBytesMax} are allowed`);
  }
  if (frame.length < frameHeaderBytes) {
    return wireError('truncated', `the frame has ${frame.length} bytes; its header needs ${frameHeaderBytes}`);
  }
  if (u32At(frame, 0) !== magic) return wireError('magic', 'this is not a Kimberlite frame');
  const version = u32At(frame, 8) & 0xffff;
  if (version !== handshakeVersion && !speaks(versions, version)) {
    const own = describeVersions(versions);
    return wireError('version', `the frame uses protocol version ${version}; the receiver supports ${own}`);
  }
  const lengthBytes = u32At(frame, 12);
  const foundBytes = frame.length - frameHeaderBytes;
  if (foundBytes < lengthBytes) {
    return wireError('truncated', `the frame body has ${foundBytes} bytes; its header declares ${lengthBytes}`);
  }
  if (foundBytes > lengthBytes) {
    return wireError('length', `the frame body has ${foundBytes} bytes; its header declares ${lengthBytes}`);
  }
  if (u32At(frame, 4) !== crc32(frame.subarray(checkedFrom))) {
    return wireError('checksum', 'the frame is damaged (checksum mismatch)');
  }
  const found = frame[10];
  if (found !== kindCodes[kind])
    return wireError('kind', `the frame has kind ${found}; expected ${kindCodes[kind]} (${kind})`);
  if (frame[11] !== 0) return wireError('shape', 'the reserved byte of the frame is not 0');
  // Return a plain view, because the platform may pass a subclass whose `slice` does not copy.
  return ok({ version, body: new Uint8Array(frame.buffer, frame.byteOffset + frameHeaderBytes, lengthBytes) });
}
