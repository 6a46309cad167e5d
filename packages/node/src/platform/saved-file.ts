import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '@kimberlite/host';
import { replacePrivateFile } from './replace-file.ts';

/** The delay before a failed save is retried. The disk may have been full. */
const retryMs = 10_000;

export interface SavedFileOptions {
  /** Null for a node in memory, which saves nothing. */
  readonly directory: string | null;
  readonly name: string;
  /** What the file holds, for the log. */
  readonly what: string;
  readonly contents: () => unknown;
  readonly logger: Logger;
}

/** A JSON file in the data directory that the node can do without. It is replaced atomically, in the background. */
export class SavedFile {
  /** Whether the last save has failed. */
  isFailing = false;
  private readonly options: SavedFileOptions;
  private writing: Promise<void> | null = null;
  private changed = false;
  private retry: NodeJS.Timeout | undefined;

  constructor(options: SavedFileOptions) {
    this.options = options;
  }

  /** Undefined if the file is missing, unreadable or not JSON. */
  read(): unknown {
    const { directory, name } = this.options;
    try {
      return directory === null ? undefined : JSON.parse(readFileSync(join(directory, name), 'utf8'));
    } catch {
      return undefined;
    }
  }

  save(): void {
    this.changed = true;
    this.writing ??= this.write();
  }

  /** Resolves when the pending save has ended. */
  async saved(): Promise<void> {
    await this.writing;
  }

  /** Like `saved`, but a failed save is not retried. */
  async close(): Promise<void> {
    await this.writing;
    clearTimeout(this.retry);
  }

  /** Runs one write at a time, and repeats it if the contents changed meanwhile. */
  private async write(): Promise<void> {
    const { name, what, contents, logger } = this.options;
    while (this.changed) {
      this.changed = false;
      try {
        await this.replace(JSON.stringify(contents()));
        this.isFailing = false;
      } catch (error) {
        if (!this.isFailing) logger.write('warn', `cannot save ${what} to ${name}; retrying`, { error: String(error) });
        this.isFailing = true;
        clearTimeout(this.retry);
        this.retry = setTimeout(() => this.save(), retryMs).unref();
      }
    }
    this.writing = null;
  }

  private async replace(text: string): Promise<void> {
    const { directory, name } = this.options;
    if (directory === null) return;
    await replacePrivateFile(join(directory, name), (file) => file.writeFile(text), { flush: 'datasync' });
    // Sync the directory too, or a power cut could bring back the previous file.
    const parent = await open(directory, 'r');
    await parent.sync().finally(() => parent.close());
  }
}
