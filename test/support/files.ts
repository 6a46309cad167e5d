import { accessSync, constants, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { freemem, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cleanUp } from './cleanup.ts';

export const repository = fileURLToPath(new URL('../..', import.meta.url));

const sharedMemory = '/dev/shm';
/** A node allocates about 150 MB, and several clusters run at once. */
const spareBytesMin = 8 * 2 ** 30;

function hasSpareMemory(): boolean {
  try {
    accessSync(sharedMemory, constants.W_OK);
    const { bavail, bsize } = statfsSync(sharedMemory);
    return Math.min(bavail * bsize, freemem(), process.constrainedMemory() || Infinity) >= spareBytesMin;
  } catch {
    return false;
  }
}

export interface TemporaryDirectory {
  readonly path: string;
  readonly remove: () => void;
}

/**
 * Creates a directory, in memory if there is plenty and TMPDIR is unset: nodes spend much of a short test allocating
 * and syncing files. Pass `onDisk` to test the disk itself, or to execute files, which /dev/shm may forbid.
 */
export function temporaryDirectory({ onDisk = false } = {}): TemporaryDirectory {
  const isInMemory = !onDisk && process.env['TMPDIR'] === undefined && hasSpareMemory();
  const path = mkdtempSync(join(isInMemory ? sharedMemory : tmpdir(), 'kimberlite-test-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

/** Creates a temporary directory that is removed when the calling test ends. */
export function directoryForTest(): string {
  const { path, remove } = temporaryDirectory();
  cleanUp(remove);
  return path;
}
