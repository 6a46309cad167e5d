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
import { fail } from '../failure.ts';
import { syncPath } from '../offline/sync-path.ts';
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
 * Appends to an archive in a claimed directory. Its methods are synchronous, so the tasks that share it never see a half
 * change. `catalog` names only durable bytes, and is stored once it has a base.
 */
export class ArchiveWriter {
  readonly path: string;
  readonly catalog: Catalog;
  private savedAtMs = 0;

  private constructor(path: string, catalog: Catalog) {
    this.path = path;
    this.catalog = catalog;
  }

  static create(path: string, { origin, start }: backupProtocol.Offer): ArchiveWriter {
    writeFileSync(join(path, unfinishedMarker), '', { mode: 0o600 });
    syncPath(path);
    removeDataFiles(path);
    const writer = new ArchiveWriter(path, { origin, retainMs: null, ranges: [emptyRange(start)] });
    writer.cutFile(writer.log);
    return writer;
  }

  /** Clears what a crash left. `warn` is called if the last file has lost durable bytes. */
  static async resume(path: string, warn: (text: string) => void): Promise<ArchiveWriter> {
    const writer = new ArchiveWriter(path, (await openArchive(path)).catalog);
    writer.removeUnlisted();
    if ((sizeOf(path, logFileName(writer.log)) ?? 0) < writer.log.bytes) {
      warn(`${logFileName(writer.log)} has lost data. Fetching it again, if the cluster still has it.`);
      await writer.rewind();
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
  }

  /** Records the cluster's state at the last appended op. */
  noteProgress({ op, position, stateHash, completeTo }: backupProtocol.Progress): void {
    this.log.state = { op, position, stateHash };
    this.range.completeTo = Math.max(this.range.completeTo, completeTo);
    if (performance.now() - this.savedAtMs >= catalogEveryMs) this.save();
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
    const range = emptyRange(start);
    this.cutFile(lastLog(range));
    this.catalog.ranges.push(range);
    this.save();
  }

  /** Lists a verified base, in place of an earlier copy. */
  addBase(range: Range, base: Base): void {
    range.bases = [...range.bases.filter(({ op }) => op < base.op), base];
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

  /** Moves the end of the log back to the last intact op of its file. A base after that op starts a new range. */
  private async rewind(): Promise<void> {
    const { range, log } = this;
    Object.assign(log, emptyLog(log.after));
    await extendLog(this.path, log);
    range.completeTo = 0;
    const newest = range.bases.at(-1);
    if (newest !== undefined && newest.op > log.end.op) {
      range.bases = range.bases.filter(({ op }) => op <= log.end.op);
      this.cutFile(log);
      this.catalog.ranges.push({ ...emptyRange(markOf(newest)), bases: [newest] });
    }
    this.save();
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
