import { closeSync, existsSync, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Under which Linux shows what this process has open, also what has lost its name. */
const openFiles = '/proc/self/fd';

/**
 * The files of a directory, held open. A node that runs there lets go of checkpoints and old log all the while; what is
 * held stays readable however long it is looked at. Elsewhere than on Linux they are read for as long as they are there.
 */
export class HeldFiles {
  /** Where each is to be read, by its name. */
  readonly places: Map<string, string> = new Map();
  private readonly directory: string;
  private readonly descriptors: number[] = [];

  constructor(directory: string) {
    this.directory = directory;
    this.holdNew();
  }

  /** Those that were made since, too. */
  holdNew(): void {
    for (const entry of readdirSync(this.directory, { withFileTypes: true })) {
      if (entry.isFile() && !this.places.has(entry.name)) this.hold(entry.name);
    }
  }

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
      // Let go of since it was listed: what the superblock says from now on does not need it.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}
