import { randomBytes } from 'node:crypto';
import { mkdirSync, openSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';
import type { ReplayStorage } from '@kimberlite/vsr';
import { temporaryCipher } from './file-cipher.ts';
import { packBytesMax, type PackFile, packInMemory, packOnDisk } from './pack-file.ts';
import { type ScratchOptions, ScratchSegments } from './scratch-segments.ts';

export const isDiskFull = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT', 'EFBIG'].includes((error as NodeJS.ErrnoException).code ?? '');

/** Owns the open and temporary files that replayed states read from. They cannot be used after `close`. */
export class Workspace {
  readonly directory: string;
  /** Set once a temporary file has run out of space. */
  isFull = false;
  private readonly cacheBytes: number | undefined;
  private readonly closers: (() => void | Promise<void>)[] = [];

  constructor(directory: string = tmpdir(), cacheBytes?: number) {
    this.directory = directory;
    this.cacheBytes = cacheBytes;
  }

  onClose(close: () => void | Promise<void>): void {
    this.closers.push(close);
  }

  /**
   * Creates a temporary pack. Its file is unlinked at once and encrypted with a key that only this process knows, so
   * not even a crash leaves readable data behind.
   */
  createPack(): PackFile {
    const descriptor = this.createFile();
    const pack = descriptor === null ? packInMemory() : packOnDisk(descriptor, temporaryCipher());
    this.onClose(pack.close);
    const append: PackFile['append'] = (segment) => {
      try {
        return pack.append(segment);
      } catch (error) {
        this.isFull ||= isDiskFull(error);
        throw error;
      }
    };
    return { ...pack, append };
  }

  /** The storage of one replay. */
  storage(find: ScratchOptions['find']): ReplayStorage {
    const segments = new ScratchSegments({ find, createPack: () => this.createPack(), slackBytes: packBytesMax });
    return { segments, cacheBytes: this.cacheBytes };
  }

  /** Runs `work`, then closes the workspace. */
  async use<T>(work: (workspace: Workspace) => Promise<T>): Promise<T> {
    try {
      return await work(this);
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    for (const close of this.closers.splice(0).reverse()) await close();
  }

  /**
   * Opens an unlinked temporary file. Returns null if the directory is not writable, as in a read-only container; the
   * caller then uses memory instead.
   */
  private createFile(): number | null {
    const path = join(this.directory, `unfinished-scratch-${randomBytes(8).toString('hex')}`);
    try {
      mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      const descriptor = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
      return descriptor;
    } catch (error) {
      if (['EROFS', 'EACCES', 'EPERM', 'ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? ''))
        return null;
      throw error;
    }
  }
}

/** Runs a command's `work` with a workspace in its spool directory. */
export function withWorkspace<T>(spoolDir: string | undefined, work: (workspace: Workspace) => Promise<T>): Promise<T> {
  const workspace = new Workspace(spoolDir);
  return workspace.use(work).catch((error: unknown) => {
    if (!workspace.isFull) throw error;
    const problem = `There is no space left for working files in ${workspace.directory}.`;
    throw fail('DiskFull', problem, 'Free space, or choose another directory with --spool-dir.');
  });
}
