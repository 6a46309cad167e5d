import { assert, err, ok, type Prepare, type Result } from '@kimberlite/base';
import type { Disk, DiskError } from '../disk.ts';
import {
  blockBytes,
  fileName,
  type Location,
  type LogIdentity,
  recordBytes,
  recordBytesMax,
  zerosFrom,
} from '../format/layout.ts';
import { decodeFrame, decodeRecordBody, isPaddingZero } from '../format/record.ts';
import { readTolerant } from '../tolerant-read.ts';

/** Bytes read at once; the largest record fits. */
const windowBytes = 4_194_304;
assert(recordBytesMax <= windowBytes, 'the largest record fits a window of the scan');

/** Bytes of a log file that are neither zero nor an intact record. */
export interface Damage {
  readonly segment: number;
  readonly offset: number;
  readonly lengthBytes: number;
  /** The frame's op if the frame is intact and only its prepare is damaged. */
  readonly op: number | null;
}

export interface ScanVisitor {
  readonly onRecord: (prepare: Prepare, place: Location, paddingZero: boolean) => void;
  readonly onDamage: (damage: Damage) => void;
  /** Length of the prepare that a header record puts at this offset, if one does. */
  readonly claim: (offset: number) => number | null;
}

export interface ScanOptions {
  readonly disk: Disk;
  readonly logFile: number;
  readonly sizeBytes: number;
  readonly identity: LogIdentity;
  readonly visitor: ScanVisitor;
}

/**
 * Visits the record, or the damaged block, at `at` in the window. Returns the bytes to advance, or 0 if the record
 * extends beyond the window.
 */
function scanAt(options: ScanOptions, window: Uint8Array, at: number, windowOffset: number): number {
  const { logFile, identity, visitor } = options;
  const offset = windowOffset + at;
  const frame = decodeFrame(window.subarray(at), { segment: logFile, offset }, identity);
  const claimed = frame === null ? visitor.claim(offset) : null;
  const lengthBytes = frame?.lengthBytes ?? claimed;
  const extent = lengthBytes === null ? blockBytes : recordBytes(lengthBytes);
  if (offset + extent > options.sizeBytes) {
    visitor.onDamage({ segment: logFile, offset, lengthBytes: blockBytes, op: null });
    return blockBytes;
  }
  if (at + extent > window.length) return 0;
  const record = window.subarray(at, at + extent);
  const prepare = frame === null ? null : decodeRecordBody(record, frame, identity);
  if (frame === null || prepare === null) {
    visitor.onDamage({ segment: logFile, offset, lengthBytes: extent, op: frame?.op ?? null });
  } else {
    visitor.onRecord(
      prepare,
      { segment: logFile, offset, lengthBytes: frame.lengthBytes },
      isPaddingZero(record, frame.lengthBytes),
    );
  }
  return extent;
}

/** Visits everything that lies fully in a window, which starts at a block. Returns the bytes consumed. */
export function scanWindow(options: ScanOptions, window: Uint8Array, windowOffset: number): number {
  let at = 0;
  for (;;) {
    // Skip zeros in one step: they are most of a log file that is being filled.
    at += Math.floor(zerosFrom(window, at) / blockBytes) * blockBytes;
    if (at >= window.length) break;
    const step = scanAt(options, window, at, windowOffset);
    if (step === 0) break;
    at += step;
  }
  return at;
}

/** Visits everything after a log file's header block, in order. The bytes are views, valid only during the visit. */
export function scanLogFile(options: ScanOptions, done: (result: Result<void, DiskError>) => void): void {
  const file = fileName('segment', options.logFile);
  // Each window reuses the memory of the one before. New memory would cost more than the read, in page faults and
  // collections.
  const scanFrom = (offset: number, spare?: Uint8Array): void => {
    if (offset >= options.sizeBytes) return done(ok(undefined));
    const length = Math.min(windowBytes, options.sizeBytes - offset);
    const onRead = (read: Result<Uint8Array, DiskError>): void => {
      if (!read.ok) return done(err(read.error));
      scanFrom(offset + scanWindow(options, read.value, offset), read.value);
    };
    readTolerant(options.disk, file, offset, length, onRead, spare);
  };
  scanFrom(blockBytes);
}
