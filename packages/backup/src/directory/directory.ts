import { closeSync, openSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Result } from '@kimberlite/base';
import type { InspectOptions, LogError } from '@kimberlite/log';
import { HeldFiles, nodeCrc32, nodeHasher, openDirectoryReadOnly } from '@kimberlite/node';
import { CliFailure, fail } from '@kimberlite/tooling';
import { Workspace } from '../segments/workspace.ts';

/** Opens a read-only view of a data directory until the workspace closes. A node may be running on it. */
export function openDirectory(path: string, workspace: Workspace): InspectOptions {
  requireDirectory(path);
  const files = new HeldFiles(path);
  const disk = openDirectoryReadOnly(path, files);
  workspace.onClose(async () => {
    await new Promise<void>((resolve) => disk.close(resolve));
    files.release();
  });
  return { disk, hasher: nodeHasher, crc32: nodeCrc32 };
}

export const withDirectory = <T>(path: string, work: (options: InspectOptions) => Promise<T>): Promise<T> =>
  new Workspace().use((workspace) => work(openDirectory(path, workspace)));

/**
 * Throws unless the path is a directory whose files this user may read. Unreadable files would otherwise look like
 * damage that requires replacing the node.
 */
export function requireDirectory(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory() === true) return requireReadable(path);
  const what = found === undefined ? 'does not exist' : 'is not a directory';
  throw fail('NoSuchDirectory', `${path} ${what}.`, "Specify a node's data directory, such as .kimberlite/node-0");
}

function requireReadable(path: string): void {
  try {
    // Skip directories: a dedicated volume has `lost+found`, which only root can read.
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isFile()) closeSync(openSync(join(path, entry.name), 'r'));
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // A running node may have deleted the file.
    if (code === 'ENOENT') return;
    throw fail('NotReadable', `${path} cannot be read: ${message}.`, 'Run this as the user that the node runs as.');
  }
}

/** Turns a callback of the log into a promise, and its error into `LogUnreadable`. */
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
