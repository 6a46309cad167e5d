import { mkdir, open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { Disk } from '@kimberlite/log';
import { StartError } from '@kimberlite/node-base/start-error';
import { type DirectoryLock, lockDirectory } from './directory-lock.ts';
import { DiskMeter } from './disk-meter.ts';
import { createFileDisk, type FileDisk } from './file-disk.ts';
import type { HeldFiles } from './open-files.ts';
import { type StorageListener, StorageWatch } from './storage-watch.ts';

/** A data directory that this process has locked. */
export interface DataDirectory {
  readonly path: string;
  readonly disk: Disk;
  /** Measures the writes through `disk`. Absent if the data is in memory. */
  readonly meter?: DiskMeter;
  /** A warning for the operator if the directory's lock does not exclude nodes in other containers. */
  readonly lockWarning: string | undefined;
  /** Reports what other processes have done to the files since the directory was opened, until it is closed. */
  readonly watch: (listener: StorageListener) => void;
  /** Waits for pending I/O, closes the files and releases the lock. */
  readonly close: () => Promise<void>;
}

const closeDisk = (disk: FileDisk): Promise<void> => new Promise((resolve) => disk.close(resolve));

/** Locks and opens a data directory. Rejects with `StartError` if it is missing, in use or not writable. */
export async function openDataDirectory(path: string): Promise<DataDirectory> {
  const locked = await lockDirectory(path);
  if (!locked.ok) throw new StartError(`the data directory ${locked.error.message}`);
  const lock: DirectoryLock = locked.value;
  const disk = createFileDisk({ directory: path });
  const watch = await StorageWatch.open(path, disk).catch(async (cause: Error) => {
    await lock.release();
    throw new StartError(`the data directory ${path} cannot be read: ${cause.message}. Check its owner and mount.`);
  });
  const close = async (): Promise<void> => {
    watch.stop();
    await closeDisk(disk);
    await lock.release();
  };
  const meter = new DiskMeter(watch.disk);
  return {
    path,
    disk: meter.disk,
    meter,
    lockWarning: lock.warning,
    watch: (listener) => watch.start(listener),
    close,
  };
}

/** Opens a data directory for reading. Takes no lock, so a node may be running on it. */
export const openDirectoryReadOnly = (path: string, { places }: HeldFiles): FileDisk =>
  createFileDisk({ directory: path, readOnly: true, places });

/**
 * Creates a directory and any missing parents. Syncs each parent, because a power failure could otherwise lose the
 * directory with its synced files.
 */
export async function createDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  // Windows cannot sync a directory, and does not need to.
  if (first === undefined || process.platform === 'win32') return;
  for (let made = resolve(path); made.length >= resolve(first).length; made = dirname(made)) {
    const parent = await open(dirname(made), 'r');
    try {
      await parent.sync();
    } finally {
      await parent.close();
    }
  }
}
