import { chunkBytesMax } from '../protocol/limits.ts';
import type { Spool } from './spool.ts';
import type { SpoolFile } from './spool-file.ts';

/** What a handler has produced of a response, and the node has not taken yet. */
export class UnsentBytes {
  length = 0;
  private readonly spool: Spool | undefined;
  private readonly moved: () => void;
  /**
   * The bytes that have moved to disk, which come before `chunks`. The file holds more than one part, so taking the
   * last part cannot fail.
   */
  private file: SpoolFile | null = null;
  private chunks: Uint8Array[] = [];

  /** `moved` is called when the bytes have moved to disk. */
  constructor(spool: Spool | undefined, moved: () => void) {
    this.spool = spool;
    this.moved = moved;
  }

  /** The number of unsent chunks. A spooled file counts as one. */
  get chunkCount(): number {
    return this.chunks.length + (this.file === null ? 0 : 1);
  }

  /** The memory that the chunks hold. Each counts with its whole buffer, which a view keeps alive. */
  get heldBytes(): number {
    return this.chunks.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
  }

  get spooledBytes(): number {
    return this.file?.bytes ?? 0;
  }

  /** Returns false if the bytes fit neither in memory nor on disk. */
  add(chunk: Uint8Array): boolean {
    this.chunks.push(chunk);
    this.length += chunk.length;
    if (this.spool === undefined || chunk.length <= 2 * chunkBytesMax) return true;
    return this.spool.hold(this, this.length - (this.file?.unreadBytes ?? 0));
  }

  /** Begins with a body that is already on disk. */
  adopt(file: SpoolFile): void {
    this.file = file;
    this.length = file.bytes;
  }

  /** Removes the payload of one part. Throws if the disk fails. */
  take(): Uint8Array {
    const payload = this.file === null ? this.takeFromMemory() : this.takeFromFile(this.file);
    this.length -= payload.length;
    if (this.length <= chunkBytesMax) this.spool?.release(this);
    return payload;
  }

  moveToDisk(): boolean {
    const file = this.spool?.write(this.chunks, this.file) ?? null;
    if (file === null) return false;
    this.file = file;
    this.chunks = [];
    this.spool?.release(this);
    this.moved();
    return true;
  }

  clear(): void {
    this.chunks = [];
    this.length = 0;
    this.spool?.release(this);
    this.closeFile();
  }

  private takeFromMemory(): Uint8Array {
    const all = this.chunks.length === 1 ? (this.chunks[0] as Uint8Array) : Buffer.concat(this.chunks);
    this.chunks = all.length > chunkBytesMax ? [all.subarray(chunkBytesMax)] : [];
    return all.subarray(0, chunkBytesMax);
  }

  private takeFromFile(file: SpoolFile): Uint8Array {
    const payload = file.read(chunkBytesMax);
    if (file.unreadBytes <= chunkBytesMax) {
      this.chunks.unshift(file.read(file.unreadBytes));
      this.closeFile();
    }
    return payload;
  }

  private closeFile(): void {
    if (this.file !== null) this.spool?.close(this.file);
    this.file = null;
  }
}
