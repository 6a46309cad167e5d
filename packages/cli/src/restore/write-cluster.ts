import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { lockDirectory } from '@kimberlite/node';
import { dataDirDefault, type NewFile, refuseExisting, writeNewFiles } from '@kimberlite/operations';
import { fail, reportOf, syncPath } from '@kimberlite/tooling';

// The nodes' data is restored in a staging directory, and one rename completes the cluster. Until then no node can
// start on the other files, so a later restore may remove them.

const stagingIn = (directory: string): string => join(directory, 'unfinished-restore');
const dataIn = (directory: string): string => join(directory, dataDirDefault);
/**
 * The path of a list of the files that the restore has written outside its staging directory, so that they can be
 * removed if it is interrupted.
 */
const listIn = (directory: string): string => join(stagingIn(directory), 'files');

/** Removes what an unfinished restore has written. */
function clear(directory: string): void {
  const [data, list] = [dataIn(stagingIn(directory)), listIn(directory)];
  const isUnfinished = existsSync(list) && existsSync(data) && !existsSync(dataIn(directory));
  const names = isUnfinished ? readFileSync(list, 'utf8').split('\n').slice(0, -1) : [];
  for (const name of names) rmSync(join(directory, basename(name)), { force: true });
  for (const path of [list, data]) rmSync(path, { recursive: true, force: true });
}

/**
 * Creates and locks the staging directory. Returns a function that unlocks it, and removes it and any parents created
 * here if they are empty.
 */
async function lockStaging(directory: string): Promise<() => Promise<void>> {
  const staging = stagingIn(directory);
  let firstMade: string;
  try {
    firstMade = mkdirSync(staging, { recursive: true, mode: 0o700 }) ?? staging;
  } catch (error) {
    throw fail('CannotWrite', `Cannot write to ${directory}: ${reportOf(error).message}.`, 'Choose another --out.');
  }
  const lock = await lockDirectory(staging);
  if (!lock.ok)
    throw fail('DirectoryInUse', lock.error.message, 'Wait for the other restore, or choose another --out.');
  return async () => {
    await lock.value.release();
    rmSync(staging, { recursive: true, force: true });
    for (let made = directory; made.length >= firstMade.length && readdirSync(made).length === 0; made = dirname(made))
      rmdirSync(made);
  };
}

/** Writes a restored cluster's files and data, or nothing. `restore` fills the directory that it is given. */
export async function writeCluster<Restored>(
  directory: string,
  newFiles: readonly NewFile[],
  restore: (data: string) => Promise<Restored>,
): Promise<{ readonly restored: Restored; readonly files: readonly string[] }> {
  const names = newFiles.map(({ name }) => name);
  const data = dataIn(stagingIn(directory));
  const release = await lockStaging(directory);
  try {
    clear(directory);
    // Check before the replay as well as after it, because it can take minutes.
    refuseExisting(directory, [...names, dataDirDefault]);
    const restored = await restore(data);
    refuseExisting(directory, [...names, dataDirDefault]);
    writeFileSync(listIn(directory), names.map((name) => `${name}\n`).join(''), { flush: true });
    syncPath(stagingIn(directory));
    const files = writeNewFiles(directory, newFiles);
    renameSync(data, dataIn(directory));
    syncPath(directory);
    return { restored, files };
  } finally {
    clear(directory);
    await release();
  }
}
