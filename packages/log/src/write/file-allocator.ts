import { assert } from '@kimberlite/base';
import type { MarkPort } from '../coverage.ts';
import type { Disk, DiskError } from '../disk.ts';
import { fileSizeBytes } from '../format/file-header.ts';
import {
  blockBytes,
  type FileKind,
  fileName,
  type Geometry,
  headerPlace,
  type Location,
  type LogIdentity,
} from '../format/layout.ts';
import { createNumberedFile } from './preallocation.ts';

export interface FileAllocatorOptions extends MarkPort {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly geometry: Geometry;
  /** Sequence of the current log file, and the offset of the next append. */
  readonly logFile: number;
  readonly offset: number;
  /** Lowest and highest sequence of each kind that exists; the highest is one below the lowest when there is none. */
  readonly existing: Readonly<Record<FileKind, { readonly lowest: number; readonly highest: number }>>;
  /** Bytes that new files must leave free for the next checkpoint, which is what frees space. */
  readonly reserveBytes: () => number;
  /** A file became ready. */
  readonly onReady: () => void;
  /** Called with true when an append waits for a file that does not fit, and with false when none does any more. */
  readonly onFull: (full: boolean) => void;
  readonly onFailure: (error: DiskError) => void;
}

/** Appends before a failed preallocation is tried again. */
const retryAppends = 1024;

/**
 * Allocates space, and creates the next log file and headers file early so that appends do not wait. A full disk is
 * detected here, before any part of a record is written. A failed preallocation only sets `lowOnSpace`. An append that
 * needs the file waits until `freed` is called and the file fits.
 */
export class FileAllocator {
  private readonly options: FileAllocatorOptions;
  private logFile: number;
  private offset: number;
  private readonly lowest: Record<FileKind, number>;
  private readonly existing: Record<FileKind, number>;
  private readonly making: Record<FileKind, boolean> = { segment: false, headers: false };
  private readonly needed: Record<FileKind, boolean> = { segment: false, headers: false };
  private readonly restAppends: Record<FileKind, number> = { segment: 0, headers: 0 };
  /** Whether an append needs the file and it did not fit. */
  private readonly lacking: Record<FileKind, boolean> = { segment: false, headers: false };
  private stopped = false;
  /** Suspends the creation of headers files, because a trim is about to pass the highest one. */
  private headersHeld = false;
  private onIdle: (() => void)[] = [];
  /** Whether the last attempt to create a file ran out of space. By kind, because a small file may still fit. */
  private readonly low: Record<FileKind, boolean> = { segment: false, headers: false };

  constructor(options: FileAllocatorOptions) {
    this.options = options;
    this.logFile = options.logFile;
    this.offset = options.offset;
    const { segment: logFile, headers } = options.existing;
    this.lowest = { segment: logFile.lowest, headers: headers.lowest };
    this.existing = { segment: logFile.highest, headers: headers.highest };
  }

  /** Sequence of the lowest file that is kept. */
  lowestOf(kind: FileKind): number {
    return this.lowest[kind];
  }

  /** Sequence of the highest file that exists, which may still be empty. */
  highestOf(kind: FileKind): number {
    return this.existing[kind];
  }

  /** Sequence of the log file that is appended to. */
  get current(): number {
    return this.logFile;
  }

  /** True when the record goes into the current log file. */
  fits(extentBytes: number): boolean {
    return this.offset + extentBytes <= this.options.geometry.segmentBytes;
  }

  /** Reserves space for a record. Null while the next log file is being created. */
  reserveBody(extentBytes: number, lengthBytes: number): Location | null {
    if (!this.fits(extentBytes)) {
      if (this.existing.segment === this.logFile) return this.require('segment');
      this.logFile += 1;
      this.offset = blockBytes;
    }
    assert(this.fits(extentBytes), 'the largest record fits an empty log file');
    const place = { segment: this.logFile, offset: this.offset, lengthBytes };
    this.offset += extentBytes;
    // Start on the next log file at once: creating it can take longer than filling the rest of this one.
    if (this.existing.segment === this.logFile) this.prepare('segment');
    return place;
  }

  /** Continues in the next log file. If that does not exist yet, starts to make it and returns false. */
  advance(): boolean {
    if (this.existing.segment === this.logFile) {
      this.restAppends.segment = 0;
      this.prepare('segment');
      return false;
    }
    this.logFile += 1;
    this.offset = blockBytes;
    return true;
  }

  /** True when the headers file of that op exists. */
  reserveHeader(op: number): boolean {
    const { geometry } = this.options;
    const { sequence, offset } = headerPlace(geometry, op);
    assert(sequence >= this.lowest.headers, 'nothing is written below the low end of the log');
    if (this.headersHeld) return false;
    if (sequence > this.existing.headers) {
      this.require('headers');
      return false;
    }
    const isLate = offset * 2 > fileSizeBytes(geometry, 'headers');
    if (isLate && sequence === this.existing.headers) this.prepare('headers');
    return true;
  }

  usedBytes(): number {
    const { geometry } = this.options;
    const count = (kind: FileKind): number => this.existing[kind] - this.lowest[kind] + 1;
    return (
      count('segment') * fileSizeBytes(geometry, 'segment') + count('headers') * fileSizeBytes(geometry, 'headers')
    );
  }

  /**
   * Announces a trim up to this headers file. If that passes the highest one, the files in between are never created,
   * and none may be created above the gap until the superblock records the trim.
   */
  holdHeaders(sequence: number): void {
    if (sequence > this.existing.headers + 1) this.headersHeld = true;
  }

  /**
   * Call it once the superblock records the trim and no file is being created. Returns the files to remove, lowest
   * first.
   */
  moveLowEnd(lowest: Readonly<Record<FileKind, number>>): readonly string[] {
    assert(!this.making.segment && !this.making.headers, 'the low end moves while no file is being made');
    assert(lowest.segment <= this.logFile, 'the log file that is appended to stays');
    const files: string[] = [];
    for (const kind of ['headers', 'segment'] as const) {
      for (let sequence = this.lowest[kind]; sequence < lowest[kind] && sequence <= this.existing[kind]; sequence++) {
        files.push(fileName(kind, sequence));
      }
      assert(lowest[kind] >= this.lowest[kind], 'a trimmed file never returns to the log');
      this.lowest[kind] = lowest[kind];
      this.existing[kind] = Math.max(this.existing[kind], lowest[kind] - 1);
    }
    this.headersHeld = false;
    return files;
  }

  /** Whether preallocating the next file ran out of space. */
  get lowOnSpace(): boolean {
    return this.low.segment || this.low.headers;
  }

  /** Whether an append is waiting for a file that does not fit. */
  get isFull(): boolean {
    return this.lacking.segment || this.lacking.headers;
  }

  /** Space may have been freed: retries the next file at once. */
  freed(): void {
    for (const kind of ['segment', 'headers'] as const) {
      this.restAppends[kind] = 0;
      if (this.lacking[kind]) this.prepare(kind);
    }
    this.options.onReady();
  }

  stop(): void {
    this.stopped = true;
  }

  whenIdle(done: () => void): void {
    if (this.making.segment || this.making.headers) this.onIdle.push(done);
    else done();
  }

  private require(kind: FileKind): null {
    this.needed[kind] = true;
    // Do not retry for each waiting append: a failed attempt may cost as much as creating the file.
    if (this.lacking[kind]) return null;
    this.restAppends[kind] = 0;
    this.prepare(kind);
    return null;
  }

  private prepare(kind: FileKind): void {
    if (this.making[kind] || this.stopped) return;
    if (this.restAppends[kind] > 0) {
      this.restAppends[kind] -= 1;
      return;
    }
    this.making[kind] = true;
    createNumberedFile(this.options, kind, this.existing[kind] + 1, (result) => {
      this.making[kind] = false;
      if (this.stopped) return;
      if (result.ok) this.made(kind);
      else if (result.error.code === 'no-space') this.refused(kind);
      else return this.options.onFailure(result.error);
      for (const idle of this.onIdle.splice(0)) this.whenIdle(idle);
    });
  }

  private made(kind: FileKind): void {
    this.existing[kind] += 1;
    this.needed[kind] = false;
    this.low[kind] = false;
    this.setLacking(kind, false);
    this.options.onReady();
  }

  private refused(kind: FileKind): void {
    this.options.mark?.('low-on-space');
    this.low[kind] = true;
    this.restAppends[kind] = retryAppends;
    if (!this.needed[kind]) return;
    this.setLacking(kind, true);
    // Wake a log that is closing, so that it stops waiting for this file.
    this.options.onReady();
  }

  private setLacking(kind: FileKind, lacking: boolean): void {
    const before = this.isFull;
    this.lacking[kind] = lacking;
    if (this.isFull === before) return;
    this.options.mark?.(this.isFull ? 'log-full' : 'log-goes-on');
    this.options.onFull(this.isFull);
  }
}
