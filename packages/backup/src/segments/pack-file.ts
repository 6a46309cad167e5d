import { closeSync, fsync, readSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { FixedWriter, type Segment } from '@kimberlite/base';
import type { FileCipher } from './file-cipher.ts';

// A backup's pack is a sequence of records: name 16 · length u32, little-endian ·
//   segment. Unlike a node's, it has no index, because
// a store can only be read from start to end.

export const recordHeadBytes = 20;
/** A pack is closed once it reaches this size. That keeps the catalog of a terabyte to a few megabytes. */
export const packBytesMax = 268_435_456;

export const encodeRecord = ({ name, bytes }: Segment): Uint8Array =>
  new FixedWriter(recordHeadBytes + bytes.length).hex128(name).u32(bytes.length).raw(bytes).bytes;

/** An open pack. It stays readable if its file is deleted. */
export interface PackFile {
  /** The bytes that were appended. */
  readonly appendedBytes: () => number;
  /** Appends a segment, and returns the offset of its bytes in the pack. */
  readonly append: (segment: Segment) => number;
  /** Reads bytes without verifying them. The result is shorter than requested if the file ends first. */
  readonly read: (offset: number, lengthBytes: number) => Uint8Array;
  readonly sync: () => Promise<void>;
  readonly close: () => void;
}

/** Wraps an open file as a pack. Appending works only if the file holds nothing but the cipher's header so far. */
export function packOnDisk(descriptor: number, cipher: FileCipher): PackFile {
  const encrypt = cipher.from(0);
  let end = 0;
  let isOpen = true;
  return {
    appendedBytes: () => end,
    append(segment) {
      writeFileSync(descriptor, encrypt(encodeRecord(segment)));
      end += recordHeadBytes + segment.bytes.length;
      return end - segment.bytes.length;
    },
    read(offset, lengthBytes) {
      const stored = Buffer.allocUnsafe(lengthBytes);
      const readBytes = readSync(descriptor, stored, 0, lengthBytes, cipher.header.length + offset);
      const { buffer, byteOffset } = cipher.from(offset)(stored);
      // Return a plain Uint8Array. Decoders expect `slice` to copy, and a Buffer's does not.
      return new Uint8Array(buffer, byteOffset, readBytes);
    },
    sync: () => promisify(fsync)(descriptor),
    close() {
      if (isOpen) closeSync(descriptor);
      isOpen = false;
    },
  };
}

export function packInMemory(): PackFile {
  const segments = new Map<number, Uint8Array>();
  let end = 0;
  return {
    appendedBytes: () => end,
    append({ bytes }) {
      end += recordHeadBytes + bytes.length;
      segments.set(end - bytes.length, new Uint8Array(bytes));
      return end - bytes.length;
    },
    read: (offset) => segments.get(offset) ?? new Uint8Array(0),
    sync: async () => {},
    close: () => segments.clear(),
  };
}
