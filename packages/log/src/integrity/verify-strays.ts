import { err, ok, type Result } from '@kimberlite/base';
import { type Done, eachInTurn } from '../completion.ts';
import type { Disk } from '../disk.ts';
import type { SlotScan } from '../recovery/slot-scan.ts';
import {
  blockBytes,
  fileName,
  type Geometry,
  isAfter,
  type Location,
  type LogIdentity,
  recordBytes,
  recordBytesMax,
} from '../format/layout.ts';
import { diskFailure, type LogError } from '../log-error.ts';
import { decodeFrame, decodeRecordBody } from '../format/record.ts';
import type { Damage } from '../recovery/log-file-scan.ts';
import { readTolerant } from '../tolerant-read.ts';
import { groupBytesMax } from '../write/group-commit.ts';

export interface StrayProblem {
  readonly file: string;
  readonly offset: number;
  readonly op?: number;
  readonly kind: 'prepare' | 'stray-bytes';
  readonly message: string;
}

export interface StrayOptions {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly geometry: Geometry;
  readonly found: SlotScan;
  /** The location of the last prepare that has a header record. The log is durable up to there. */
  readonly end: Location;
  /** The last intact prepare that the scan found. Beside a running node it may lie after `end`. */
  readonly lastIntact: Location;
  /** A node has the directory open. */
  readonly running: boolean;
}

export interface JudgedStrays {
  readonly problems: readonly StrayProblem[];
  /** Parts of writes that are in progress or torn, and were never acknowledged. */
  readonly unfinished: readonly Damage[];
}

/** The greatest distance between two writes that can be in progress together: two group commits and one record. */
const underWayBytesMax = 2 * groupBytesMax + recordBytesMax;

type Place = Pick<Location, 'segment' | 'offset'>;

/** Whether writes at `from` and at the later `to` may have been in progress together. */
export const isNear = (from: Place, to: Place, { segmentBytes }: Geometry): boolean =>
  (to.segment - from.segment) * segmentBytes + to.offset - from.offset <= underWayBytesMax;

/** Classifies bytes that are neither a record nor zero: as damage, or as an unfinished write after the durable end. */
export function judgeStrays(
  options: StrayOptions,
  strays: readonly Damage[],
  done: (result: Result<JudgedStrays, LogError>) => void,
): void {
  const problems: StrayProblem[] = [];
  const unfinished: Damage[] = [];
  let covered: { readonly logFile: number; readonly end: number } = { logFile: 0, end: 0 };
  const judge = (damage: Damage, finished: Done<LogError>): void => {
    const { segment: logFile, offset } = damage;
    if (logFile === covered.logFile && offset < covered.end) return finished(ok(undefined));
    const conclude = (isUnfinished: boolean): void => {
      if (isUnfinished) unfinished.push(damage);
      else if (!options.found.isBeforeRetained(damage)) problems.push(problemOf(options.found, damage));
      finished(ok(undefined));
    };
    const mayBeUnfinished = isWithinReach(options, damage);
    if (!options.running) {
      if (!mayBeUnfinished || damage.op !== null) return conclude(mayBeUnfinished);
      return isCorruption(options, damage, (rot) => (rot.ok ? conclude(!rot.value) : finished(rot)));
    }
    intactRecordAt(options, damage, (wholeBytes) => {
      if (wholeBytes === 0) return conclude(mayBeUnfinished);
      covered = { logFile, end: offset + wholeBytes };
      finished(ok(undefined));
    });
  };
  eachInTurn(strays, judge, (result) => done(result.ok ? ok({ problems, unfinished }) : result));
}

/**
 * Whether the bytes may belong to the last group of bodies, which lies after the durable end and was never
 * acknowledged. This cannot be assumed if a header record is damaged, because it may have named this location.
 */
function isWithinReach({ found, geometry, end, lastIntact, running }: StrayOptions, damage: Damage): boolean {
  const { segment: logFile, offset } = damage;
  if (found.claim(logFile, offset) !== null || !isAfter(damage, end)) return false;
  if (found.hasBadHeaders && !running) return false;
  return isNear(isAfter(lastIntact, end) ? lastIntact : end, damage, geometry);
}

/**
 * Whether a stray block after the end of the log shows a fault of the drive: it is unreadable, or has a single bit set.
 * A torn write would leave whole sectors instead. Such a fault is harmless here, but warns of damage elsewhere.
 */
function isCorruption(
  { disk }: StrayOptions,
  { segment: logFile, offset }: Damage,
  done: (result: Result<boolean, LogError>) => void,
): void {
  disk.read(fileName('segment', logFile), offset, blockBytes, (read) => {
    if (!read.ok) return done(read.error.code === 'io' ? ok(true) : err(diskFailure(read.error)));
    const [first = 0, ...others] = read.value.filter((byte) => byte !== 0);
    done(ok(others.length === 0 && (first & (first - 1)) === 0));
  });
}

/** The size of the record at this location if it is intact by now, otherwise 0. */
function intactRecordAt(
  { disk, geometry, identity }: StrayOptions,
  { segment: logFile, offset }: Damage,
  done: (wholeBytes: number) => void,
): void {
  const lengthBytes = Math.min(recordBytesMax, geometry.segmentBytes - offset);
  readTolerant(disk, fileName('segment', logFile), offset, lengthBytes, (read) => {
    if (!read.ok) return done(0);
    const frame = decodeFrame(read.value, { segment: logFile, offset }, identity);
    if (frame === null || recordBytes(frame.lengthBytes) > lengthBytes) return done(0);
    done(decodeRecordBody(read.value, frame, identity) === null ? 0 : recordBytes(frame.lengthBytes));
  });
}

function problemOf(found: SlotScan, damage: Damage): StrayProblem {
  const place = { file: fileName('segment', damage.segment), offset: damage.offset };
  const op = found.claimant(damage.segment, damage.offset);
  if (op !== null) return { ...place, op, kind: 'prepare', message: `the prepare of op ${op} is damaged` };
  const known = damage.op === null ? {} : { op: damage.op };
  const message = 'non-zero bytes outside any intact record';
  return { ...place, ...known, kind: 'stray-bytes', message };
}
