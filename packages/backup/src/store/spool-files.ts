import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CliFailure, syncPath } from '@kimberlite/tooling';
import { ArchiveDamage, type ArchiveFiles, readIntactBytes } from '../archive/archive-files.ts';
import { openArchive } from '../archive/archive.ts';
import {
  baseFileName,
  type Catalog,
  hasCatalog,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  writeCatalog,
} from '../archive/catalog.ts';
import { bytesOf, type Stored } from './stored-catalog.ts';

// A spool holds `archive`, a plain archive without the files that the store already has, and `id`, which the store's
// catalog repeats until a writer with another spool takes over.

export const archiveIn = (spoolPath: string): string => join(spoolPath, 'archive');
const idIn = (spoolPath: string): string => join(spoolPath, 'id');

const openLogOf = (catalog: Catalog): LogFile => lastLog(lastRange(catalog));

export interface FoundSpool {
  readonly id: string;
  readonly catalog: Catalog;
}

/** What an earlier archiver has left, if it can be extended. */
export async function findSpool(spoolPath: string): Promise<FoundSpool | null> {
  const path = archiveIn(spoolPath);
  if (!existsSync(idIn(spoolPath)) || !hasCatalog(path)) return null;
  try {
    const { catalog } = await openArchive(path);
    const id = readFileSync(idIn(spoolPath), 'utf8');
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
      bases.every((base) => has(baseFileName(base), base.checkpoint?.contentBytes ?? 0)) &&
      logs.every((log) => has(logFileName(log), log.bytes)),
  );
}

/** Copies a log file up to its first damaged op. */
export async function copyIntact(files: ArchiveFiles, log: LogFile, path: string): Promise<void> {
  async function* intact(): AsyncGenerator<Uint8Array> {
    try {
      yield* readIntactBytes(files, log);
    } catch (error) {
      if (!(error instanceof ArchiveDamage)) throw error;
    }
  }
  const temporary = join(path, 'unfinished-log');
  await writeFile(temporary, intact(), { flush: true, mode: 0o600 });
  await rename(temporary, join(path, logFileName(log)));
  syncPath(path);
}

/** Replaces the spool with what it takes to continue the stored archive: its catalog and its last log file. */
export async function resetSpool(
  spoolPath: string,
  { head, catalog }: Stored,
  storedFiles: ArchiveFiles,
): Promise<void> {
  const path = archiveIn(spoolPath);
  rmSync(idIn(spoolPath), { force: true });
  syncPath(spoolPath);
  rmSync(path, { recursive: true, force: true });
  mkdirSync(path, { mode: 0o700 });
  if (catalog !== null) {
    await copyIntact(storedFiles, openLogOf(catalog), path);
    writeCatalog(path, catalog);
  }
  writeFileSync(idIn(spoolPath), head.spool, { flush: true, mode: 0o600 });
  syncPath(spoolPath);
}
