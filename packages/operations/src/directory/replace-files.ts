import { chmodSync, chownSync, existsSync, readFileSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { syncPath } from '@kimberlite/tooling';
import { type NewFile, writeNewFiles } from './new-files.ts';

/**
 * A temporary path beside the target, so that it can be renamed into place. Anything that an interrupted attempt left
 * there is removed.
 */
function unfinishedPath(path: string): string {
  const unfinished = join(dirname(path), `.${basename(path)}.unfinished`);
  rmSync(unfinished, { recursive: true, force: true });
  return unfinished;
}

function publish(unfinished: string, path: string): void {
  renameSync(unfinished, path);
  syncPath(dirname(path));
}

/**
 * Copies the mode and owner, because a node may read the file as another user. Only root can change the owner, so that
 * may fail.
 */
function copyPermissions(from: string, to: string): void {
  const { mode, uid, gid } = statSync(from);
  chmodSync(to, mode);
  try {
    chownSync(to, uid, gid);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
  }
}

/**
 * Creates or replaces a file in one step. It follows a symbolic link, and keeps the permissions of the earlier file.
 */
export function replaceFile(directory: string, file: NewFile<string | Uint8Array>): void {
  const given = join(directory, file.name);
  const exists = existsSync(given);
  const path = exists ? realpathSync(given) : given;
  const unfinished = unfinishedPath(path);
  writeNewFiles(dirname(path), [{ ...file, name: basename(unfinished) }]);
  if (exists) copyPermissions(path, unfinished);
  publish(unfinished, path);
}

/** Creates a directory with all of its files in one step. */
export function createDirectoryWith(path: string, files: readonly NewFile[]): void {
  const unfinished = unfinishedPath(path);
  writeNewFiles(unfinished, files);
  publish(unfinished, path);
}

/**
 * Like `replaceFile`, but first copies the earlier file to `backups`. If a different file there has that name, the copy
 * gets a numbered name.
 */
export function replaceWithBackup(directory: string, file: NewFile, backups: string): void {
  const path = join(directory, file.name);
  if (existsSync(path)) {
    const text = readFileSync(path);
    let name = file.name;
    const holdsAnother = (): boolean =>
      existsSync(join(backups, name)) && !readFileSync(join(backups, name)).equals(text);
    for (let copy = 2; holdsAnother(); copy++) name = `${file.name}.${copy}`;
    replaceFile(backups, { name, text, isSecret: true });
  }
  replaceFile(directory, file);
}
