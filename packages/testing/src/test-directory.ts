import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isHex128 } from '@kimberlite/base';
import { createDirectory, StartError } from '@kimberlite/node';

// A test directory holds `cluster-id` and the node's data in `node/`. Other data directories are refused: a replica of
// a larger cluster must never run as a cluster of its own.

const idFile = 'cluster-id';

export const newClusterId = (): string => randomBytes(16).toString('hex');

export interface TestDirectory {
  readonly clusterId: string;
  readonly dataDir: string;
  readonly isFormatted: boolean;
}

/** Opens the directory of an earlier start, or claims one that is missing or empty. */
export async function openTestDirectory(path: string): Promise<TestDirectory> {
  await createDirectory(path);
  const names = await readdir(path);
  if (names.length === 0) await writeFile(join(path, idFile), `${newClusterId()}\n`, { flag: 'wx', flush: true });
  else if (!names.includes(idFile)) {
    throw new StartError(`${path} is not empty and was not created by startDatabase; use a new or empty directory`);
  }
  const clusterId = (await readFile(join(path, idFile), 'utf8')).trim();
  if (!isHex128(clusterId)) throw new StartError(`${join(path, idFile)} is damaged; use a new or empty directory`);
  const dataDir = join(path, 'node');
  return { clusterId, dataDir, isFormatted: existsSync(join(dataDir, 'superblock')) };
}
