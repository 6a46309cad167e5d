// A caller that reads slowly keeps its response in this process's memory. Dropping it would break the download, so
// unread responses move to disk: slow ones when memory gets scarce, and new ones when it is full.
//
// For example, with the default capacity of 128 MiB, responses older than two seconds move while over 32 MiB are held.
// Above 128 MiB a new response moves at once. If the disk cannot take it and over 256 MiB are held, it is dropped.

import { statfsSync } from 'node:fs';
import { routeMemoryShare, spoolDisk, spoolMultiple } from '../protocol/limits.ts';
import { SpoolFile } from './spool-file.ts';

/** A response that is still in memory after this long has a slow reader. */
const slowMs = 2000;
/**
 * The rate at which slowly read responses move to disk. It is limited to leave disk bandwidth for the write-ahead log.
 */
const sweep = { everyMs: 100, bytes: 4_194_304 } as const;
/**
 * Thresholds for the bytes in memory, as multiples of the capacity. Above `slow`, slowly read responses move to disk.
 * Above `full`, new ones move too. Above `fatal`, a new one that cannot move is dropped.
 */
const level = { slow: 1 / 4, full: 1, fatal: 2 } as const;

export interface SpoolOptions {
  /** The directory for the files of unread responses. Without one, responses stay in memory. */
  readonly directory: string | undefined;
  /** The memory limit of this process. */
  readonly memoryBytes: number;
  /** Called whenever many bytes have become garbage. */
  readonly freed?: () => void;
}

interface Body {
  /** Returns false if its bytes have to stay in memory. */
  moveToDisk(): boolean;
}

/**
 * Moves unread responses to disk when they crowd the memory of the process. It writes synchronously, because that is
 * the only way to hold back handlers that have already begun: each would otherwise add its response before the first
 * had left.
 */
export class Spool {
  /** The memory for unread responses, in bytes. */
  readonly capacity: number;
  private readonly options: SpoolOptions;
  /** Oldest first. */
  private readonly held = new Map<Body, { readonly bytes: number; readonly sinceMs: number }>();
  private heldBytes = 0;
  private diskBytes = 0;
  private garbageBytes = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(options: SpoolOptions) {
    this.options = options;
    this.capacity = routeMemoryShare * options.memoryBytes;
  }

  /** Sets the bytes that a body has in memory. Returns false if it must be dropped to save the process. */
  hold(body: Body, bytes: number): boolean {
    this.release(body);
    const isFull = this.heldBytes > 0 && this.heldBytes + bytes > level.full * this.capacity;
    const hasMoved = isFull && body.moveToDisk();
    if (hasMoved || this.heldBytes > level.fatal * this.capacity) {
      this.noteGarbage(bytes);
      return hasMoved;
    }
    this.held.set(body, { bytes, sinceMs: performance.now() });
    this.heldBytes += bytes;
    this.timer ??= setTimeout(this.moveSlow, sweep.everyMs).unref();
    return true;
  }

  release(body: Body): void {
    this.heldBytes -= this.held.get(body)?.bytes ?? 0;
    this.held.delete(body);
  }

  /** Appends to a body's file, or to a new one. Returns that file, or null if the disk is short of space or fails. */
  write(chunks: readonly Uint8Array[], given: SpoolFile | null): SpoolFile | null {
    const { directory, memoryBytes } = this.options;
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
    if (directory === undefined || this.diskBytes + bytes > spoolMultiple * memoryBytes) return null;
    let file = given;
    try {
      const { bavail, bsize } = statfsSync(directory);
      const freeBytes = bavail * bsize - bytes;
      if (freeBytes < spoolDisk.freeBytesMin || this.diskBytes + bytes > spoolDisk.share * freeBytes) return null;
      file ??= new SpoolFile(directory);
      file.append(chunks);
      this.diskBytes += bytes;
      return file;
    } catch {
      // Keep the body in memory. The error needs no report, because the node notices a failing disk through its own log
      // writes.
      if (given === null) file?.close();
      return null;
    }
  }

  close(file: SpoolFile): void {
    this.diskBytes -= file.bytes;
    file.close();
  }

  private readonly moveSlow = (): void => {
    let movedBytes = 0;
    for (const [body, { bytes, sinceMs }] of this.held) {
      const isDue = this.heldBytes > level.slow * this.capacity && performance.now() - sinceMs >= slowMs;
      if (!isDue || movedBytes >= sweep.bytes || !body.moveToDisk()) break;
      movedBytes += bytes;
    }
    this.noteGarbage(movedBytes);
    const pauseMs = sweep.everyMs * Math.max(1, movedBytes / sweep.bytes);
    this.timer = this.held.size > 0 ? setTimeout(this.moveSlow, pauseMs).unref() : undefined;
  };

  /** Counts bytes that the process no longer needs. */
  noteGarbage(bytes: number): void {
    this.garbageBytes += bytes;
    if (this.garbageBytes < this.capacity / 8) return;
    this.garbageBytes = 0;
    this.options.freed?.();
  }
}
