import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { CliFailure, syncPath } from '@kimberlite/tooling';
import { ArchiveDamage, type ArchiveFiles, readIntactBytes } from '../archive/archive-files.ts';
import { openArchive } from '../archive/archive.ts';
import {
  type Catalog,
  filesOfBases,
  hasCatalog,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  writeCatalog,
} from '../archive/catalog.ts';
import { LocalFiles } from '../archive/local-files.ts';
import type { Destination } from './destination.ts';
import { randomName } from './store-writer.ts';
import { bytesOf, type Stored } from './stored-catalog.ts';

// A spool is the local directory in which files wait for their upload. It holds:
// - `archive`: an archive without the files that the store already has.
// - `id`: the spool's id, which the store's catalog also records until a writer with another spool takes over.
// - `unsent-…`: a former `archive` that could not be continued, until `keepUnsent` has saved or deleted it.

export const archiveIn = (spoolPath: string): string => join(spoolPath, 'archive');
const idIn = (spoolPath: string): string => join(spoolPath, 'id');

const setAsidePrefix = 'unsent-';
const keptPrefix = 'kimberlite-';

const openLogOf = (catalog: Catalog): LogFile => lastLog(lastRange(catalog));

export const spoolIdIn = (spoolPath: string): string | null =>
  existsSync(idIn(spoolPath)) ? readFileSync(idIn(spoolPath), 'utf8') : null;

export interface FoundSpool {
  readonly id: string;
  readonly catalog: Catalog;
}

/** What an earlier archiver has left, if it can be extended. */
export async function findSpool({ spoolPath, access }: Destination): Promise<FoundSpool | null> {
  const path = archiveIn(spoolPath);
  const id = spoolIdIn(spoolPath);
  if (id === null || !hasCatalog(path)) return null;
  try {
    const { catalog } = await openArchive(path, access.keys);
    return existsSync(join(path, logFileName(openLogOf(catalog)))) ? { id, catalog } : null;
  } catch (error) {
    if (error instanceof CliFailure) return null;
    throw error;
  }
}

/** Whether the spool reaches as far as the store, and the two together have each of its files. */
export function continuesStored(spoolPath: string, catalog: Catalog, stored: Stored): boolean {
  if (stored.catalog !== null && openLogOf(catalog).end.op < openLogOf(stored.catalog).end.op) return false;
  const has = (file: string, bytes: number): boolean =>
    bytesOf(stored.files[file] ?? []) >= bytes || existsSync(join(archiveIn(spoolPath), file));
  return catalog.ranges.every(
    ({ bases, logs }) =>
      [...filesOfBases(bases)].every(([file, bytes]) => has(file, bytes)) &&
      logs.every((log) => has(logFileName(log), log.bytes)),
  );
}

/** Copies a log file up to its first damaged op. */
export async function copyIntact(files: ArchiveFiles, log: LogFile, to: LocalFiles): Promise<void> {
  async function* intact(): AsyncGenerator<Uint8Array> {
    try {
      yield* readIntactBytes(files, log);
    } catch (error) {
      if (!(error instanceof ArchiveDamage)) throw error;
    }
  }
  await to.write(logFileName(log), intact());
}

/**
 * Deletes an archive of the spool. It is renamed first, so that a crash cannot leave a partly deleted archive that
 * seems to have lost files.
 */
export function removeArchive(spoolPath: string, path = archiveIn(spoolPath)): void {
  const removed = join(spoolPath, 'removed');
  rmSync(removed, { recursive: true, force: true });
  if (!existsSync(path)) return;
  renameSync(path, removed);
  syncPath(spoolPath);
  rmSync(removed, { recursive: true });
}

/** Deletes a spool whose ops are not needed, but no archive that was set aside. */
export function removeSpool(spoolPath: string): void {
  removeArchive(spoolPath);
  rmSync(idIn(spoolPath), { force: true });
}

/** Empties the spool, but keeps its archive under another name, because it may have the only copy of some ops. */
export function setAside(spoolPath: string): void {
  const path = archiveIn(spoolPath);
  if (hasCatalog(path)) renameSync(path, join(spoolPath, setAsidePrefix + randomName()));
  removeSpool(spoolPath);
  syncPath(spoolPath);
}

/** Where a spool that was set aside is kept as a backup. */
export const keptPathOf = (spoolPath: string, setAsidePath: string): string =>
  join(dirname(spoolPath), keptPrefix + basename(setAsidePath));

/**
 * Returns the path of a local backup that was made from ops that were never uploaded, if there is one. Only the
 * operator removes these backups, because each may be the only copy of its ops.
 */
export function findKept(spoolPath: string): string | undefined {
  try {
    const name = readdirSync(dirname(spoolPath)).find((each) => each.startsWith(keptPrefix + setAsidePrefix));
    return name && join(dirname(spoolPath), name);
  } catch {
    // A shared directory may forbid listing, which must not stop the archiver's reports.
    return undefined;
  }
}

export const setAsideIn = (spoolPath: string): string[] =>
  readdirSync(spoolPath)
    .filter((name) => name.startsWith(setAsidePrefix))
    .map((name) => join(spoolPath, name));

/** Replaces the spool with what it takes to continue the stored archive: its catalog and its last log file. */
export async function resetSpool(
  { spoolPath, access }: Destination,
  { head, catalog }: Stored,
  storedFiles: ArchiveFiles,
): Promise<void> {
  const path = archiveIn(spoolPath);
  setAside(spoolPath);
  mkdirSync(path, { mode: 0o700 });
  if (catalog !== null) {
    await copyIntact(storedFiles, openLogOf(catalog), new LocalFiles(path, access.keys));
    writeCatalog(path, catalog);
  }
  writeFileSync(idIn(spoolPath), head.spool, { flush: true, mode: 0o600 });
  syncPath(spoolPath);
}
