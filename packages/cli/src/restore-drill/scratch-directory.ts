import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { formatSize } from '@kimberlite/base/internal';
import { fail, reportOf } from '@kimberlite/tooling';

/**
 * A script that removes the directory when its input closes, which happens when the drill ends. It does so again ten
 * seconds later, when the nodes have stopped by themselves.
 */
const removeWhenAlone = 'read -r _; rm -rf -- "$1"; sleep 10; rm -rf -- "$1"';

const fix = 'Free space, or choose another directory with --spool-dir.';

/**
 * Runs `work` with a directory that only this user can enter. It is removed however the process ends, even by kill -9.
 */
export async function withScratchDirectory<T>(parent: string, work: (path: string) => Promise<T>): Promise<T> {
  let path: string;
  try {
    mkdirSync(parent, { recursive: true, mode: 0o700 });
    path = mkdtempSync(join(parent, 'kimberlite-restore-drill-'));
  } catch (error) {
    throw fail('CannotWrite', `Cannot write to ${parent} (${reportOf(error).code}).`, fix);
  }
  const remove = (): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  const shell = spawn('sh', ['-c', removeWhenAlone, 'sh', path], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  shell.on('error', () => {});
  process.once('exit', remove);
  try {
    return await work(path);
  } finally {
    process.off('exit', remove);
    // Keep the cleanup shell until the removal has finished, because the drill can be killed while it removes a large
    // copy.
    try {
      remove();
    } finally {
      shell.kill();
    }
  }
}

export function requireSpace(directory: string, bytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  if (bavail * bsize >= bytes) return;
  const problem = `The scratch cluster needs at least ${formatSize(bytes)}, but ${directory} has ${formatSize(bavail * bsize)} free.`;
  throw fail('DiskFull', problem, fix);
}
