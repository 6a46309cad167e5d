import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';

/** A queue of bytes in a file without a name, which the system frees however the process ends. */
export class SpoolFile {
  bytes = 0;
  private readBytes = 0;
  private readonly descriptor: number;

  constructor(directory: string) {
    const path = join(directory, `response-${randomUUID()}`);
    this.descriptor = openSync(path, 'wx+', 0o600);
    try {
      unlinkSync(path);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  get unreadBytes(): number {
    return this.bytes - this.readBytes;
  }

  /** If it throws, it has added nothing. */
  append(chunks: readonly Uint8Array[]): void {
    let end = this.bytes;
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) at += writeSync(this.descriptor, chunk, at, chunk.length - at, end + at);
      end += chunk.length;
    }
    this.bytes = end;
  }

  read(length: number): Uint8Array {
    const chunk = Buffer.allocUnsafe(length);
    if (readSync(this.descriptor, chunk, 0, length, this.readBytes) !== length)
      throw new Error("the file of an unread response has lost bytes; check the node's disk");
    this.readBytes += length;
    return chunk;
  }

  close(): void {
    try {
      closeSync(this.descriptor);
    } catch {
      // Ignore the error, because the file's bytes are no longer needed.
    }
  }
}
