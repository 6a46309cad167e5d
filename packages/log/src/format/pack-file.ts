import { type Checksum, FixedReader, FixedWriter, type Hasher, type Segment, segmentBytesMax } from '@kimberlite/base';

// A pack is records, an index and a trailer, without padding. Little-endian:
//
// Record: magic u32 · length u32 · the name's first eight digits u32 ·
//   segment. The frame serves to rebuild a damaged index.
// Index entry, one per record: name 16 · end of the record u32.
// Trailer: magic u32 · version u32 · entries u32 · checksum 16 of the index and these three fields.
const recordMagic = 0x5247_4d4b;
const trailerMagic = 0x4b50_4d4b;
const version = 1;
export const nameBytes = 16;
export const packFrameBytes = 12;
export const packEntryBytes = 20;
export const packTrailerBytes = 28;
export const packRecordBytesMax: number = packFrameBytes + segmentBytesMax;

/**
 * The bits for an entry's index within its pack. The segment table stores that index and the pack's id together in 32
 * bits.
 */
export const packEntryBits = 14;
export const packEntriesMax: number = 2 ** packEntryBits;
/** A pack takes no record once it has this size. It bounds the free space that compaction needs. */
export const packBytesMax = 134_217_728;

export interface PackEntry {
  readonly name: Checksum;
  readonly end: number;
}

const prefixOf = (name: Checksum): number => Number.parseInt(name.slice(0, 8), 16);

export function encodePackRecord({ name, bytes }: Segment, into: Uint8Array, at: number): void {
  new FixedWriter(into, at).u32(recordMagic).u32(bytes.length).u32(prefixOf(name)).raw(bytes);
}

/** The intact record that starts at `at`, or null. */
export function decodePackRecord(window: Uint8Array, at: number, hasher: Hasher): Segment | null {
  if (window[at] !== (recordMagic & 0xff)) return null;
  const reader = new FixedReader(window, at);
  const [magic, lengthBytes, prefix] = [reader.u32(), reader.u32(), reader.u32()];
  const bytes = reader.raw(lengthBytes);
  if (reader.failed || magic !== recordMagic || lengthBytes > segmentBytesMax) return null;
  const name = hasher(bytes);
  return prefixOf(name) === prefix ? { name, bytes } : null;
}

/** The index with its trailer. */
export function encodePackIndex(entries: readonly PackEntry[], hasher: Hasher): Uint8Array {
  const writer = new FixedWriter(entries.length * packEntryBytes + packTrailerBytes);
  for (const { name, end } of entries) writer.hex128(name).u32(end);
  writer.u32(trailerMagic).u32(version).u32(entries.length);
  return writer.hex128(hasher(writer.bytes.subarray(0, writer.offset))).bytes;
}

/** The length of the index with its trailer, or null if `trailer` cannot end a pack of that size. */
export function packIndexBytes(trailer: Uint8Array, sizeBytes: number): number | null {
  const reader = new FixedReader(trailer);
  if (reader.u32() !== trailerMagic || reader.u32() !== version) return null;
  const count = reader.u32();
  const lengthBytes = count * packEntryBytes + packTrailerBytes;
  return count <= packEntriesMax && lengthBytes <= sizeBytes ? lengthBytes : null;
}

/** Whether the index is intact, and its records fill the rest of a pack of that size. */
export function isPackIndex(index: Uint8Array, sizeBytes: number, hasher: Hasher): boolean {
  const checksumAt = index.length - nameBytes;
  if (hasher(index.subarray(0, checksumAt)) !== new FixedReader(index, checksumAt).hex128()) return false;
  const view = new DataView(index.buffer, index.byteOffset, index.length);
  let start = 0;
  for (let at = nameBytes; at < index.length - packTrailerBytes; at += packEntryBytes) {
    const end = view.getUint32(at, true);
    if (end < start + packFrameBytes || end > start + packRecordBytesMax) return false;
    start = end;
  }
  return start + index.length === sizeBytes;
}

/** Where a segment's own bytes are in a pack. */
export interface PackedSegment {
  readonly name: Checksum;
  readonly offset: number;
  readonly lengthBytes: number;
}

/** Lists the index of a whole pack file. Null if the index is damaged. */
export function listPack(file: Uint8Array, hasher: Hasher): PackedSegment[] | null {
  const indexBytes = packIndexBytes(file.subarray(-packTrailerBytes), file.length);
  if (indexBytes === null || !isPackIndex(file.subarray(-indexBytes), file.length, hasher)) return null;
  const reader = new FixedReader(file, file.length - indexBytes);
  const segments: PackedSegment[] = [];
  for (let end = 0; reader.remaining > packTrailerBytes;) {
    const [name, offset] = [reader.hex128() as Checksum, end + packFrameBytes];
    end = reader.u32();
    segments.push({ name, offset, lengthBytes: end - offset });
  }
  return segments;
}
