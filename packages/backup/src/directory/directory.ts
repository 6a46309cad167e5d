import { closeSync, openSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Result } from '@kimberlite/base';
import type { InspectOptions, LogError } from '@kimberlite/log';
import { type FileDisk, HeldFiles, nodeCrc32, nodeHasher, openDirectoryReadOnly } from '@kimberlite/node';
import { CliFailure, fail } from '@kimberlite/tooling';

/** Runs `work` over a data directory as it is now, reading only: a node may run on it meanwhile. */
export async function withDirectory<T>(path: string, work: (options: InspectOptions) => Promise<T>): Promise<T> {
  requireDirectory(path);
  const files = new HeldFiles(path);
  const disk: FileDisk = openDirectoryReadOnly(path, files);
  try {
    return await work({ disk, hasher: nodeHasher, crc32: nodeCrc32 });
  } finally {
    await new Promise<void>((resolve) => disk.close(resolve));
    files.release();
  }
}

/** Also refuses files that this user may not read: they would look like damage, and the node like one to be replaced. */
export function requireDirectory(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory() === true) return requireReadable(path);
  const what = found === undefined ? 'does not exist' : 'is not a directory';
  throw fail('NoSuchDirectory', `${path} ${what}.`, "Specify a node's data directory, such as .kimberlite/node-0");
}

function requireReadable(path: string): void {
  try {
    // Beside the files a disk of its own has `lost+found`, which is for root alone.
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isFile()) closeSync(openSync(join(path, entry.name), 'r'));
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // A node that runs lets go of files meanwhile.
    if (code === 'ENOENT') return;
    throw fail('NotReadable', `${path} cannot be read: ${message}.`, 'Run this as the user that the node runs as.');
  }
}

/** A completion of the log as a promise; its errors name what to do. */
export function completed<T>(start: (done: (result: Result<T, LogError>) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((result) => {
      if (result.ok) return resolve(result.value);
      const { kind, message, file } = result.error;
      const report = { code: 'LogUnreadable', kind, message };
      reject(new CliFailure(file === undefined ? report : { ...report, file }));
    });
  });
}
