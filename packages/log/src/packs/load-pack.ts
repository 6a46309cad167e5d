import type { Hasher } from '@kimberlite/base';
import type { Disk } from '../disk.ts';
import { blockBytes, packFile } from '../format/layout.ts';
import {
  decodePackRecord,
  encodePackIndex,
  isPackIndex,
  packBytesMax,
  packEntriesMax,
  type PackEntry,
  packFrameBytes,
  packIndexBytes,
  packRecordBytesMax,
  packTrailerBytes,
} from '../format/pack-file.ts';
import { readTolerant } from '../tolerant-read.ts';
import { attempt, call, DiskFailure, type Job } from './jobs.ts';
import { gapName, Pack } from './pack.ts';

export interface PackOptions {
  readonly disk: Disk;
  readonly hasher: Hasher;
}

/** Bytes searched for records per read. */
const scanBytes = 4_194_304;

/** Reads a pack's index, or rebuilds it in memory from the records. Null if the file is gone. */
export function* loadPack(options: PackOptions, sequence: number): Job<Pack | null> {
  const file = packFile(sequence);
  try {
    const sizeBytes = yield* call<number>((done) => options.disk.size(file, done));
    // Try the index twice. A read error may be transient, and a second attempt costs far less than a scan.
    const index = (yield* readIndex(options, file, sizeBytes)) ?? (yield* readIndex(options, file, sizeBytes));
    const pack = new Pack(sequence, sizeBytes, index ?? (yield* rebuildIndex(options, file, sizeBytes)));
    if (index === null) pack.malformedAt = pack.start(pack.count);
    return pack;
  } catch (thrown) {
    if (thrown instanceof DiskFailure && thrown.error.code === 'missing') return null;
    throw thrown;
  }
}

/** Reads the index at the end of a pack file. Returns null if it is damaged or unreadable. */
export function* readIndex({ disk, hasher }: PackOptions, file: string, sizeBytes: number): Job<Uint8Array | null> {
  if (sizeBytes < packTrailerBytes) return null;
  const readEnd = (lengthBytes: number) =>
    attempt<Uint8Array>((done) => disk.read(file, sizeBytes - lengthBytes, lengthBytes, done));
  const trailer = yield* readEnd(packTrailerBytes);
  const indexBytes = trailer.ok ? packIndexBytes(trailer.value, sizeBytes) : null;
  if (indexBytes === null) return null;
  const index = yield* readEnd(indexBytes);
  return index.ok && isPackIndex(index.value, sizeBytes, hasher) ? index.value : null;
}

/**
 * Rebuilds a pack's index by scanning it. A segment's name is the hash of its bytes, so the scan can miss a segment but
 * never find a wrong one.
 */
function* rebuildIndex({ disk, hasher }: PackOptions, file: string, sizeBytes: number): Job<Uint8Array> {
  const entries: PackEntry[] = [];
  for (let at = 0; at < Math.min(sizeBytes, packBytesMax);) {
    const from = at - (at % blockBytes);
    const lengthBytes = Math.min(scanBytes + packRecordBytesMax, sizeBytes - from);
    const window = yield* call<Uint8Array>((done) => readTolerant(disk, file, from, lengthBytes, done));
    while (at < Math.min(from + scanBytes, sizeBytes)) {
      const segment = decodePackRecord(window, at - from, hasher);
      if (segment !== null && at > (entries.at(-1)?.end ?? 0)) entries.push({ name: gapName, end: at });
      at += segment === null ? 1 : packFrameBytes + segment.bytes.length;
      if (segment !== null) entries.push({ name: segment.name, end: at });
    }
  }
  return encodePackIndex(entries.slice(0, packEntriesMax), hasher);
}
