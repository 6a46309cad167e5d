import { assert, err, ok, type Prepare, type Result } from '@kimberlite/base';
import { type Done, eachInTurn, inTurn } from '../completion.ts';
import type { DiskError } from '../disk.ts';
import { checkFileHeader, fileSizeBytes } from '../format/file-header.ts';
import { SlotScan } from '../recovery/slot-scan.ts';
import { type DirectoryOwner, type InspectOptions, inspectSuperblock, readOwner } from './inspect.ts';
import {
  blockBytes,
  type FileKind,
  fileName,
  headerPlace,
  headerRecordBytes,
  isAfter,
  isTrimmed,
  parseFileName,
  type Location,
  sequencesOf,
  superblockFile,
} from '../format/layout.ts';
import { diskFailure, type LogError } from '../log-error.ts';
import { runJob } from '../packs/jobs.ts';
import { type Damage, scanLogFile } from '../recovery/log-file-scan.ts';
import {
  decodeSuperblockCopy,
  isCutOff,
  superblockBytes,
  type SuperblockCopy,
  superblockCopyBytes,
} from '../format/superblock.ts';
import { readTolerant } from '../tolerant-read.ts';
import type { OpInView } from '../write/log-file-ages.ts';
import { type CheckpointInspection, type CheckpointProblem, inspectCheckpoint } from './verify-checkpoints.ts';
import { type PackProblem, verifyPacks } from './verify-packs.ts';
import { isNear, judgeStrays, type StrayProblem } from './verify-strays.ts';

export interface LogProblem {
  readonly file: string;
  readonly offset: number;
  readonly op?: number;
  readonly kind:
    | 'superblock-copy'
    | 'superblock-stale'
    | 'missing-file'
    | 'size'
    | 'file-header'
    | 'header-record'
    | 'header-missing'
    | 'padding'
    | 'chain'
    | PackProblem['kind']
    | StrayProblem['kind']
    | CheckpointProblem['kind'];
  readonly message: string;
}

export interface VerifyOptions extends InspectOptions {
  /** Whether a node has the directory open, so that data after the durable end may be partly written. */
  readonly running: boolean;
  /** Checks the hash chain up to this op, normally the commit number. By default it is not checked. */
  readonly chainTo?: number;
}

export interface VerifyReport {
  readonly problems: readonly LogProblem[];
  /** Highest op with a header record. */
  readonly highest: number;
  /** Prepares whose header record and body are intact. */
  readonly intact: number;
  /** Apparent torn writes after the durable end. The next start clears them. */
  readonly unfinished: readonly Damage[];
  /** Every checkpoint file, in op order. A replica can start from any that has no problems. */
  readonly checkpoints: readonly CheckpointInspection[];
  /** Files that are being created or received, or were left by an interrupted trim. They need no repair. */
  readonly leftovers: readonly string[];
  /** Segments in packs that no checkpoint needs. They need no repair. */
  readonly unusedSegments: number;
  /** Whether a checkpoint, pack or retained log file holds anything that `Log.erase` would remove. */
  readonly needsErasure: (point: OpInView) => boolean;
}

/** Further problems are reported as one, to keep the report readable. */
const problemsMax = 10_000;

interface Verification {
  readonly options: VerifyOptions;
  readonly owner: DirectoryOwner;
  readonly files: readonly string[];
  readonly problems: LogProblem[];
  readonly found: SlotScan;
  /** Ops whose prepare is intact exactly where the header record says. */
  readonly confirmed: Set<number>;
  readonly strays: Damage[];
  unfinished: readonly Damage[];
  checkpoints: readonly CheckpointInspection[];
  unusedSegments: number;
  /**
   * The last intact prepare that the scan found. Beside a running node it may lie after the durable end as first read.
   */
  lastIntact: Location;
}

/**
 * Checks every byte of a log without modifying it, and reports all that is neither an intact record nor zero. Bodies
 * are synced before their header records, so everything up to the last recorded location must be intact, even while a
 * node writes. Unfinished writes after it are not problems.
 */
export function verifyLog(options: VerifyOptions, done: (result: Result<VerifyReport, LogError>) => void): void {
  const { disk } = options;
  readOwner(options, (owner) => {
    if (!owner.ok) return done(owner);
    disk.list((files) => {
      if (!files.ok) return done(err(diskFailure(files.error)));
      const { identity, geometry, superblock } = owner.value;
      const { trim } = superblock;
      const kept = files.value.filter((file) => !isTrimmed(file, geometry, trim));
      const v: Verification = {
        options,
        owner: owner.value,
        files: kept,
        checkpoints: [],
        unusedSegments: 0,
        problems: [],
        found: new SlotScan(geometry, identity, trim.op),
        confirmed: new Set(),
        strays: [],
        unfinished: [],
        lastIntact: { segment: trim.segment, offset: 0, lengthBytes: 0 },
      };
      inTurn<LogError>(
        [
          (next) => verifySuperblock(v, next),
          (next) => verifyHeaders(v, next),
          (next) => verifyLogFiles(v, next),
          (next) => verifyStrays(v, next),
          (next) => verifyCheckpoints(v, next),
        ],
        (result) => {
          if (!result.ok) return done(result);
          checkBodies(v);
          checkChain(v);
          const { unfinished, checkpoints, unusedSegments } = v;
          const leftovers = files.value.filter((file) => isLeftover(file) || isTrimmed(file, geometry, trim));
          const { highest, ages } = v.found;
          const needsErasure = (point: OpInView): boolean =>
            ages.lastErasedBy(point) > 0 ||
            checkpoints.some(({ op }) => op < point.op) ||
            (unusedSegments > 0 && (superblock.packs?.erasedOp ?? 0) < point.op);
          const found = { highest, intact: v.confirmed.size, unfinished, checkpoints, leftovers, unusedSegments };
          withoutTrimmed(v, (problems) => done(ok({ problems, needsErasure, ...found })));
        },
      );
    });
  });
}

/** Drops the problems in files and ops that a running node has trimmed meanwhile. */
function withoutTrimmed({ options, problems }: Verification, done: (problems: readonly LogProblem[]) => void): void {
  if (!options.running || problems.length === 0) return done(problems);
  readOwner(options, (owner) => {
    if (!owner.ok) return done(problems);
    const { geometry, superblock } = owner.value;
    const isGone = ({ file, op }: LogProblem): boolean =>
      isTrimmed(file, geometry, superblock.trim) ||
      (parseFileName(file)?.type === 'numbered' && op !== undefined && op < superblock.trim.op);
    done(problems.filter((problem) => !isGone(problem)));
  });
}

/** A file that has disappeared since it was listed is a problem, but does not stop the verification. */
function checkRead(v: Verification, file: string, read: Result<unknown, DiskError>, done: Done<LogError>): void {
  if (read.ok) return done(ok(undefined));
  if (read.error.code !== 'missing') return done(err(diskFailure(read.error)));
  report(v, { file, offset: 0, kind: 'missing-file', message: 'the file is missing' });
  done(ok(undefined));
}

function isLeftover(file: string): boolean {
  const type = parseFileName(file)?.type;
  return type === 'unfinished' || type === 'receiving';
}

function verifyCheckpoints(v: Verification, done: Done<LogError>): void {
  const files = v.files.filter((file) => parseFileName(file)?.type === 'checkpoint');
  const found: CheckpointInspection[] = [];
  const verifyOne = (file: string, next: Done<LogError>): void =>
    inspectCheckpoint(v.options.disk, v.owner.identity, file, (inspected) => {
      if (!inspected.ok) return next(inspected);
      if (inspected.value !== null) found.push(inspected.value);
      next(ok(undefined));
    });
  eachInTurn(files, verifyOne, (result) => {
    if (!result.ok) return done(result);
    runJob(verifyPacks(v.options.disk, v.owner.identity, found), (packs) => {
      if (!packs.ok) return done(packs);
      v.checkpoints = packs.value.checkpoints;
      v.unusedSegments = packs.value.unusedSegments;
      for (const { problems } of [...v.checkpoints, packs.value]) for (const problem of problems) report(v, problem);
      done(ok(undefined));
    });
  });
}

function report(v: Verification, problem: LogProblem): void {
  if (v.problems.length < problemsMax) v.problems.push(problem);
}

function verifySuperblock(v: Verification, done: Done<LogError>): void {
  const { hasher } = v.options;
  inspectSuperblock(v.options, (inspected) => {
    if (!inspected.ok) return done(inspected);
    const { copies, chosen } = inspected.value;
    const newest = chosen.ok ? chosen.value.sequence : 0;
    // A copy that is one sequence behind is from a write in progress or interrupted. The next start rewrites it.
    const isUpToDate = (copy: SuperblockCopy): boolean =>
      copy.state === 'intact' && copy.superblock.sequence >= newest - 1;
    const verifyCopy = (copy: number, next: Done<LogError>): void => {
      const found = copies[copy];
      if (found !== undefined && isUpToDate(found)) return next(ok(undefined));
      const offset = copy * superblockCopyBytes;
      const isWhole = (bytes: Uint8Array): boolean => isUpToDate(decodeSuperblockCopy(bytes, copy, hasher));
      readSettled(v, superblockFile, offset, superblockCopyBytes, isWhole, (bytes) => {
        const settled = bytes === null ? found : decodeSuperblockCopy(bytes, copy, hasher);
        const isUnfinished = bytes !== null && chosen.ok && isCutOff(bytes, chosen.value, hasher);
        if (settled !== undefined && !isUpToDate(settled) && !isUnfinished) reportCopy(v, copy, settled, newest);
        next(ok(undefined));
      });
    };
    eachInTurn([...copies.keys()], verifyCopy, () =>
      verifySize(v, superblockFile, superblockBytes, () => done(ok(undefined))),
    );
  });
}

function reportCopy(v: Verification, copy: number, found: SuperblockCopy, newest: number): void {
  const place = { file: superblockFile, offset: copy * superblockCopyBytes };
  if (found.state === 'bad') {
    return report(v, { ...place, kind: 'superblock-copy', message: `copy ${copy}: ${found.reason}` });
  }
  const message = `copy ${copy} is stale (sequence ${found.superblock.sequence}, newest ${newest})`;
  report(v, { ...place, kind: 'superblock-stale', message });
}

function verifySize(v: Verification, file: string, sizeBytes: number, done: (same: boolean) => void): void {
  v.options.disk.size(file, (size) => {
    const same = size.ok && size.value === sizeBytes;
    if (!same) {
      const message = size.ok ? `has ${size.value} bytes, should have ${sizeBytes}` : size.error.message;
      report(v, { file, offset: 0, kind: 'size', message });
    }
    done(same);
  });
}

/** Rereads what looked damaged, because a running node may have been writing it. */
function readSettled(
  v: Verification,
  file: string,
  offset: number,
  lengthBytes: number,
  isWhole: (bytes: Uint8Array) => boolean,
  done: (bytes: Uint8Array | null) => void,
): void {
  const attempts = v.options.running ? 4 : 1;
  const attempt = (left: number): void =>
    readTolerant(v.options.disk, file, offset, lengthBytes, (read) => {
      if (!read.ok) return done(null);
      if (left <= 1 || isWhole(read.value)) return done(read.value);
      attempt(left - 1);
    });
  attempt(attempts);
}

const headerProblems = {
  bad: 'is damaged',
  foreign: 'belongs to another file, replica or cluster',
  version: 'has an unsupported format version',
  unreadable: 'is unreadable',
} as const;

/** Checks the size and file header. Completes with false if the rest of the file cannot be checked. */
function verifyFile(v: Verification, kind: FileKind, sequence: number, done: (usable: boolean) => void): void {
  const file = fileName(kind, sequence);
  const { geometry, identity } = v.owner;
  const sizeBytes = fileSizeBytes(geometry, kind);
  verifySize(v, file, sizeBytes, (same) => {
    if (!same) return done(false);
    const verdict = (bytes: Uint8Array) => checkFileHeader(bytes, { kind, sequence, sizeBytes }, identity);
    readSettled(
      v,
      file,
      0,
      blockBytes,
      (bytes) => verdict(bytes) === 'intact',
      (bytes) => {
        const found = bytes === null ? 'unreadable' : verdict(bytes);
        if (found !== 'intact')
          report(v, { file, offset: 0, kind: 'file-header', message: `its header ${headerProblems[found]}` });
        done(true);
      },
    );
  });
}

function reportGaps(v: Verification, kind: FileKind): readonly number[] {
  const sequences = sequencesOf(v.files, kind);
  const { geometry, superblock } = v.owner;
  const { trim } = superblock;
  const lowest = kind === 'segment' ? trim.segment : headerPlace(geometry, trim.op).sequence;
  // After a trim beyond the highest headers file, none exists until the next append.
  const expected = kind === 'headers' && trim.op > 1 ? lowest - 1 : lowest;
  for (let sequence = lowest; sequence <= Math.max(expected, sequences.at(-1) ?? 0); sequence++) {
    if (sequences.includes(sequence)) continue;
    report(v, { file: fileName(kind, sequence), offset: 0, kind: 'missing-file', message: 'the file is missing' });
  }
  return sequences;
}

function verifyHeaders(v: Verification, done: Done<LogError>): void {
  const { geometry } = v.owner;
  const lengthBytes = geometry.headerSlots * headerRecordBytes;
  const verifyOne = (sequence: number, finished: Done<LogError>): void =>
    verifyFile(v, 'headers', sequence, (usable) => {
      if (!usable) return finished(ok(undefined));
      readTolerant(v.options.disk, fileName('headers', sequence), blockBytes, lengthBytes, (read) => {
        if (!read.ok) return checkRead(v, fileName('headers', sequence), read, finished);
        v.found.addHeaders(sequence, read.value);
        verifySlots(v, sequence, finished);
      });
    });
  eachInTurn(reportGaps(v, 'headers'), verifyOne, done);
}

function verifySlots(v: Verification, sequence: number, done: Done<LogError>): void {
  const { geometry } = v.owner;
  const first = (sequence - 1) * geometry.headerSlots + 1;
  const bad: number[] = [];
  // Records before the start of the log are unused, and are not repaired.
  for (let op = Math.max(first, v.found.lowest); op < first + geometry.headerSlots; op++) {
    if (v.found.header(op).state === 'bad') bad.push(op);
  }
  const settle = (op: number, finished: Done<LogError>): void => {
    const { offset } = headerPlace(geometry, op);
    const file = fileName('headers', sequence);
    const isWhole = (bytes: Uint8Array): boolean => v.found.replace(op, bytes) !== 'bad';
    readSettled(v, file, offset, headerRecordBytes, isWhole, (bytes) => {
      if (bytes === null || v.found.replace(op, bytes) === 'bad') {
        report(v, { file, offset, op, kind: 'header-record', message: `the header record of op ${op} is damaged` });
      }
      finished(ok(undefined));
    });
  };
  eachInTurn(bad, settle, done);
}

const lastNamed = ({ found, owner }: Verification): Location => found.lastNamed(owner.superblock.trim.segment);

function verifyLogFiles(v: Verification, done: Done<LogError>): void {
  const { geometry, identity } = v.owner;
  const end = lastNamed(v);
  const verifyOne = (logFile: number, finished: Done<LogError>): void =>
    verifyFile(v, 'segment', logFile, (usable) => {
      if (!usable) return finished(ok(undefined));
      const visitor = {
        claim: (offset: number) => v.found.claim(logFile, offset),
        onDamage: (damage: Damage) => void v.strays.push(damage),
        onRecord: (prepare: Prepare, place: Location, paddingZero: boolean) =>
          verifyRecord(v, prepare, place, paddingZero, end),
      };
      const scan = { disk: v.options.disk, logFile, sizeBytes: geometry.segmentBytes, identity, visitor };
      scanLogFile(scan, (result) => checkRead(v, fileName('segment', logFile), result, finished));
    });
  eachInTurn(reportGaps(v, 'segment'), verifyOne, done);
}

/** An op's headers file is created before the op is written, and the log does not open without it. */
function checkHeadersFile(v: Verification, op: number): void {
  const file = fileName('headers', headerPlace(v.owner.geometry, op).sequence);
  if (op < v.found.lowest || v.options.running || v.found.hasHeadersFor(op)) return;
  if (v.problems.some((problem) => problem.file === file)) return;
  const message = `the file is missing, and op ${op} is in the log`;
  report(v, { file, offset: 0, op, kind: 'missing-file', message });
}

function verifyRecord(v: Verification, prepare: Prepare, place: Location, paddingZero: boolean, end: Location): void {
  const { op } = prepare.header;
  const file = fileName('segment', place.segment);
  const record = v.found.header(op);
  if (isAfter(place, v.lastIntact)) v.lastIntact = place;
  v.found.ages.note(place.segment, prepare.header);
  checkHeadersFile(v, op);
  if (record.state === 'header' && record.place.segment === place.segment && record.place.offset === place.offset) {
    if (op >= v.found.lowest && record.header.id === prepare.header.id) v.confirmed.add(op);
  } else if (op >= v.found.lowest && record.state === 'none' && !isNear(place, end, v.owner.geometry)) {
    // Report a missing header record only far from the end of the log. Near the end, a crash may have lost some of the
    // last group's header records, and the next start writes them.
    const message = `op ${op} is intact, but its header record is missing`;
    report(v, { file, offset: place.offset, op, kind: 'header-missing', message });
  }
  if (!paddingZero) {
    report(v, { file, offset: place.offset, op, kind: 'padding', message: `the padding after op ${op} is not zero` });
  }
}

function verifyStrays(v: Verification, done: Done<LogError>): void {
  const { disk, running } = v.options;
  const { identity, geometry } = v.owner;
  const { found } = v;
  // Treat an intact frame at the start of a log file as proof that the log continues there. An erasure moves appends to
  // the next file before the current one is full.
  const begun = v.strays.findLast(({ op, offset }) => op !== null && offset === blockBytes);
  const lastIntact = begun !== undefined && isAfter(begun, v.lastIntact) ? begun : v.lastIntact;
  judgeStrays({ disk, identity, geometry, found, end: lastNamed(v), lastIntact, running }, v.strays, (judged) => {
    if (!judged.ok) return done(judged);
    for (const problem of judged.value.problems) report(v, problem);
    v.unfinished = judged.value.unfinished;
    done(ok(undefined));
  });
}

/** Checks that every header record leads to its prepare. Skips prepares already reported as damaged. */
function checkBodies(v: Verification): void {
  const named = new Set(v.problems.flatMap((problem) => (problem.kind === 'prepare' ? [problem.op] : [])));
  const logFiles = new Set(sequencesOf(v.files, 'segment'));
  for (let op = v.found.lowest; op <= v.found.highest; op++) {
    const record = v.found.header(op);
    if (record.state !== 'header' || v.confirmed.has(op) || named.has(op)) continue;
    const { segment: logFile, offset } = record.place;
    // Skip the op if the running node has created its log file since the directory was listed.
    if (v.options.running && !logFiles.has(logFile)) continue;
    const file = fileName('segment', logFile);
    report(v, { file, offset, op, kind: 'prepare', message: `op ${op} is not at the location in its header record` });
  }
}

function checkChain(v: Verification): void {
  const { chainTo } = v.options;
  if (chainTo === undefined) return;
  assert(chainTo >= 0, 'an op is not negative');
  for (let op = v.found.lowest + 1; op <= Math.min(chainTo, v.found.highest); op++) {
    const record = v.found.header(op);
    const below = v.found.header(op - 1);
    if (record.state !== 'header' || below.state !== 'header' || record.header.parent === below.header.id) continue;
    const { sequence, offset } = headerPlace(v.owner.geometry, op);
    const message = `the hash chain is broken: the parent of op ${op} is not op ${op - 1}`;
    report(v, { file: fileName('headers', sequence), offset, op, kind: 'chain', message });
  }
}
