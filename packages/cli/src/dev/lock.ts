import { existsSync, mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';

/**
 * The process that runs a dev cluster. The nodes also lock their directories, but this lock gives a clearer message.
 */
interface Owner {
  readonly pid: number;
  /** The process's start time, because a pid can be reused. */
  readonly started: string;
}

const lockFile = (directory: string): string => join(directory, 'dev.lock');

/** A process's start time, from field 22 of /proc/PID/stat. Empty on a system without /proc. */
function startTime(pid: number): string {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? '';
  } catch {
    return '';
  }
}

function isAlive(owner: Owner): boolean {
  try {
    process.kill(owner.pid, 0);
  } catch (error) {
    // EPERM means that the process exists and belongs to another user.
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return false;
  }
  return owner.started === '' || startTime(owner.pid) === owner.started;
}

function readOwner(file: string): Owner | null {
  try {
    const { pid, started } = JSON.parse(readFileSync(file, 'utf8')) as { pid?: unknown; started?: unknown };
    return typeof pid === 'number' && typeof started === 'string' ? { pid, started } : null;
  } catch {
    return null;
  }
}

export interface DevLock {
  /** True if an earlier owner died without releasing the lock. Its nodes may still be exiting. */
  readonly stale: boolean;
  readonly release: () => void;
}

/** Returns true if it created the directory. */
function makeDirectory(directory: string): boolean {
  try {
    return mkdirSync(directory, { recursive: true }) !== undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'EEXIST' && code !== 'ENOTDIR') throw error;
    throw fail(
      'NotADirectory',
      `${directory} or one of its parents is a file, not a directory.`,
      'Choose another --data-dir.',
    );
  }
}

/** A failed start must not leave an empty directory. */
function removeIfEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // It is not empty.
  }
}

export function takeLock(directory: string): DevLock {
  const isNew = makeDirectory(directory);
  const file = lockFile(directory);
  const stale = existsSync(file);
  const owner: Owner = { pid: process.pid, started: startTime(process.pid) };
  for (let attempt = 0; attempt < 2; attempt++) {
    try {
      writeFileSync(file, `${JSON.stringify(owner)}\n`, { flag: 'wx' });
      const release = (): void => {
        rmSync(file, { force: true });
        if (isNew) removeIfEmpty(directory);
      };
      return { stale, release };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      const other = readOwner(file);
      if (other !== null && isAlive(other)) {
        throw fail(
          'DataDirectoryInUse',
          `A dev cluster is already running in ${directory} (process ${other.pid}).`,
          'Use that one, stop it with Ctrl-C in its terminal, or choose another --data-dir and --base-port.',
        );
      }
      rmSync(file, { force: true });
    }
  }
  throw fail('DataDirectoryInUse', `Another process is starting a dev cluster in ${directory}.`, 'Try again.');
}
