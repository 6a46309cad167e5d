import { closeSync, fsyncSync, openSync } from 'node:fs';

/** Makes a file's content, or a directory's entries, survive a power cut. */
export function syncPath(path: string): void {
  // Windows cannot sync a directory, or a file that is open only for reading.
  if (process.platform === 'win32') return;
  const fd = openSync(path, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
