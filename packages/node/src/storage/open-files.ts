import { closeSync, existsSync, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Linux lists this process's open files here, including deleted ones. */
const openFiles = '/proc/self/fd';

/**
 * Keeps a directory's files open, so that they stay readable when a running node deletes old checkpoints and log
 * segments. Outside Linux, a file is readable only until it is deleted.
 */
export class HeldFiles {
  /** Maps each file name to the path at which to read it. */
  readonly places: Map<string, string> = new Map();
  private readonly directory: string;
  private readonly descriptors: number[] = [];

  constructor(directory: string) {
    this.directory = directory;
    this.holdNew();
  }

  /** Opens the files created since the last call. */
  holdNew(): void {
    for (const entry of readdirSync(this.directory, { withFileTypes: true })) {
      if (entry.isFile() && !this.places.has(entry.name)) this.hold(entry.name);
    }
  }

  /** Closes all files. */
  release(): void {
    for (const descriptor of this.descriptors.splice(0)) closeSync(descriptor);
  }

  private hold(name: string): void {
    const path = join(this.directory, name);
    try {
      const descriptor = openSync(path, 'r');
      this.descriptors.push(descriptor);
      this.places.set(name, existsSync(openFiles) ? join(openFiles, String(descriptor)) : path);
    } catch (error) {
      // The file was deleted after the listing, so the current superblock does not need it.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}
