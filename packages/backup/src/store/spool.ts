import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CliFailure, fail } from '@kimberlite/tooling';
import { ArchiveDamage, type ArchiveFiles } from '../archive/archive-files.ts';
import {
  type ArchivedBase,
  basesOf,
  type Catalog,
  filesOfBases,
  hasBase,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  packFileName,
} from '../archive/catalog.ts';
import { LocalFiles } from '../archive/local-files.ts';
import type { Destination } from './destination.ts';
import { isMissing, isStoreProblem } from '../objects/object-store.ts';
import { shipLog } from './ship-log.ts';
import { archiveIn, copyIntact } from './spool-files.ts';
import { objectsOf, type StoreWriter } from './store-writer.ts';
import { bytesOf, type Files, type Piece, splitCatalog, type Stored } from './stored-catalog.ts';
import { storedFiles } from './stored-files.ts';

const retryMs = 2000;
const warningEveryMs = 60_000;

export interface Claimed {
  readonly writer: StoreWriter;
  readonly stored: Stored;
}

export const spoolDamaged = (spoolPath: string, reason: string): CliFailure =>
  fail(
    'SpoolDamaged',
    `The spool ${spoolPath} cannot be used: ${reason}.`,
    'The stored backup is intact. Check this disk, and start again to continue from it.',
  );

const logsOf = ({ ranges }: Catalog): LogFile[] => ranges.flatMap(({ logs }) => logs);
const packFilesOf = (base: ArchivedBase | undefined): string[] => base?.segments?.packs.map(packFileName) ?? [];
const baseFilesOf = (catalog: Catalog): string[] => [...filesOfBases(basesOf(catalog)).keys()];

/**
 * A local archive whose files move on to a store. The archiver appends to it as to any other, so it never waits for the
 * store. A file is deleted here once the store's catalog names all of it, except for the newest base's packs.
 */
export class Spool {
  /** The directory of the local archive. */
  readonly path: string;
  readonly local: LocalFiles;
  readonly destination: Destination;
  private readonly claim: (signal: AbortSignal) => Promise<Claimed>;
  private readonly waitsOutProblems: boolean;
  private claiming: Promise<StoreWriter> | null = null;
  private shipping: Promise<unknown> = Promise.resolve();
  /** What the store has of each file, also if its catalog does not name it yet. */
  private pieces: Files = {};
  /** Files whose stored pieces must be replaced. */
  private readonly outdated = new Set<string>();
  /** The bases and packs that `storeAhead` is uploading or has uploaded, until `ship` lists them in the catalog. */
  private readonly ahead = new Map<string, { readonly piece: Piece; isStored: boolean }>();
  /**
   * Bases and packs that have been uploaded but still have a local copy. Any other local base or pack is still being
   * verified.
   */
  private readonly storedBases = new Set<string>();
  private index: { readonly text: string; readonly object: string } | null = null;
  private warnedAtMs = Number.NEGATIVE_INFINITY;
  /** The last op that the store's catalog names, if that is known. */
  storedOp: number | null = null;
  /** The last upload has succeeded, so the spool is no longer needed. */
  isEmptied = false;

  constructor(destination: Destination, claim: (signal: AbortSignal) => Promise<Claimed>, waitsOutProblems: boolean) {
    this.path = archiveIn(destination.spoolPath);
    this.local = new LocalFiles(this.path, destination.access.keys);
    this.destination = destination;
    this.claim = claim;
    this.waitsOutProblems = waitsOutProblems;
  }

  /** Claims the store on first use, because an archiver can start while the store is down. */
  writer(signal: AbortSignal): Promise<StoreWriter> {
    this.claiming ??= this.claim(signal).then(
      ({ writer, stored }) => {
        this.pieces = { ...stored.files };
        this.storedOp = stored.catalog && lastLog(lastRange(stored.catalog)).end.op;
        return writer;
      },
      (error) => {
        this.claiming = null;
        throw error;
      },
    );
    return this.claiming;
  }

  /** Reads a file from the spool, or else from the store. */
  files(signal: AbortSignal): ArchiveFiles {
    const { local } = this;
    const storedPieces = async (file: string): Promise<Piece[] | undefined> => {
      await this.writer(signal);
      return this.pieces[file];
    };
    const { store } = this.destination;
    return {
      async *read(file, start) {
        try {
          yield* local.read(file, start);
        } catch (error) {
          const pieces = isMissing(error) ? await storedPieces(file) : undefined;
          if (pieces === undefined) throw error;
          yield* storedFiles(store, { [file]: pieces }, signal).read(file, start);
        }
      },
      openPack: (file) => local.openPack(file),
      size: async (file) => (await local.size(file)) ?? bytesOf((await storedPieces(file)) ?? []),
    };
  }

  /** Reads a file from the store if it has been uploaded, even if the spool has a copy. */
  async storedFiles(signal: AbortSignal): Promise<ArchiveFiles> {
    await this.writer(signal);
    const pieces = { ...this.pieces };
    const stored = storedFiles(this.destination.store, pieces, signal);
    const sourceOf = (file: string): ArchiveFiles => (file in pieces ? stored : this.files(signal));
    return { read: (file, start) => sourceOf(file).read(file, start), size: (file) => sourceOf(file).size(file) };
  }

  /**
   * Prepares to truncate the log within the first of `logs`, by downloading that file if the spool lacks it. The stored
   * copies of all of `logs` are marked as outdated, since the later files are about to be dropped.
   */
  async reopen(logs: readonly [LogFile, ...LogFile[]], signal: AbortSignal): Promise<void> {
    const [log] = logs;
    if (!existsSync(join(this.path, logFileName(log))))
      await this.patiently(() => copyIntact(this.files(signal), log, this.local), signal);
    for (const each of logs) this.outdated.add(logFileName(each));
  }

  /** Makes the next upload replace the store's copies of those log files among `files` that are still here. */
  resendLogs(files: readonly string[]): Promise<unknown> {
    // Wait for any upload in progress, because it may delete the local file.
    this.shipping = this.shipping.then(() => {
      for (const file of files)
        if (file.startsWith('log-') && existsSync(join(this.path, file))) this.outdated.add(file);
    });
    return this.shipping;
  }

  /** Uploads bases and packs before the catalog lists them, so that they do not delay the log. */
  async storeAhead(files: readonly string[], signal: AbortSignal): Promise<void> {
    for (const file of files) {
      await this.patiently(async () => {
        const writer = await this.writer(signal);
        const bytes = (await this.local.size(file)) ?? 0;
        const upload = { piece: { object: writer.newName(file), bytes, level: 0 }, isStored: false };
        this.ahead.set(file, upload);
        await writer.store.write(upload.piece.object, this.local.read(file, 0), signal, bytes);
        upload.isStored = true;
      }, signal);
    }
  }

  /** Uploads everything that `catalog` lists at the time of the call, and then the catalog itself. */
  ship(catalog: Catalog, signal: AbortSignal, { isLast = false } = {}): Promise<void> {
    const shipped = this.shipping.then(async () => {
      while (!(await this.patiently(() => this.tryToShip(catalog, isLast, signal), signal)));
    });
    this.shipping = shipped.catch(() => {});
    return shipped;
  }

  /** Repeats `work` through any problem of the store, because an archiver that exits stops fetching the log. */
  private async patiently<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (;;) {
      signal.throwIfAborted();
      try {
        return await work();
      } catch (error) {
        if (!this.waitsOutProblems || !isStoreProblem(error)) throw error;
        // Do not warn of `StoreUnavailable`, because the code that retries each request has already done so.
        if (error.report.code !== 'StoreUnavailable' && performance.now() - this.warnedAtMs >= warningEveryMs) {
          this.warnedAtMs = performance.now();
          this.destination.warn(`${error.message}\nStill trying, and keeping the log in the spool.`);
        }
      }
      await sleep(retryMs, undefined, { signal });
    }
  }

  /**
   * Makes one attempt to upload the archive. Returns false if it must be repeated, because a file was pruned while it
   * waited for its upload.
   */
  private async tryToShip(live: Catalog, isLast: boolean, signal: AbortSignal): Promise<boolean> {
    const writer = await this.writer(signal);
    if (!live.ranges.some(hasBase)) return true;
    const catalog = structuredClone(live);
    try {
      await this.publish(writer, catalog, await this.upload(writer, catalog, signal), isLast, signal);
      return true;
    } catch (error) {
      if (!(error instanceof ArchiveDamage)) throw error;
      if (![...baseFilesOf(live), ...logsOf(live).map(logFileName)].includes(error.file)) return false;
      throw spoolDamaged(this.destination.spoolPath, error.describe());
    }
  }

  /**
   * Uploads the catalog's files that the store lacks. Each finished upload is recorded at once, so that a retry after a
   * failure does not repeat it.
   */
  private async upload(writer: StoreWriter, catalog: Catalog, signal: AbortSignal): Promise<Files> {
    const { pieces, ahead } = this;
    const [local, bases, logs] = [this.local, baseFilesOf(catalog), logsOf(catalog)];
    for (const file of this.outdated) delete pieces[file];
    this.outdated.clear();
    for (const file of bases) {
      const upload = ahead.get(file);
      if (upload?.isStored !== true) continue;
      pieces[file] = [upload.piece];
      this.storedBases.add(file);
      ahead.delete(file);
    }
    // Forget the early uploads of files that have since been deleted from the spool, because no catalog will list them.
    for (const file of ahead.keys()) if (!existsSync(join(this.path, file))) ahead.delete(file);
    // A base can be missing from `pieces` if an archiver ended between uploading it and uploading the catalog.
    for (const file of bases.filter((each) => pieces[each] === undefined)) {
      const bytes = await local.size(file);
      if (bytes === undefined) throw new ArchiveDamage(file, 0, 'the file is missing');
      pieces[file] = [{ object: await writer.put(file, local.read(file, 0), signal, bytes), bytes, level: 0 }];
      this.storedBases.add(file);
    }
    for (const log of logs) {
      const shipped = { log, pieces: pieces[logFileName(log)] ?? [], isOpen: log === logs.at(-1) };
      pieces[logFileName(log)] = await shipLog(writer, local, shipped, signal);
    }
    return Object.fromEntries([...bases, ...logs.map(logFileName)].map((file) => [file, pieces[file] ?? []]));
  }

  private async publish(writer: StoreWriter, catalog: Catalog, files: Files, isLast: boolean, signal: AbortSignal) {
    const { index: text, tail } = splitCatalog(catalog, files);
    const isNew = this.index?.text !== text;
    if (this.index === null || isNew)
      this.index = { text, object: await writer.put('index', [Buffer.from(text)], signal) };
    const index = this.index.object;
    const kept = (): string[] => [
      index,
      ...objectsOf(files),
      ...[...this.ahead.values()].map(({ piece }) => piece.object),
    ];
    const activeAtMs = isLast ? null : Date.now();
    await writer.publish({ content: { type: 'archive', index, tail }, activeAtMs }, kept, signal);
    this.pieces = files;
    this.storedOp = tail.log.end.op;
    this.isEmptied = isLast;
    const bases = basesOf(catalog);
    const closed = new Set([
      ...this.storedBases,
      ...bases.flatMap(packFilesOf),
      ...logsOf(catalog).slice(0, -1).map(logFileName),
    ]);
    for (const file of packFilesOf(bases.at(-1))) closed.delete(file);
    for (const file of readdirSync(this.path)) if (closed.has(file)) rmSync(join(this.path, file), { force: true });
    this.storedBases.clear();
  }
}
