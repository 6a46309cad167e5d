import { assert, type ClusterId, err, ok, type Prepare, type Result } from '@kimberlite/base';
import { listCheckpointFiles } from '../checkpoint/checkpoint-files.ts';
import { type Done, eachInTurn, inTurn, type Task } from '../completion.ts';
import type { MarkPort } from '../coverage.ts';
import type { Disk } from '../disk.ts';
import { checkFileHeader, encodeFileHeader, fileSizeBytes } from '../format/file-header.ts';
import { withDisk } from '../format-log.ts';
import type { LogHold } from '../trimmed-files.ts';
import { SlotScan, type HeaderRepair } from './slot-scan.ts';
import {
  blockBytes,
  type FileKind,
  fileName,
  headerPlace,
  headerRecordBytes,
  isTrimmed,
  type Location,
  type LogIdentity,
  parseFileName,
  recordBytes,
  sequencesOf,
  superblockFile,
} from '../format/layout.ts';
import { type Log, OpenLog } from '../log.ts';
import { diskFailure, type LogError } from '../log-error.ts';
import { runJob } from '../packs/jobs.ts';
import { PackFiles } from '../packs/pack-files.ts';
import { LostPrepares } from './lost-prepares.ts';
import { recoverLog, type Wanted } from './recovery.ts';
import { type Damage, scanLogFile } from './log-file-scan.ts';
import {
  chooseSuperblock,
  isStale,
  readSuperblockCopies,
  rewriteStaleCopies,
  type Superblock,
} from '../format/superblock.ts';
import { readTolerant } from '../tolerant-read.ts';

export interface OpenOptions extends LogIdentity, MarkPort {
  readonly disk: Disk;
  /**
   * Keeps trimmed files on disk for archivers. If absent, trimmed files are deleted at once, including any that were
   * kept before this start.
   */
  readonly hold?: LogHold | undefined;
  /** Called at most once; nothing completes afterwards. */
  readonly onFatal: (error: Error) => void;
  /** Called with true when appends start to wait for free disk space, and with false when they resume. */
  readonly onFull?: (full: boolean) => void;
}

export interface OpenedLog {
  /** Payload of the superblock. */
  readonly superblock: Uint8Array;
  readonly log: Log;
  /** The number of superblock copies, file headers and header records repaired while opening. */
  readonly mended: number;
  /** Runs log-slot recovery. Call it once, before the first append. */
  readonly recover: (wanted: Wanted) => ReturnType<typeof recoverLog>;
}

/** The state that the steps of opening a log pass on to each other. */
interface Opening {
  readonly options: OpenOptions;
  /** Excludes the files before the start of the log. */
  readonly files: readonly string[];
  /** Files before the start of the log, left by an interrupted trim or a hold that has ended. */
  readonly trimmed: readonly string[];
  /** Files before the start of the log that are kept for archivers (`OpenOptions.hold`). */
  readonly held: readonly string[];
  readonly superblock: Superblock;
  readonly found: SlotScan;
  /** Reconstructed header records, which are written last. */
  repairs: readonly HeaderRepair[];
  /** Ops whose header slot is reset to zeros. */
  emptied: readonly number[];
  mended: number;
  checkpoints: ReadonlyMap<string, number>;
  readonly packFiles: PackFiles;
}

/**
 * Opens a directory created by `formatLog`. Syncs the files before trusting them, because a killed process can leave
 * writes that are readable but not durable. Rewrites stale superblock copies and missing header records.
 */
export function openLog(options: OpenOptions, done: (result: Result<OpenedLog, LogError>) => void): void {
  const { disk } = options;
  disk.list((files) => {
    if (!files.ok) return done(err(diskFailure(files.error)));
    if (!files.value.includes(superblockFile)) return done(err(notFormatted(files.value)));
    openSuperblock(options, files.value, (superblock, badCopies) => {
      if (!superblock.ok) return done(superblock);
      const opening = beginOpening(options, files.value, superblock.value);
      opening.mended += badCopies;
      inTurn<LogError>(
        [
          (next) => removeLeftovers(opening, next),
          (next) => listCheckpoints(opening, next),
          (next) => loadPacks(opening, next),
          (next) => syncFiles(opening, next),
          (next) => readHeaders(opening, next),
          (next) => scanLogFiles(opening, next),
          (next) => repairHeaders(opening, next),
          // Clear torn writes before recording later prepares. After a crash in between, they would look like damage in
          // the middle of the log.
          (next) => clearTornWrites(opening, next),
          (next) => writeHeaders(opening, next),
        ],
        (result) => done(result.ok ? ok(openedLog(opening)) : result),
      );
    });
  });
}

function beginOpening(options: OpenOptions, files: readonly string[], superblock: Superblock): Opening {
  const { geometry, trim } = superblock;
  const found = new SlotScan(geometry, options, trim.op, options);
  const trimmed = files.filter((file) => isTrimmed(file, geometry, trim));
  const kept = files.filter((file) => !trimmed.includes(file));
  const isHeld = (options.hold?.afterOp ?? null) !== null;
  return {
    options,
    files: kept,
    trimmed: isHeld ? [] : trimmed,
    held: isHeld ? trimmed : [],
    superblock,
    found,
    repairs: [],
    emptied: [],
    mended: 0,
    checkpoints: new Map(),
    packFiles: new PackFiles(options, 'owner'),
  };
}

function notFormatted(files: readonly string[]): LogError {
  const traces = files.filter((file) => parseFileName(file) !== null);
  const detail = traces.length > 0 ? ' (a format was interrupted, or the superblock was removed)' : '';
  return {
    kind: 'not-formatted',
    message: `The directory has no ${superblockFile}${detail}. For a new node, run "kimberlite format" once. If this node had data, check that its volume is mounted. If the data is lost, run "kimberlite recover", never format.`,
  };
}

function openSuperblock(
  options: OpenOptions,
  files: readonly string[],
  opened: (result: Result<Superblock, LogError>, badCopies: number) => void,
): void {
  const { disk, hasher } = options;
  const done = (result: Result<Superblock, LogError>): void => opened(result, 0);
  assert(files.includes(superblockFile), 'the superblock is in the directory');
  withDisk((next) => disk.sync(superblockFile, next))((synced) => {
    if (!synced.ok) return done(synced);
    readSuperblockCopies(disk, hasher, (copies) => {
      if (!copies.ok) return done(copies);
      const chosen = chooseSuperblock(copies.value);
      if (!chosen.ok) return done(chosen);
      const foreign = checkOwner(chosen.value, options.cluster, options.replica);
      if (foreign !== null) return done(err(foreign));
      if (copies.value.some((copy) => isStale(copy, chosen.value))) options.mark?.('superblock-copy-rewritten');
      const bad = copies.value.filter(({ state }) => state === 'bad').length;
      rewriteStaleCopies(disk, hasher, copies.value, chosen.value, (result) =>
        opened(result.ok ? chosen : result, bad),
      );
    });
  });
}

function checkOwner(superblock: Superblock, cluster: ClusterId, replica: number): LogError | null {
  if (superblock.cluster !== cluster) {
    const message = `The directory belongs to cluster ${superblock.cluster}, but this node is configured for ${cluster}. Check clusterId and dataDir.`;
    return { kind: 'foreign-cluster', message, file: superblockFile };
  }
  if (superblock.replica !== replica) {
    const message = `The directory belongs to replica ${superblock.replica}, but this node is replica ${replica}. Check replica and dataDir.`;
    return { kind: 'foreign-replica', message, file: superblockFile };
  }
  return null;
}

function removeLeftovers({ options, files, trimmed }: Opening, done: Done<LogError>): void {
  const { disk } = options;
  const unfinished = files.filter((file) => parseFileName(file)?.type === 'unfinished');
  if (unfinished.length > 0) options.mark?.('unfinished-file-removed');
  if (trimmed.length > 0) options.mark?.('trimmed-file-removed');
  const leftovers = [...unfinished, ...trimmed];
  // Sync the directory even without leftovers, because the name of a file in use may not be durable yet.
  inTurn<LogError>(
    [
      (next) => eachInTurn(leftovers, (file, finished) => withDisk((end) => disk.remove(file, end))(finished), next),
      withDisk((next) => disk.syncDirectory(next)),
    ],
    done,
  );
}

/** Lists names and sizes only. A checkpoint is checked when it is read. */
function listCheckpoints(opening: Opening, done: Done<LogError>): void {
  listCheckpointFiles(opening.options.disk, opening.files, (listed) => {
    if (!listed.ok) return done(err(diskFailure(listed.error)));
    opening.checkpoints = listed.value;
    done(ok(undefined));
  });
}

/** Reads only the indexes. A segment is checked when it is read. */
function loadPacks({ packFiles, files }: Opening, done: Done<LogError>): void {
  runJob(packFiles.load(files), (loaded) => done(loaded.ok ? ok(undefined) : loaded));
}

const numberedFiles = (files: readonly string[]): { readonly kind: FileKind; readonly sequence: number }[] =>
  (['headers', 'segment'] as const).flatMap((kind) => sequencesOf(files, kind).map((sequence) => ({ kind, sequence })));

/** Syncs the files before trusting them: a killed process can leave writes that are readable but not durable. */
function syncFiles({ options, files }: Opening, done: Done<LogError>): void {
  const sync = ({ kind, sequence }: { kind: FileKind; sequence: number }, finished: Done<LogError>): void =>
    withDisk((end) => options.disk.sync(fileName(kind, sequence), end))(finished);
  eachInTurn(numberedFiles(files), sync, done);
}

const damaged = (file: string, message: string): LogError => ({ kind: 'damaged', message, file });

/** Checks the size and file header. A damaged header is rewritten, because its fields are known from elsewhere. */
function openNumbered(opening: Opening, kind: FileKind, sequence: number, done: Done<LogError>): void {
  const { options, superblock } = opening;
  const { disk } = options;
  const file = fileName(kind, sequence);
  const sizeBytes = fileSizeBytes(superblock.geometry, kind);
  const expected = { kind, sequence, sizeBytes };
  disk.size(file, (size) => {
    if (!size.ok) return done(err(diskFailure(size.error)));
    if (size.value !== sizeBytes) {
      return done(
        err(damaged(file, `${file} has ${size.value} bytes and should have ${sizeBytes}. Replace this replica.`)),
      );
    }
    readTolerant(disk, file, 0, blockBytes, (read) => {
      if (!read.ok) return done(err(diskFailure(read.error)));
      const verdict = checkFileHeader(read.value, expected, options);
      if (verdict === 'intact') return done(ok(undefined));
      if (verdict === 'foreign')
        return done(
          err(
            damaged(
              file,
              `${file} was renamed or belongs to another replica or cluster. Restore the original file, or replace this replica.`,
            ),
          ),
        );
      if (verdict === 'version') {
        return done(
          err({
            kind: 'version',
            message: `${file} has an unsupported format version. Run the Kimberlite release that wrote it.`,
            file,
          }),
        );
      }
      options.mark?.('file-header-rewritten');
      opening.mended += 1;
      const header = encodeFileHeader(expected, options);
      inTurn<LogError>(
        [withDisk((next) => disk.write(file, 0, header, next)), withDisk((next) => disk.sync(file, next))],
        done,
      );
    });
  });
}

function readHeaders(opening: Opening, done: Done<LogError>): void {
  const { options, files, superblock, found } = opening;
  const sequences = sequencesOf(files, 'headers');
  const { geometry, trim } = superblock;
  const lowest = headerPlace(geometry, trim.op).sequence;
  const gap = sequences.findIndex((sequence, i) => sequence !== lowest + i);
  // A trim beyond the highest headers file leaves none. If prepares exist, their scan reports the missing file.
  const isMissing = sequences.length === 0 ? trim.op === 1 : gap >= 0;
  if (isMissing) {
    const file = fileName('headers', lowest + Math.max(0, gap));
    return done(err(damaged(file, `${file} is missing. Restore it, or replace this replica.`)));
  }
  const readOne = (sequence: number, finished: Done<LogError>): void => {
    const lengthBytes = superblock.geometry.headerSlots * headerRecordBytes;
    openNumbered(opening, 'headers', sequence, (opened) => {
      if (!opened.ok) return finished(opened);
      readTolerant(options.disk, fileName('headers', sequence), blockBytes, lengthBytes, (read) => {
        if (!read.ok) return finished(err(diskFailure(read.error)));
        found.addHeaders(sequence, read.value);
        finished(ok(undefined));
      });
    });
  };
  eachInTurn(sequences, readOne, (result) => {
    opening.emptied = found.emptyStray();
    opening.mended += opening.emptied.length;
    if (opening.emptied.length > 0) options.mark?.('stray-bits-cleared');
    done(result);
  });
}

function scanLogFiles(opening: Opening, done: Done<LogError>): void {
  const { options, files, superblock, found } = opening;
  const sizeBytes = superblock.geometry.segmentBytes;
  let orphan: LogError | null = null;
  const scan = (logFile: number, finished: Done<LogError>): void => {
    const visitor = {
      claim: (offset: number) => found.claim(logFile, offset),
      onDamage: (damage: Damage) => void found.damage.push(damage),
      onRecord: ({ header }: Prepare, place: Location) => {
        const { op } = header;
        found.noteUsed(logFile, place.offset + recordBytes(place.lengthBytes));
        found.ages.note(logFile, header);
        if (op < found.lowest) return;
        if (found.hasHeadersFor(op)) return found.noteIntact(header, place);
        const file = fileName('headers', headerPlace(superblock.geometry, op).sequence);
        orphan = damaged(file, `${file} is missing, and op ${op} is in the log. Restore it, or replace this replica.`);
      },
    };
    openNumbered(opening, 'segment', logFile, (opened) => {
      if (!opened.ok) return finished(opened);
      withDisk((end) => scanLogFile({ disk: options.disk, logFile, sizeBytes, identity: options, visitor }, end))(
        finished,
      );
    });
  };
  const logFiles = sequencesOf(files, 'segment');
  const { trim } = superblock;
  if (logFiles.length === 0) {
    const file = fileName('segment', trim.segment);
    return done(err(damaged(file, `${file} is missing. Restore it, or replace this replica.`)));
  }
  eachInTurn(logFiles, scan, (result) => {
    done(result.ok && orphan !== null ? err(orphan) : result);
  });
}

/** Rebuilds a header record in memory from the prepare at `repair.place`, which the scan has just found intact. */
function repairHeader(opening: Opening, repair: HeaderRepair, done: Done<LogError>): void {
  const { options, found } = opening;
  const { disk } = options;
  const frame = 64;
  disk.read(fileName('segment', repair.place.segment), repair.place.offset, blockBytes, (read) => {
    if (!read.ok) return done(err(diskFailure(read.error)));
    if (found.header(repair.op).state === 'bad') opening.mended += 1;
    found.repair(repair, read.value.subarray(frame));
    done(ok(undefined));
  });
}

/**
 * Writes the block that holds the header records of `ops`, with new records for those in `changed`. It writes the whole
 * block, because a partial write to an unreadable block fails.
 */
function writeRecords(
  { options, superblock, found }: Opening,
  ops: readonly [number, ...number[]],
  changed: ReadonlySet<number>,
  done: Done<LogError>,
): void {
  const { disk } = options;
  const { sequence, offset, bytes } = found.recordsBlock(ops[0]);
  const file = fileName('headers', sequence);
  disk.read(file, offset, blockBytes, (read) => {
    const own = ops.filter((op) => changed.has(op));
    if (read.ok && own.length === 0) return done(ok(undefined));
    // A block that the scan could not read may be readable now. If so, use its real contents instead of the filler
    // bytes that the scan substituted.
    const block = read.ok ? read.value.slice() : bytes;
    for (const op of own) {
      const at = headerPlace(superblock.geometry, op).offset - offset;
      block.set(bytes.subarray(at, at + headerRecordBytes), at);
    }
    withDisk((end) => disk.write(file, offset, block, end))(done);
  });
}

function repairHeaders(opening: Opening, done: Done<LogError>): void {
  opening.repairs = opening.found.planRepairs();
  eachInTurn(opening.repairs, (repair, finished) => repairHeader(opening, repair, finished), done);
}

function writeHeaders(opening: Opening, done: Done<LogError>): void {
  const { options, superblock, found, repairs } = opening;
  const changed = new Set([...repairs.map(({ op }) => op), ...opening.emptied]);
  // Also rewrite the blocks of header records that could not be repaired. Such a block may be unreadable, and a later
  // partial write to it would fail unless the whole block is written first.
  const blocks = new Map<string, [number, ...number[]]>();
  for (const op of new Set([...changed, ...found.damagedRecords()])) {
    const { sequence, offset } = headerPlace(superblock.geometry, op);
    const block = `${sequence} ${Math.floor(offset / blockBytes)}`;
    const ops = blocks.get(block);
    if (ops === undefined) blocks.set(block, [op]);
    else ops.push(op);
  }
  const touched = new Set([...blocks.values()].map(([op]) => headerPlace(superblock.geometry, op).sequence));
  inTurn<LogError>(
    [
      (next) => eachInTurn([...blocks.values()], (ops, end) => writeRecords(opening, ops, changed, end), next),
      (next) =>
        eachInTurn(
          [...touched],
          (sequence, finished) => withDisk((end) => options.disk.sync(fileName('headers', sequence), end))(finished),
          next,
        ),
    ],
    done,
  );
}

function clearTornWrites({ options, found }: Opening, done: Done<LogError>): void {
  const { disk } = options;
  const torn = new Set(found.clearable());
  if (torn.size > 0) options.mark?.('torn-write-cleared');
  if (torn.size < found.damage.length) options.mark?.('damage-left-alone');
  for (const damage of found.damage) {
    if (torn.has(damage)) continue;
    found.noteUsed(damage.segment, damage.offset + damage.lengthBytes);
    found.ages.noteDamage(damage.segment);
  }
  const clear = (damage: Damage): Task<LogError> =>
    withDisk((end) =>
      disk.write(fileName('segment', damage.segment), damage.offset, new Uint8Array(damage.lengthBytes), end),
    );
  const sync = (logFile: number): Task<LogError> => withDisk((end) => disk.sync(fileName('segment', logFile), end));
  const logFiles = new Set([...torn].map((damage) => damage.segment));
  inTurn([...[...torn].map(clear), ...[...logFiles].map(sync)], done);
}

function openedLog({ options, files, held, superblock, found, mended, checkpoints, packFiles }: Opening): OpenedLog {
  const { geometry, trim } = superblock;
  // Count the space of damaged prepares as used, so that appends do not overwrite it. One that reads as zeros looks
  // like free space, and only its header record shows otherwise.
  const logFiles = sequencesOf(files, 'segment');
  const damaged = found.damagedPlaces();
  for (const { segment: logFile, offset, lengthBytes } of damaged.values()) {
    // A missing log file has no used space, and may be created again.
    if (logFiles.includes(logFile)) found.noteUsed(logFile, offset + recordBytes(lengthBytes));
  }
  const unplaced = found.damagedRecords().map((op) => [op, null] as const);
  const lost = new LostPrepares(found.index, new Map<number, Location | null>([...damaged, ...unplaced]));
  // Resume appends after the last missing log file, or they would run into the gap.
  const unbroken = logFiles.findLast((sequence) => !logFiles.includes(sequence - 1)) ?? trim.segment;
  const logFile = Math.max(unbroken, ...found.usedEnd.keys());
  const headers = sequencesOf(files, 'headers');
  const lowestHeaders = headerPlace(geometry, trim.op).sequence;
  const log = new OpenLog({
    identity: options,
    superblock,
    index: found.index,
    lost,
    ages: found.ages,
    logFile,
    offset: found.usedEnd.get(logFile) ?? blockBytes,
    existing: {
      segment: { lowest: trim.segment, highest: Math.max(trim.segment - 1, ...logFiles) },
      headers: { lowest: lowestHeaders, highest: headers.at(-1) ?? lowestHeaders - 1 },
    },
    checkpoints,
    heldFiles: held,
    packFiles,
    ...options,
  });
  let source: SlotScan | null = found;
  const recover = (wanted: Wanted): ReturnType<typeof recoverLog> => {
    assert(source !== null, 'a log is recovered once');
    const { highest, lowest } = source;
    const slots = source;
    source = null;
    const { header, body, aside } = {
      header: (op: number) => slots.header(op),
      body: (op: number) => slots.body(op),
      aside: (op: number) => slots.aside(op)?.header ?? null,
    };
    const recovered = recoverLog({ lowest, highest, header, body, aside }, wanted);
    for (const { op, id, state } of recovered.slots) {
      const whole = state === 'durable' ? slots.aside(op) : null;
      if (whole !== null && id !== null) slots.index.set(op, whole.place, id);
    }
    // Recovery covers only the slots above the checkpoint. Pass damaged prepares up to the checkpoint to the scrub,
    // which reports them.
    for (const [op, place] of damaged) {
      const record = slots.header(op);
      if (op <= (wanted.base?.op ?? 0) && record.state === 'header') lost.add(op, record.header.id, place);
    }
    if (recovered.slots.some((slot) => slot.state === 'faulty')) options.mark?.('slot-faulty');
    if (recovered.slots.some((slot) => slot.state === 'missing')) options.mark?.('slot-torn');
    if (!recovered.headCertain) options.mark?.('head-uncertain');
    return recovered;
  };
  return { superblock: superblock.payload, log, mended, recover };
}
