import { type CheckpointRef, err, ok, pipelineMax, type Prepare, type Result } from '@kimberlite/base';
import { decodeCheckpointHeader } from './checkpoint/checkpoint-file.ts';
import { CheckpointFiles, listCheckpointFiles } from './checkpoint/checkpoint-files.ts';
import { type Done, eachInTurn } from './completion.ts';
import type { Disk, DiskError } from './disk.ts';
import type { HeaderRecord } from './format/header-record.ts';
import { type InspectOptions, listLog, readOwner } from './integrity/inspect.ts';
import {
  blockBytes,
  fileName,
  isAfter,
  type Location,
  type LogIdentity,
  parseFileName,
  recordBytes,
  sequencesOf,
} from './format/layout.ts';
import { diskFailure, type LogError } from './log-error.ts';
import { openPackReader } from './packs/open-packs.ts';
import type { SegmentReader } from './packs/segment-store.ts';
import { decodeRecord } from './format/record.ts';
import { scanLogFile, type ScanVisitor } from './recovery/log-file-scan.ts';
import type { Superblock } from './format/superblock.ts';
import { type FoundPrepare, inspectTail, type Tail } from './integrity/torn-tail.ts';

/** A read-only snapshot of a directory's header records, with access to their prepares. */
export interface LogReader extends Tail {
  readonly superblock: Superblock;
  /** The header records by op. Ops without a record are absent. */
  readonly headers: ReadonlyMap<number, HeaderRecord>;
  /** The prepare of an op, or null when it is not intact where its header record puts it. */
  readonly read: (op: number, done: (prepare: Prepare | null) => void) => void;
  /** Every checkpoint with an intact header block, in op order. */
  readonly checkpoints: readonly CheckpointRef[];
  /** Part `number` of its content, from 0, or null when it is not intact. */
  readonly readCheckpointPart: (ref: CheckpointRef, number: number, done: (bytes: Uint8Array | null) => void) => void;
  readonly segments: SegmentReader;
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
            const reader = { superblock, headers, ...completed.value, read, checkpoints, readCheckpointPart };
            // Open the packs last, because a running node writes a checkpoint's packs before its file.
            openPackReader(options, (packs) => done(packs.ok ? ok({ segments: packs.value, ...reader }) : packs));
          });
        });
      },
    );
  });
}

/**
 * A prepare is acknowledged before its header record is durable, so a crash can leave acknowledged prepares without
 * one. Opening a log writes those records; a reader adds them in memory. Such prepares are in the last log files,
 * because records follow within milliseconds.
 */
function completeHeaders(
  disk: Disk,
  identity: LogIdentity,
  { geometry, trim }: Superblock,
  headers: Map<number, HeaderRecord>,
  done: (tail: Result<Tail, DiskError>) => void,
): void {
  const last = lastNamed(headers, trim.segment);
  const found: FoundPrepare[] = [];
  const visitor: ScanVisitor = {
    claim: () => null,
    onDamage: () => {},
    onRecord: ({ header }, place) => void found.push({ header, place }),
  };
  const scan = (logFile: number, next: Done<DiskError>): void =>
    scanLogFile({ disk, logFile, sizeBytes: geometry.segmentBytes, identity, visitor }, (scanned) => {
      // The log file was trimmed meanwhile, or is truncated. Reading an op from it will report the loss.
      const isGone = !scanned.ok && (scanned.error.code === 'missing' || scanned.error.code === 'short');
      next(isGone ? ok(undefined) : scanned);
    });
  const finish = (tail: Tail): void => {
    for (const { header, place } of found.slice(0, found.length - tail.cutOff.length)) {
      const known = headers.get(header.op);
      const isNewer = known === undefined || (known.state === 'header' && isAfter(place, known.place));
      if (header.op >= trim.op && isNewer) headers.set(header.op, { state: 'header', header, place });
    }
    done(ok(tail));
  };
  disk.list((files) => {
    if (!files.ok) return done(files);
    const logFiles = sequencesOf(files.value, 'segment').filter((s) => s >= Math.max(trim.segment, last.segment - 1));
    eachInTurn(logFiles, scan, (scanned) => {
      if (!scanned.ok) return done(scanned);
      if (!isEndKnown(headers, found, last)) return finish({ cutOff: [], damagedGaps: [] });
      // A trimmed prepare was certainly durable, although its header record may be deleted. The uncertain tail starts
      // after it.
      const trimmed = found.findLast(({ header }) => header.op < trim.op)?.place;
      inspectTail({ disk, identity }, found, trimmed !== undefined && isAfter(trimmed, last) ? trimmed : last, finish);
    });
  });
}

/** Whether `last` is certainly the last recorded location. A damaged record may have named a later one. */
function isEndKnown(
  headers: ReadonlyMap<number, HeaderRecord>,
  found: readonly FoundPrepare[],
  last: Location,
): boolean {
  const earlier = new Set<number>();
  let highest = 0;
  for (const { header, place } of found) {
    highest = Math.max(highest, header.op);
    if (isAfter(place, last)) earlier.delete(header.op);
    else earlier.add(header.op);
  }
  // A damaged record is harmless if its prepare was found before `last`, or if its slot is far beyond every op.
  return [...headers].every(([op, { state }]) => state !== 'bad' || earlier.has(op) || op > highest + pipelineMax);
}

/** The last location that a header record names, or the start of the lowest log file if there is none. */
function lastNamed(headers: ReadonlyMap<number, HeaderRecord>, lowestLogFile: number): Location {
  let last: Location = { segment: lowestLogFile, offset: 0, lengthBytes: 0 };
  for (const record of headers.values()) {
    if (record.state === 'header' && isAfter(record.place, last)) last = record.place;
  }
  return last;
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
