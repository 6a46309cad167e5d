import {
  assert,
  type ClusterId,
  type Crc32,
  type Hasher,
  prepareBodyBytesMax,
  prepareHeaderBytes,
  type ReplicaId,
} from '@kimberlite/base';

/** The owner that all checksummed records are bound to, and the checksum functions. */
export interface LogIdentity {
  readonly cluster: ClusterId;
  readonly replica: ReplicaId;
  readonly hasher: Hasher;
  readonly crc32: Crc32;
}

/** Sizes fixed when a directory is formatted, and kept in its superblock. */
export interface Geometry {
  /** Bytes of one log file, its header block included. */
  readonly segmentBytes: number;
  /** Header records in one headers file. */
  readonly headerSlots: number;
}

/**
 * The unit in which bodies are placed: a page, and the physical sector of current disks. Prepares that were synced
 * separately never share a block, so a torn write cannot damage an acknowledged one.
 */
export const blockBytes = 4096;

/** Bytes of a header record. Two fit a 512-byte sector, which a disk writes atomically, so none is ever torn. */
export const headerRecordBytes = 256;
assert(512 % headerRecordBytes === 0, 'no header record spans two sectors');

/** Bytes of the frame before each prepare in a log file. */
export const frameBytes = 64;

export const alignToBlock = (sizeBytes: number): number => Math.ceil(sizeBytes / blockBytes) * blockBytes;

/** Bytes a prepare of that length takes up in a log file. */
export const recordBytes = (prepareLengthBytes: number): number => alignToBlock(frameBytes + prepareLengthBytes);

export const prepareBytesMax: number = prepareHeaderBytes + prepareBodyBytesMax;
export const recordBytesMax: number = recordBytes(prepareBytesMax);
export const logFileBytesMin: number = blockBytes + recordBytesMax;
const logFileBytesMax = 0x4000_0000;
const headerSlotsMax = 0x10_0000;

/** 64 MiB log files are created rarely and zeroed quickly. 65,536 header slots take 16 MiB. */
export const defaultGeometry: Geometry = { segmentBytes: 67_108_864, headerSlots: 65_536 };

export const isGeometry = (g: Geometry): boolean =>
  g.segmentBytes >= logFileBytesMin &&
  g.segmentBytes <= logFileBytesMax &&
  g.segmentBytes % blockBytes === 0 &&
  g.headerSlots >= 16 &&
  g.headerSlots <= headerSlotsMax &&
  (g.headerSlots * headerRecordBytes) % blockBytes === 0;

assert(isGeometry(defaultGeometry), 'the default sizes of files are within their bounds');

export const headersBytes = (geometry: Geometry): number => blockBytes + geometry.headerSlots * headerRecordBytes;

/** Where the header record of an op is. */
export interface HeaderPlace {
  /** Sequence of the headers file, from 1. */
  readonly sequence: number;
  readonly offset: number;
}

export function headerPlace(geometry: Geometry, op: number): HeaderPlace {
  assert(op >= 1, 'op 0 is the root and is never written');
  const slot = (op - 1) % geometry.headerSlots;
  return {
    sequence: Math.floor((op - 1) / geometry.headerSlots) + 1,
    offset: blockBytes + slot * headerRecordBytes,
  };
}

/** Where a prepare is. */
export interface Location {
  /** Sequence of the log file, from 1. */
  readonly segment: number;
  readonly offset: number;
  /** Bytes of the prepare, header and body. */
  readonly lengthBytes: number;
}

/** Whether `a` is after `b`, and so was written later: log files are append-only. */
export const isAfter = (a: Location, b: Location): boolean =>
  a.segment === b.segment ? a.offset > b.offset : a.segment > b.segment;

/** `segment` is a log file. The word is part of file names and released fields; elsewhere it means checkpoint data. */
export type FileKind = 'segment' | 'headers';
export const superblockFile = 'superblock';
const unfinishedPrefix = 'unfinished-';

/**
 * Caches the latest file name of each kind. Every append needs both names, and looking up an open file is faster with
 * the same string object than with a newly built one.
 */
const latestNames = { segment: { sequence: -1, name: '' }, headers: { sequence: -1, name: '' } };

export function fileName(kind: FileKind, sequence: number): string {
  const latest = latestNames[kind];
  if (latest.sequence !== sequence) {
    latest.sequence = sequence;
    latest.name = `${kind}-${`${sequence}`.padStart(8, '0')}.wal`;
  }
  return latest.name;
}

/** A file's name until it is complete and synced. After a crash, the next open removes such files. */
export const unfinishedName = (file: string): string => unfinishedPrefix + file;

export type KnownFile =
  | { readonly type: 'superblock' }
  | { readonly type: 'unfinished' }
  | { readonly type: 'numbered'; readonly kind: FileKind; readonly sequence: number }
  | { readonly type: 'pack'; readonly sequence: number }
  /** `receiving`: some parts may still be missing. */
  | { readonly type: 'checkpoint' | 'receiving'; readonly op: number };

export const checkpointFile = (op: number): string => `checkpoint-${`${op}`.padStart(16, '0')}.ckp`;

/** A checkpoint's name while its parts arrive from peers. Unlike an unfinished file, it is resumed after a restart. */
export const receivingFile = (op: number): string => `receiving-${`${op}`.padStart(16, '0')}.ckp`;

export const packFile = (sequence: number): string => `pack-${`${sequence}`.padStart(12, '0')}.pack`;

/** The size of a full pack in a small store: 16 MiB by default. */
export const packBytesMin = (geometry: Geometry): number => geometry.segmentBytes / 4;

const pack = /^pack-([0-9]{12})\.pack$/;
const checkpoint = /^(checkpoint|receiving)-([0-9]{16})\.ckp$/;
const numbered = /^(segment|headers)-([0-9]{8})\.wal$/;

/** Parses a file name. Null for unknown files, which the log leaves alone. */
export function parseFileName(file: string): KnownFile | null {
  if (file === superblockFile) return { type: 'superblock' };
  if (file.startsWith(unfinishedPrefix)) return { type: 'unfinished' };
  const [, type, op] = checkpoint.exec(file) ?? [];
  if (type !== undefined) return { type: type === 'checkpoint' ? 'checkpoint' : 'receiving', op: Number(op) };
  const [, sequence] = pack.exec(file) ?? [];
  if (sequence !== undefined) return { type: 'pack', sequence: Number(sequence) };
  const match = numbered.exec(file);
  if (match === null) return null;
  return { type: 'numbered', kind: match[1] === 'segment' ? 'segment' : 'headers', sequence: Number(match[2]) };
}

/** Sequences of the numbered files of one kind, ascending. */
export function sequencesOf(files: readonly string[], kind: FileKind): number[] {
  const sequences: number[] = [];
  for (const file of files) {
    const known = parseFileName(file);
    if (known !== null && known.type === 'numbered' && known.kind === kind) sequences.push(known.sequence);
  }
  return sequences.sort((a, b) => a - b);
}

/** Sequences of the packs, ascending. */
export function packSequences(files: readonly string[]): number[] {
  const known = files.map(parseFileName);
  return known.flatMap((each) => (each?.type === 'pack' ? each.sequence : [])).sort((a, b) => a - b);
}

/** Whether a file lies before the start of the log, where an interrupted trim left it. */
export function isTrimmed(
  file: string,
  geometry: Geometry,
  trim: { readonly op: number; readonly segment: number },
): boolean {
  const known = parseFileName(file);
  if (known?.type !== 'numbered') return false;
  return known.sequence < (known.kind === 'segment' ? trim.segment : headerPlace(geometry, trim.op).sequence);
}

/** Index of the first non-zero word, or the length. Tests eight at a time, because files are mostly zeros. */
function zeroWords(words: Int32Array): number {
  const w = words;
  let i = 0;
  for (; i + 8 <= w.length; i += 8) {
    const low = (w[i] as number) | (w[i + 1] as number) | (w[i + 2] as number) | (w[i + 3] as number);
    const high = (w[i + 4] as number) | (w[i + 5] as number) | (w[i + 6] as number) | (w[i + 7] as number);
    if ((low | high) !== 0) break;
  }
  while (i < w.length && w[i] === 0) i++;
  return i;
}

/** The number of consecutive zeros from `from`, up to `to`. */
export function zerosFrom(bytes: Uint8Array, from = 0, to: number = bytes.length): number {
  let at = from;
  while (at < to && bytes[at] === 0 && (bytes.byteOffset + at) % 4 !== 0) at++;
  const start = bytes.byteOffset + at;
  if (start % 4 === 0 && to - at >= 4) at += zeroWords(new Int32Array(bytes.buffer, start, (to - at) >> 2)) * 4;
  while (at < to && bytes[at] === 0) at++;
  return at - from;
}

/** True when all bytes of [from, to) are zero. */
export const isZero = (bytes: Uint8Array, from = 0, to: number = bytes.length): boolean =>
  zerosFrom(bytes, from, to) >= to - from;
