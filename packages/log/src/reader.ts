import {
  type CheckpointRef,
  err,
  ok,
  pipelineMax,
  type Prepare,
  type PrepareHeader,
  type Result,
} from '@kimberlite/base';
import { decodeCheckpointHeader } from './checkpoint/checkpoint-file.ts';
import { CheckpointFiles, listCheckpointFiles } from './checkpoint/checkpoint-files.ts';
import { type Done, eachInTurn } from './completion.ts';
import type { Disk, DiskError } from './disk.ts';
import type { HeaderRecord } from './format/header-record.ts';
import { type InspectOptions, listLog, readOwner } from './integrity/inspect.ts';
import {
  blockBytes,
  fileName,
  isBehind,
  type Location,
  type LogIdentity,
  parseFileName,
  recordBytes,
  sequencesOf,
} from './format/layout.ts';
import { diskFailure, type LogError } from './log-error.ts';
import { decodeRecord } from './format/record.ts';
import { scanSegment, type ScanVisitor } from './recovery/segment-scan.ts';
import type { Superblock } from './format/superblock.ts';

/** A read-only snapshot of a directory's header records, with access to their prepares. */
export interface LogReader {
  readonly superblock: Superblock;
  /** The header records by op. Ops without a record are absent. */
  readonly headers: ReadonlyMap<number, HeaderRecord>;
  /** Intact records after a gap in the last write. They were never acknowledged and are not in `headers`. */
  readonly cutOff: readonly { readonly file: string; readonly offset: number; readonly lengthBytes: number }[];
  /** The prepare of an op, or null when it is not intact where its header record puts it. */
  readonly read: (op: number, done: (prepare: Prepare | null) => void) => void;
  /** Every checkpoint with an intact header block, in op order. */
  readonly checkpoints: readonly CheckpointRef[];
  /** Part `number` of its content, from 0, or null when it is not intact. */
  readonly readCheckpointPart: (ref: CheckpointRef, number: number, done: (bytes: Uint8Array | null) => void) => void;
}

export function openLogReader(options: InspectOptions, done: (result: Result<LogReader, LogError>) => void): void {
  readOwner(options, (owner) => {
    if (!owner.ok) return done(owner);
    const { identity, superblock } = owner.value;
    const headers = new Map<number, HeaderRecord>();
    const read: LogReader['read'] = (op, found) => {
      const record = headers.get(op);
      if (record === undefined || record.state !== 'header') return found(null);
      const { place, header } = record;
      options.disk.read(fileName('segment', place.segment), place.offset, recordBytes(place.lengthBytes), (bytes) => {
        const prepare = bytes.ok ? decodeRecord(bytes.value, place, identity) : null;
        found(prepare !== null && prepare.header.id === header.id ? prepare : null);
      });
    };
    listLog(
      options,
      (op, header) => void headers.set(op, header),
      (listed) => {
        if (!listed.ok) return done(err(listed.error));
        completeHeaders(options.disk, identity, superblock, headers, (completed) => {
          if (!completed.ok) return done(err(diskFailure(completed.error)));
          readCheckpointRefs(options.disk, identity, (refs, files) => {
            if (!refs.ok) return done(err(diskFailure(refs.error)));
            const checkpoints = refs.value;
            const readCheckpointPart: LogReader['readCheckpointPart'] = (ref, number, found) =>
              files.readPart(ref, number, found);
            done(ok({ superblock, headers, cutOff: completed.value, read, checkpoints, readCheckpointPart }));
          });
        });
      },
    );
  });
}

interface FoundPrepare {
  readonly header: PrepareHeader;
  readonly place: Location;
}

/**
 * A prepare is acknowledged before its header record is durable, so a crash leaves acknowledged ones without. Opening a log
 * writes those records; a reader adds them for itself. They lie in the last segments: the records follow in milliseconds.
 */
function completeHeaders(
  disk: Disk,
  identity: LogIdentity,
  { geometry, trim }: Superblock,
  headers: Map<number, HeaderRecord>,
  done: (cutOff: Result<LogReader['cutOff'], DiskError>) => void,
): void {
  const last = lastNamed(headers, trim.segment);
  const found: FoundPrepare[] = [];
  const visitor: ScanVisitor = {
    claim: () => null,
    onDamage: () => {},
    onRecord: ({ header }, place) => void found.push({ header, place }),
  };
  const scan = (segment: number, next: Done<DiskError>): void =>
    scanSegment({ disk, segment, sizeBytes: geometry.segmentBytes, identity, visitor }, (scanned) => {
      // Trimmed meanwhile, or cut off: what is missing is seen when it is read.
      const isGone = !scanned.ok && (scanned.error.code === 'missing' || scanned.error.code === 'short');
      next(isGone ? ok(undefined) : scanned);
    });
  disk.list((files) => {
    if (!files.ok) return done(files);
    const segments = sequencesOf(files.value, 'segment').filter((s) => s >= Math.max(trim.segment, last.segment - 1));
    eachInTurn(segments, scan, (scanned) => {
      if (!scanned.ok) return done(scanned);
      const kept = isEndKnown(headers, found, last) ? withoutCutOff(found, last, trim.op) : found;
      for (const { header, place } of kept) {
        const known = headers.get(header.op);
        const isNewer = known === undefined || (known.state === 'header' && isBehind(place, known.place));
        if (header.op >= trim.op && isNewer) headers.set(header.op, { state: 'header', header, place });
      }
      const cutOff = found.slice(kept.length).map(({ place: { segment, offset, lengthBytes } }) => {
        return { file: fileName('segment', segment), offset, lengthBytes: recordBytes(lengthBytes) };
      });
      done(ok(cutOff));
    });
  });
}

/** Whether `last` is the last named place: a damaged record may have named a later one. */
function isEndKnown(
  headers: ReadonlyMap<number, HeaderRecord>,
  found: readonly FoundPrepare[],
  last: Location,
): boolean {
  const earlier = new Set<number>();
  let highest = 0;
  for (const { header, place } of found) {
    highest = Math.max(highest, header.op);
    if (isBehind(place, last)) earlier.delete(header.op);
    else earlier.add(header.op);
  }
  // Not so where its prepare was found before `last`, or where no op has come near its slot.
  return [...headers].every(([op, { state }]) => state !== 'bad' || earlier.has(op) || op > highest + pipelineMax);
}

/** The last place a header record names; the beginning of the lowest segment when none does. */
function lastNamed(headers: ReadonlyMap<number, HeaderRecord>, lowestSegment: number): Location {
  let last: Location = { segment: lowestSegment, offset: 0, lengthBytes: 0 };
  for (const record of headers.values()) {
    if (record.state === 'header' && isBehind(record.place, last)) last = record.place;
  }
  return last;
}

/**
 * Behind the last named place there is no gap, but in the write that was under way when the power went. What is whole
 * behind that gap was never acknowledged, and would look like the rest of a log that has lost something.
 */
function withoutCutOff(found: readonly FoundPrepare[], last: Location, lowest: number): readonly FoundPrepare[] {
  // What was trimmed had its header record, which may be gone.
  const trimmed = found.findLast(({ header }) => header.op < lowest)?.place;
  let end = trimmed !== undefined && isBehind(trimmed, last) ? trimmed : last;
  const gap = found.findIndex(({ place }) => {
    if (!isBehind(place, end)) return false;
    const next = place.segment === end.segment ? end.offset + recordBytes(end.lengthBytes) : blockBytes;
    end = place;
    return place.offset !== next;
  });
  return gap < 0 ? found : found.slice(0, gap);
}

function readCheckpointRefs(
  disk: Disk,
  identity: LogIdentity,
  done: (refs: Result<readonly CheckpointRef[], DiskError>, files: CheckpointFiles) => void,
): void {
  disk.list((names) => {
    listCheckpointFiles(disk, names.ok ? names.value : [], (found) => {
      const files = new CheckpointFiles({ disk, identity, found: found.ok ? found.value : new Map() });
      if (!names.ok) return done(names, files);
      if (!found.ok) return done(found, files);
      const refs: CheckpointRef[] = [];
      const readOne = (file: string, next: Done<DiskError>): void => {
        const known = parseFileName(file);
        if (known?.type !== 'checkpoint') return next(ok(undefined));
        disk.read(file, 0, blockBytes, (read) => {
          const ref = read.ok ? decodeCheckpointHeader(read.value, known.op, identity) : null;
          if (ref !== null) refs.push(ref);
          next(ok(undefined));
        });
      };
      eachInTurn([...found.value.keys()], readOne, (result) => done(result.ok ? ok(refs) : err(result.error), files));
    });
  });
}
