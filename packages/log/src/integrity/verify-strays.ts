import { err, ok, type Result } from '@kimberlite/base';
import { type Done, eachInTurn } from '../completion.ts';
import type { Disk } from '../disk.ts';
import type { SlotScan } from '../recovery/slot-scan.ts';
import {
  blockBytes,
  fileName,
  type Geometry,
  isBehind,
  type Location,
  type LogIdentity,
  recordBytes,
  recordBytesMax,
} from '../format/layout.ts';
import { diskFailure, type LogError } from '../log-error.ts';
import { decodeFrame, decodeRecordBody } from '../format/record.ts';
import type { Damage } from '../recovery/segment-scan.ts';
import { readTolerant } from '../tolerant-read.ts';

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
  /** The last place that a header record names. */
  readonly end: Location;
  /** The last whole prepare the scan met: beside a running node it may lie behind the durable end as first read. */
  readonly lastWhole: Location;
  /** A node has the directory open. */
  readonly running: boolean;
}

export interface JudgedStrays {
  readonly problems: readonly StrayProblem[];
  /** Pieces of writes under way, or cut off: never acknowledged. */
  readonly unfinished: readonly Damage[];
}

/** Two groups of bodies: what lies further apart was not being written at the same time. */
const underWayBytesMax = 2 * 8_388_608 + recordBytesMax;

type Place = Pick<Location, 'segment' | 'offset'>;

/** Whether a write there may have been under way together with one behind it. */
export const isNear = (from: Place, to: Place, { segmentBytes }: Geometry): boolean =>
  (to.segment - from.segment) * segmentBytes + to.offset - from.offset <= underWayBytesMax;

/** Each piece that is neither a record nor zero: damage, or a write under way or cut off behind the durable end. */
export function judgeStrays(
  options: StrayOptions,
  strays: readonly Damage[],
  done: (result: Result<JudgedStrays, LogError>) => void,
): void {
  const problems: StrayProblem[] = [];
  const unfinished: Damage[] = [];
  let covered: { readonly segment: number; readonly end: number } = { segment: 0, end: 0 };
  const judge = (damage: Damage, finished: Done<LogError>): void => {
    const { segment, offset } = damage;
    if (segment === covered.segment && offset < covered.end) return finished(ok(undefined));
    const conclude = (isUnfinished: boolean): void => {
      if (isUnfinished) unfinished.push(damage);
      else if (!options.found.isLetGo(damage)) problems.push(problemOf(options.found, damage));
      finished(ok(undefined));
    };
    const mayBeUnfinished = isWithinReach(options, damage);
    if (!options.running) {
      if (!mayBeUnfinished || damage.op !== null) return conclude(mayBeUnfinished);
      return isRot(options, damage, (rot) => (rot.ok ? conclude(!rot.value) : finished(rot)));
    }
    wholeRecordAt(options, damage, (wholeBytes) => {
      if (wholeBytes === 0) return conclude(mayBeUnfinished);
      covered = { segment, end: offset + wholeBytes };
      finished(ok(undefined));
    });
  };
  eachInTurn(strays, judge, (result) => done(result.ok ? ok({ problems, unfinished }) : result));
}

/**
 * Behind the durable end, where bodies are written one group after another: what is not whole there belongs to the last
 * one, of which nothing was acknowledged. Unless a header record is damaged: it may be the one that named this place.
 */
function isWithinReach({ found, geometry, end, lastWhole, running }: StrayOptions, damage: Damage): boolean {
  const { segment, offset } = damage;
  if (found.claim(segment, offset) !== null || !isBehind({ segment, offset, lengthBytes: 0 }, end)) return false;
  if (found.hasBadHeaders && !running) return false;
  return isNear(isBehind(lastWhole, end) ? lastWhole : end, damage, geometry);
}

/**
 * A write that was cut off leaves whole sectors, with or without its first one. A lone bit among zeros is none of a
 * write, and a block that cannot be read a matter of the drive: harmless here, and a sign of what may happen elsewhere.
 */
function isRot(
  { disk }: StrayOptions,
  { segment, offset }: Damage,
  done: (result: Result<boolean, LogError>) => void,
): void {
  disk.read(fileName('segment', segment), offset, blockBytes, (read) => {
    if (!read.ok) return done(read.error.code === 'io' ? ok(true) : err(diskFailure(read.error)));
    const [first = 0, ...others] = read.value.filter((byte) => byte !== 0);
    done(ok(others.length === 0 && (first & (first - 1)) === 0));
  });
}

/** Bytes of the record that is whole there by now; 0 for none. */
function wholeRecordAt(
  { disk, geometry, identity }: StrayOptions,
  { segment, offset }: Damage,
  done: (wholeBytes: number) => void,
): void {
  const lengthBytes = Math.min(recordBytesMax, geometry.segmentBytes - offset);
  readTolerant(disk, fileName('segment', segment), offset, lengthBytes, (read) => {
    if (!read.ok) return done(0);
    const frame = decodeFrame(read.value, { segment, offset }, identity);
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
