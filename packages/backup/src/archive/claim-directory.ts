import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createDirectory, lockDirectory } from '@kimberlite/node';
import { fail, syncPath } from '@kimberlite/tooling';
import { hasCatalog, isDataFile, unfinishedMarker } from './catalog.ts';

export function removeDataFiles(path: string, keep: ReadonlySet<string> = new Set()): void {
  const names = readdirSync(path).filter((name) => isDataFile(name) && !keep.has(name));
  for (const name of names) rmSync(join(path, name));
  if (names.length > 0) syncPath(path);
}

/** Creates a directory if it is missing, and locks it. Returns the function that unlocks it. */
export async function lockForBackup(path: string, subject = path): Promise<() => Promise<void>> {
  if (!existsSync(path)) await createDirectory(path);
  else if (existsSync(join(path, 'superblock'))) {
    const fix = 'Give an empty directory for the backup, or copy this one with `kimberlite backup DIR OUT`.';
    throw fail('BackupExists', `${path} is a node's data directory, or a copy of one.`, fix);
  }
  const lock = await lockDirectory(path);
  if (!lock.ok) {
    if (lock.error.kind !== 'in-use') throw fail('BackupFailed', lock.error.message);
    const holder = lock.error.pid === undefined ? 'another process' : `process ${lock.error.pid}`;
    throw fail(
      'DirectoryInUse',
      `${subject} is in use by ${holder}.`,
      'Stop that backup, or choose another directory.',
    );
  }
  return () => lock.value.release();
}

/** Locks the directory of a new or existing archive. Releasing it removes a new archive that never got a catalog. */
export async function claimDirectory(path: string): Promise<() => Promise<void>> {
  const isNew = !existsSync(path);
  const unlock = await lockForBackup(path);
  const marker = join(path, unfinishedMarker);
  // Ignore a volume's `lost+found`, and the lock file that some systems need.
  const others = readdirSync(path).filter((name) => name !== 'lost+found' && name !== 'lock');
  if (others.length > 0 && !hasCatalog(path) && !existsSync(marker)) {
    await unlock();
    throw fail('BackupExists', `${path} is not empty.`, 'Choose a new or empty directory.');
  }
  return async () => {
    const isUnfinished = !hasCatalog(path);
    if (isUnfinished) removeDataFiles(path);
    rmSync(marker, { force: true });
    await unlock();
    if (isNew && isUnfinished && readdirSync(path).length === 0) rmdirSync(path);
  };
}
