import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, fsyncSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';

/**
 * Holds text on disk until it is needed, so that its size does not count against memory. The file is opened on first
 * use.
 */
export class Spool {
  private handle: number | null = null;
  private readonly path: string | null;

  /** Without a path it uses a temporary file, which does not outlive the process. */
  constructor(path: string | null = null) {
    this.path = path;
  }

  private open(): number {
    if (this.handle !== null) return this.handle;
    const path = this.path ?? join(tmpdir(), `kimberlite-spool-${randomUUID()}`);
    this.handle = openSync(path, this.path !== null && existsSync(path) ? 'r+' : 'wx+', 0o600);
    if (this.path === null) unlinkSync(path);
    return this.handle;
  }

  /** Writes text at a byte offset, and returns the offset of its end. */
  write(text: string, at: number): number {
    const bytes = Buffer.from(text);
    for (let done = 0; done < bytes.length;)
      done += writeSync(this.open(), bytes, done, bytes.length - done, at + done);
    return at + bytes.length;
  }

  read(from: number, to: number): Buffer {
    const bytes = Buffer.allocUnsafe(to - from);
    for (let done = 0; done < bytes.length;) {
      const count = readSync(this.open(), bytes, done, bytes.length - done, from + done);
      if (count === 0) throw fail('FileChanged', `${this.path ?? 'A temporary file'} is shorter than it was written.`);
      done += count;
    }
    return bytes;
  }

  sync(): void {
    if (this.handle !== null) fsyncSync(this.handle);
  }

  close(): void {
    if (this.handle !== null) closeSync(this.handle);
    this.handle = null;
  }
}
