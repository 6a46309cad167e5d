import {
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  rmdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Prepare } from '@kimberlite/base';
import { type backupProtocol, createDirectory, lockDirectory } from '@kimberlite/node';
import { fail, syncPath } from '@kimberlite/tooling';
import { extendLog, markOf, openArchive, sizeOf } from './archive.ts';
import {
  type Base,
  baseFileName,
  type Catalog,
  hasBase,
  hasCatalog,
  isDataFile,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  type Range,
  unfinishedMarker,
  writeCatalog,
} from './catalog.ts';

/** Bounds what pruning copies, and what a replay reads before it reaches its base. */
const logFileBytesMax = 67_108_864;
/** The catalog only trails the last log file, whose later ops a reader finds by itself. */
const catalogEveryMs = 5000;

const emptyLog = (end: backupProtocol.OpMark): LogFile => ({ after: end, end, bytes: 0, state: null });
const emptyRange = (start: backupProtocol.OpMark): Range => ({ bases: [], logs: [emptyLog(start)], completeTo: 0 });

function removeDataFiles(path: string, keep: ReadonlySet<string> = new Set()): void {
  const names = readdirSync(path).filter((name) => isDataFile(name) && !keep.has(name));
  for (const name of names) rmSync(join(path, name));
  if (names.length > 0) syncPath(path);
}

/** Locks the directory of a new or existing archive. Releasing it removes a new archive that never got a catalog. */
export async function claimDirectory(path: string): Promise<() => Promise<void>> {
  const isNew = !existsSync(path);
  if (isNew) await createDirectory(path);
  else if (existsSync(join(path, 'superblock'))) {
    const fix = 'Give an empty directory for the backup, or copy this one with `kimberlite backup DIR OUT`.';
    throw fail('BackupExists', `${path} is a node's data directory, or a copy of one.`, fix);
  }
  const lock = await lockDirectory(path);
  if (!lock.ok) {
    if (lock.error.kind !== 'in-use') throw fail('BackupFailed', lock.error.message);
    const holder = lock.error.pid === undefined ? 'another process' : `process ${lock.error.pid}`;
    throw fail('DirectoryInUse', `${path} is in use by ${holder}.`, 'Stop that backup, or choose another directory.');
  }
  const marker = join(path, unfinishedMarker);
  // A volume has `lost+found`, and some systems lock with a file.
  const others = readdirSync(path).filter((name) => name !== 'lost+found' && name !== 'lock');
  if (others.length > 0 && !hasCatalog(path) && !existsSync(marker)) {
    await lock.value.release();
    throw fail('BackupExists', `${path} is not empty.`, 'Choose a new or empty directory.');
  }
  return async () => {
    const isUnfinished = !hasCatalog(path);
    if (isUnfinished) removeDataFiles(path);
    rmSync(marker, { force: true });
    await lock.value.release();
    if (isNew && isUnfinished && readdirSync(path).length === 0) rmdirSync(path);
  };
}

/**
 * Appends to an archive in a claimed directory. Its methods are synchronous, so the tasks that share it never see a partial
 * change. `catalog` names only durable bytes, and is stored once it has a base.
 */
export class ArchiveWriter {
  readonly path: string;
  readonly catalog: Catalog;
  /** A node has continued the hash chain since this writer was opened, and none has contradicted it since. */
  isContinued = false;
  private savedAtMs = 0;

  private constructor(path: string, catalog: Catalog) {
    this.path = path;
    this.catalog = catalog;
  }

  static create(path: string, { origin, firstOp, start }: backupProtocol.Offer): ArchiveWriter {
    writeFileSync(join(path, unfinishedMarker), '', { mode: 0o600 });
    syncPath(path);
    removeDataFiles(path);
    const flags = { hasMetOtherLog: false, isUnverified: false };
    const writer = new ArchiveWriter(path, { origin, firstOp, ...flags, retainMs: null, ranges: [emptyRange(start)] });
    writer.cutFile(writer.log);
    return writer;
  }

  /** Clears what a crash left. `warn` is called if the last file has lost durable bytes. */
  static async resume(path: string, warn: (text: string) => void): Promise<ArchiveWriter> {
    const writer = new ArchiveWriter(path, (await openArchive(path)).catalog);
    writer.removeUnlisted();
    if ((sizeOf(path, logFileName(writer.log)) ?? 0) < writer.log.bytes) {
      warn(`${logFileName(writer.log)} has lost data. Fetching it again, if the cluster still has it.`);
      await writer.rewind(writer.log);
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

  /** The prepares must be committed and continue the log. They are durable when this returns. */
  append(prepares: readonly Prepare[]): void {
    const last = prepares.at(-1);
    if (last === undefined) return;
    if (this.log.bytes >= logFileBytesMax) this.startFile();
    const { log } = this;
    const bytes = Buffer.concat(prepares.map((prepare) => prepare.bytes));
    // Not 'a', which would create a deleted file again and go on as if nothing were lost.
    const file = openSync(join(this.path, logFileName(log)), constants.O_WRONLY | constants.O_APPEND);
    try {
      writeFileSync(file, bytes);
      fdatasyncSync(file);
    } finally {
      closeSync(file);
    }
    log.bytes += bytes.length;
    log.end = markOf(last.header);
    // It described the previous op, and a wrong clock may have put it after this one.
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

  /** Lists a verified base, in place of an earlier copy. */
  addBase(range: Range, base: Base): void {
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

  /** The stored catalog must be current, and no base may be in transfer. */
  removeUnlisted(): void {
    const listed = this.catalog.ranges.flatMap(({ bases, logs }) => [
      ...bases.map(baseFileName),
      ...logs.map(logFileName),
    ]);
    removeDataFiles(this.path, new Set(listed));
  }

  /** The first log file of the last range that has ops after `op` and cannot be read to its end. */
  async findDamagedLog(op: number): Promise<LogFile | undefined> {
    for (const log of this.range.logs.filter(({ end }) => end.op > op)) {
      const [endOp, intact] = [log.end.op, emptyLog(log.after)];
      await extendLog(this.path, intact);
      if (intact.end.op < endOp) return log;
    }
    return undefined;
  }

  /**
   * Moves the end of the last range back to the last intact op of one of its files. Each base after that op starts a new
   * range. No other task may use the writer meanwhile.
   */
  async rewind(log: LogFile): Promise<void> {
    const { range } = this;
    Object.assign(log, emptyLog(log.after));
    await extendLog(this.path, log);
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

  /** Creates the file or cuts it to its length, and syncs it: after `kill -9`, data can be readable without being durable. */
  private cutFile(log: LogFile): void {
    const file = join(this.path, logFileName(log));
    writeFileSync(file, '', { flag: 'a', mode: 0o600 });
    truncateSync(file, log.bytes);
    syncPath(file);
    syncPath(this.path);
  }
}
