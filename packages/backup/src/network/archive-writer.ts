import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Prepare } from '@kimberlite/base';
import type { backupProtocol } from '@kimberlite/node';
import { syncPath } from '@kimberlite/tooling';
import { neverAborted } from '../objects/object-store.ts';
import type { Spool } from '../store/spool.ts';
import { ArchiveDamage, type ArchiveFiles, readPrepares } from '../archive/archive-files.ts';
import { extendLog, markOf, openArchive } from '../archive/archive.ts';
import {
  type ArchivedBase,
  type Catalog,
  filesOfBases,
  firstLog,
  hasBase,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  type Range,
  unfinishedMarker,
  writeCatalog,
} from '../archive/catalog.ts';
import { removeDataFiles } from '../archive/claim-directory.ts';
import { LocalFiles } from '../archive/local-files.ts';

/**
 * The size at which a new log file is started. It bounds what pruning copies, and what a replay reads before it reaches
 * its base.
 */
const logFileBytesMax = 67_108_864;
/**
 * How often the catalog is saved. It may lag behind the last log file, because a reader finds that file's later ops by
 * itself.
 */
const catalogEveryMs = 5000;

const emptyLog = (end: backupProtocol.OpMark): LogFile => ({ after: end, end, bytes: 0, state: null });
const emptyRange = (start: backupProtocol.OpMark): Range => ({ bases: [], logs: [emptyLog(start)], completeTo: 0 });

/**
 * Appends to an archive in a claimed directory. Its methods are synchronous, so the tasks that share it never see a
 * partial change. `catalog` names only durable bytes, and is stored once it has a base.
 */
export class ArchiveWriter {
  readonly path: string;
  readonly catalog: Catalog;
  /** Set if the directory is a spool, whose older files are in a store. */
  readonly spool: Spool | undefined;
  /** The files that are in the directory. */
  readonly local: LocalFiles;
  /** A node has continued the hash chain since this writer was opened, and none has contradicted it since. */
  isContinued = false;
  /** The bytes appended since this writer was opened. */
  appendedBytes = 0;
  /** Counts the times that a node has continued or confirmed the log, which an idle one does every second. */
  receipts = 0;
  private savedAtMs = 0;

  private constructor(path: string, catalog: Catalog, spool: Spool | undefined) {
    this.spool = spool;
    this.path = path;
    this.catalog = catalog;
    this.local = spool?.local ?? new LocalFiles(path);
  }

  static create(path: string, { origin, firstOp, start }: backupProtocol.Offer, spool?: Spool): ArchiveWriter {
    writeFileSync(join(path, unfinishedMarker), '', { mode: 0o600 });
    syncPath(path);
    removeDataFiles(path);
    const flags = { hasMetOtherLog: false, isUnverified: false };
    const writer = new ArchiveWriter(
      path,
      { origin, firstOp, ...flags, retainMs: null, ranges: [emptyRange(start)] },
      spool,
    );
    writer.cutFile(writer.log);
    return writer;
  }

  /**
   * Opens an existing archive for appending, and cleans up after a crash. `warn` is called if the last log file is
   * shorter than the catalog says.
   */
  static async resume(path: string, warn: (text: string) => void, spool?: Spool): Promise<ArchiveWriter> {
    const { catalog } = await openArchive(path, spool?.destination.access.keys);
    const writer = new ArchiveWriter(path, catalog, spool);
    writer.removeUnlisted();
    if (((await writer.local.size(logFileName(writer.log))) ?? 0) < writer.log.bytes) {
      warn(`${logFileName(writer.log)} has lost data. Fetching it again, if the cluster still has it.`);
      await writer.rewind(writer.log, neverAborted);
    }
    writer.cutFile(writer.log);
    return writer;
  }

  get range(): Range {
    return lastRange(this.catalog);
  }

  get log(): LogFile {
    return lastLog(this.range);
  }

  get isRestorable(): boolean {
    return this.catalog.ranges.some(hasBase);
  }

  files(signal: AbortSignal): ArchiveFiles {
    return this.spool?.files(signal) ?? this.local;
  }

  /** Appends prepares, which must be committed and continue the log. They are durable when this returns. */
  append(prepares: readonly Prepare[]): void {
    const last = prepares.at(-1);
    if (last === undefined) return;
    if (this.log.bytes >= logFileBytesMax) this.startFile();
    const { log } = this;
    const bytes = Buffer.concat(prepares.map((prepare) => prepare.bytes));
    this.local.append(logFileName(log), log.bytes, bytes);
    log.bytes += bytes.length;
    this.appendedBytes += bytes.length;
    log.end = markOf(last.header);
    // `completeTo` was a time at which the previous op was still the cluster's last. Reset it, because a wrong clock
    // may have put it after the new op's timestamp.
    this.range.completeTo = 0;
    this.noteHistory('same');
  }

  /** Records the cluster's state at the last appended op. */
  noteProgress({ op, firstOp, position, stateHash, completeTo }: backupProtocol.Progress): void {
    this.log.state = { op, position, stateHash };
    if (completeTo > 0) this.range.completeTo = Math.min(completeTo, Date.now() * 1000);
    this.noteHistory('same');
    const isNews = firstOp !== null && firstOp !== this.catalog.firstOp;
    if (isNews) this.catalog.firstOp = firstOp;
    if (isNews || performance.now() - this.savedAtMs >= catalogEveryMs) this.save();
  }

  /** Records whether a node's log continues the hash chain, so that a restart does not forget a contradiction. */
  noteHistory(history: 'same' | 'other'): void {
    this.isContinued = history === 'same';
    if (this.isContinued) this.receipts += 1;
    if (this.catalog.hasMetOtherLog === !this.isContinued) return;
    this.catalog.hasMetOtherLog = !this.isContinued;
    this.save();
  }

  /** Continues the log in a new file. */
  startFile(): void {
    const log = emptyLog(this.log.end);
    this.cutFile(log);
    this.range.logs.push(log);
    this.save();
  }

  /** Continues the log after `start`, in a range that needs its own base. */
  skipTo(start: backupProtocol.OpMark): void {
    if (this.range.completeTo >= start.timestamp) this.range.completeTo = 0;
    const range = emptyRange(start);
    this.cutFile(lastLog(range));
    this.catalog.ranges.push(range);
    this.save();
  }

  /** Adds a verified base to the catalog. It replaces any base of the range at the same or a later op. */
  addBase(range: Range, base: ArchivedBase): void {
    range.bases = [...range.bases.filter(({ op }) => op < base.op), base];
    this.catalog.isUnverified = false;
    this.save();
  }

  noteUnverified(): void {
    this.catalog.isUnverified = true;
    this.save();
  }

  save(): void {
    if (!this.isRestorable) return;
    writeCatalog(this.path, this.catalog);
    rmSync(join(this.path, unfinishedMarker), { force: true });
    this.savedAtMs = performance.now();
  }

  /**
   * Deletes the data files that the catalog does not list. The stored catalog must be current, and no base may be in
   * transfer.
   */
  removeUnlisted(): void {
    const listed = this.catalog.ranges.flatMap(({ bases, logs }) => [
      ...filesOfBases(bases).keys(),
      ...logs.map(logFileName),
    ]);
    removeDataFiles(this.path, new Set(listed));
  }

  /** The id of the archive's oldest op. Null if it has none, or that is damaged. */
  async oldestId(signal: AbortSignal): Promise<string | null> {
    const log = firstLog(this.catalog.ranges[0] ?? this.range);
    try {
      for await (const { prepare } of readPrepares(this.files(signal), log)) return prepare.header.id;
    } catch (error) {
      if (!(error instanceof ArchiveDamage)) throw error;
    }
    return null;
  }

  /** The first log file of the last range that has ops after `op` and cannot be read to its end. */
  async findDamagedLog(op: number, signal: AbortSignal): Promise<LogFile | undefined> {
    for (const log of this.range.logs.filter(({ end }) => end.op > op)) {
      const [endOp, intact] = [log.end.op, emptyLog(log.after)];
      await extendLog(this.files(signal), intact);
      if (intact.end.op < endOp) return log;
    }
    return undefined;
  }

  /**
   * Moves the end of the last range back to the last intact op of one of its files. Each base after that op starts a
   * new range. No other task may use the writer meanwhile.
   */
  async rewind(log: LogFile, signal: AbortSignal): Promise<void> {
    const { range } = this;
    await this.spool?.reopen([log, ...range.logs.slice(range.logs.indexOf(log) + 1)], signal);
    Object.assign(log, emptyLog(log.after));
    await extendLog(this.local, log);
    const later = range.bases.filter(({ op }) => op > log.end.op);
    range.bases = range.bases.filter(({ op }) => op <= log.end.op);
    range.logs = range.logs.slice(0, range.logs.indexOf(log) + 1);
    range.completeTo = 0;
    const ranges = later.map((base) => ({ ...emptyRange(markOf(base)), bases: [base] }));
    for (const each of [range, ...ranges]) this.cutFile(lastLog(each));
    this.catalog.ranges.push(...ranges);
    this.save();
    this.removeUnlisted();
  }

  private cutFile(log: LogFile): void {
    this.local.cut(logFileName(log), log.bytes);
  }
}
