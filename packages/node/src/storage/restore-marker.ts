import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseFileName } from '@kimberlite/log';
import { StartError } from '@kimberlite/node-base/start-error';
import { syncDirectory } from './machine-marker.ts';

// A data directory has this file from before a restore's first write until after its last. No node starts on such a
// directory, so it holds nothing of value, and the next restore may clear it.

const fileName = 'restore-unfinished';

export const isUnfinishedRestore = (directory: string): boolean => existsSync(join(directory, fileName));

export function refuseUnfinishedRestore(directory: string): void {
  if (!isUnfinishedRestore(directory)) return;
  throw new StartError(
    `the restore into ${directory} has not finished; run \`kimberlite restore\` again, or empty the directory`,
  );
}

/** Marks a locked directory, and removes what an interrupted restore has written to it. */
export function beginRestore(directory: string): void {
  const isLog = (name: string): boolean => name === 'superblock' || parseFileName(name) !== null;
  const files = readdirSync(directory).filter(isLog);
  if (isUnfinishedRestore(directory)) for (const name of files) rmSync(join(directory, name));
  // Do not mark a directory whose log files are not from an interrupted restore, or the next restore would delete them.
  // Formatting then decides whether to refuse the directory.
  else if (files.length > 0) return;
  writeFileSync(join(directory, fileName), '', { flush: true, mode: 0o600 });
  syncDirectory(directory);
}

export function endRestore(directory: string): void {
  rmSync(join(directory, fileName), { force: true });
  syncDirectory(directory);
}
