import {
  assert,
  type CheckpointRef,
  type Checksum,
  checkpointPartBytes,
  checkpointPartsMax,
  encodeManifest,
  err,
  ok,
  type PrepareHeader,
  type Result,
} from '@kimberlite/base';
import { encodeCheckpointHeader, padded } from './checkpoint-file.ts';
import type { CheckpointFiles } from './checkpoint-files.ts';
import { type Done, inTurn } from '../completion.ts';
import type { MarkPort } from '../coverage.ts';
import type { Disk, DiskError } from '../disk.ts';
import { blockBytes, checkpointFile, type LogIdentity, unfinishedName } from '../format/layout.ts';

/** Parts appended between two syncs. Keeps the unsynced data small, so that the log's own syncs stay fast. */
const partsPerSync = 4;
/**
 * Bytes of checkpoint written per byte appended to the log meanwhile. The state keeps the old version of every row that
 * changes during a checkpoint, so a checkpoint that fell behind the writes would double its memory.
 */
const bytesPerLoggedByte = 8;
/** Maximum parts encoded at once. Bounds the buffer, and how long encoding blocks the event loop. */
const partsPerAppendMax = 32;
/**
 * How many empty pieces the writer takes from the encoder before it yields to the event loop. The encoder emits one
 * after each millisecond or so of work without output.
 */
const emptyPiecesMax = 8;

export interface CheckpointWriterOptions extends MarkPort {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly files: CheckpointFiles;
  readonly onFailure: (error: DiskError) => void;
}

/** Cuts pieces of any length into parts. */
class PartCutter {
  private readonly content: Iterator<Uint8Array>;
  /** Grows on demand, because the checkpoint of a small state is far shorter than a part. */
  part: Uint8Array;
  private rest: Uint8Array = new Uint8Array(0);
  private ended = false;
  /** The bytes already copied into `part` when `next` last returned null to yield to the event loop. */
  private length = 0;

  constructor(content: Iterator<Uint8Array>, part: Uint8Array) {
    this.content = content;
    this.part = part;
  }

  /**
   * The next `count` parts: fewer bytes at the end, none after it. The bytes last until the next call. Null asks for a
   * pause, after which the caller repeats the call with the same count.
   */
  next(count: number): Uint8Array | null {
    const wantedBytes = count * checkpointPartBytes;
    let emptyPieces = 0;
    while (this.length < wantedBytes) {
      if (this.rest.length === 0) {
        if (this.ended) break;
        // True lets the encoder reuse the piece's memory at the next call, by which time the piece has been copied.
        const drawn = this.content.next(true);
        if (drawn.done === true) this.ended = true;
        else if (drawn.value.length > 0) this.rest = drawn.value;
        else if (++emptyPieces === emptyPiecesMax) return null;
        continue;
      }
      const piece = this.rest.subarray(0, wantedBytes - this.length);
      this.makeRoom(this.length, piece.length, wantedBytes);
      this.part.set(piece, this.length);
      this.rest = this.rest.subarray(piece.length);
      this.length += piece.length;
    }
    const bytes = this.part.subarray(0, this.length);
    this.length = 0;
    return bytes;
  }

  private makeRoom(usedBytes: number, moreBytes: number, bytesMax: number): void {
    const neededBytes = usedBytes + moreBytes;
    if (neededBytes <= this.part.length) return;
    const grown = new Uint8Array(Math.min(bytesMax, Math.max(neededBytes, 2 * this.part.length)));
    grown.set(this.part.subarray(0, usedBytes));
    this.part = grown;
  }
}

interface Writing {
  readonly header: PrepareHeader;
  readonly file: string;
  readonly cutter: PartCutter;
  readonly parts: Checksum[];
  contentBytes: number;
  unsyncedParts: number;
}

/**
 * Writes a checkpoint of this replica's own state. The file keeps a temporary name until it is synced, so a file with
 * the final name is always complete. It is not preallocated, because its length is known only at the end.
 */
export class CheckpointWriter {
  private readonly options: CheckpointWriterOptions;
  private busy = false;
  /** Bytes appended to the log since parts were last encoded. */
  private loggedBytes = 0;
  /**
   * The previous checkpoint's buffer, which the next one reuses. If it were freed, small allocations would fragment its
   * memory, and every checkpoint would enlarge the process by another buffer.
   */
  private buffer: Uint8Array = new Uint8Array(0);
  private stopped = false;
  private closing: (() => void) | null = null;

  constructor(options: CheckpointWriterOptions) {
    this.options = options;
  }

  write(header: PrepareHeader, content: Iterator<Uint8Array>, done: (ref: CheckpointRef | null) => void): void {
    assert(!this.busy, 'one checkpoint is written at a time');
    this.busy = true;
    this.loggedBytes = 0;
    const { disk, files } = this.options;
    const file = unfinishedName(checkpointFile(header.op));
    const writing: Writing = {
      header,
      file,
      cutter: new PartCutter(content, this.buffer),
      parts: [],
      contentBytes: 0,
      unsyncedParts: 0,
    };
    let ref: CheckpointRef | null = null;
    inTurn<DiskError>(
      [
        // Remove any file left by an attempt that ran out of space.
        (next) => files.remove(file, this.step(next)),
        (next) => disk.create(file, 0, this.step(next)),
        // The header block is written last, when its fields are known.
        (next) => this.append(file, new Uint8Array(blockBytes), next),
        (next) => this.appendParts(writing, next),
        (next) =>
          this.finish(writing, (result) => {
            if (result.ok) ref = result.value;
            next(result.ok ? ok(undefined) : result);
          }),
        (next) => files.rename(file, checkpointFile(header.op), this.step(next)),
      ],
      (result) => {
        this.buffer = writing.cutter.part;
        if (result.ok) this.publish(ref, done);
        else if (result.error.code === 'no-space') this.discard(file, done);
        else this.options.onFailure(result.error);
      },
    );
  }

  /** Counts an append to the log, which speeds up the checkpoint in progress. */
  noteLogged(bytes: number): void {
    this.loggedBytes += bytes;
  }

  /** After this, no callback runs. */
  stop(): void {
    this.stopped = true;
  }

  /** Abandons the current write. The next start removes its file. */
  close(done: () => void): void {
    if (this.busy) this.closing = done;
    else done();
  }

  private end(then: () => void): void {
    this.busy = false;
    if (this.stopped) return;
    const { closing } = this;
    if (closing !== null) return closing();
    then();
  }

  /** Wraps a step's callback, so that the write ends here if the log was closed or has failed. */
  private step(next: Done<DiskError>): Done<DiskError> {
    return (result) => {
      if (this.stopped) return;
      if (this.closing !== null && result.ok) return this.end(() => {});
      next(result);
    };
  }

  private append(file: string, bytes: Uint8Array, next: Done<DiskError>): void {
    const { disk, files } = this.options;
    disk.append(
      file,
      bytes,
      this.step((appended) => {
        if (appended.ok) files.set(file, (files.entry(file)?.sizeBytes ?? 0) + bytes.length);
        next(appended);
      }),
    );
  }

  private appendParts(writing: Writing, done: Done<DiskError>): void {
    const dueParts = Math.ceil((this.loggedBytes * bytesPerLoggedByte) / checkpointPartBytes);
    this.loggedBytes = 0;
    this.drawParts(writing, Math.min(partsPerAppendMax, Math.max(1, dueParts)), done);
  }

  private drawParts(writing: Writing, count: number, done: Done<DiskError>): void {
    const { disk, identity } = this.options;
    const bytes = writing.cutter.next(count);
    if (bytes === null) {
      // Yield to the event loop with a cheap disk call, because the log has no timers.
      const resume = this.step((result) => (result.ok ? this.drawParts(writing, count, done) : done(result)));
      return disk.size(writing.file, (size) => resume(size.ok ? ok(undefined) : size));
    }
    if (bytes.length === 0) return done(ok(undefined));
    for (let at = 0; at < bytes.length; at += checkpointPartBytes) {
      assert(writing.parts.length < checkpointPartsMax, 'the parts of a checkpoint are within their bound');
      writing.parts.push(identity.hasher(bytes.subarray(at, at + checkpointPartBytes)));
      writing.unsyncedParts += 1;
    }
    writing.contentBytes += bytes.length;
    const proceed: Done<DiskError> = (result) => (result.ok ? this.appendParts(writing, done) : done(result));
    this.append(writing.file, padded(bytes), (appended) => {
      if (!appended.ok || writing.unsyncedParts < partsPerSync) return proceed(appended);
      writing.unsyncedParts = 0;
      disk.sync(writing.file, this.step(proceed));
    });
  }

  private finish(writing: Writing, done: (result: Result<CheckpointRef, DiskError>) => void): void {
    const { disk, identity } = this.options;
    const { header, contentBytes, parts, file } = writing;
    const manifest = encodeManifest({ header, contentBytes, parts });
    const ref = { header, contentBytes, checksum: identity.hasher(manifest) };
    inTurn<DiskError>(
      [
        (next) => this.append(file, padded(manifest), next),
        (next) => disk.write(file, 0, encodeCheckpointHeader(ref, identity), this.step(next)),
        (next) => disk.sync(file, this.step(next)),
      ],
      (result) => done(result.ok ? ok(ref) : err(result.error)),
    );
  }

  private publish(ref: CheckpointRef | null, done: (ref: CheckpointRef | null) => void): void {
    this.options.disk.syncDirectory(
      this.step((synced) => {
        const isFull = !synced.ok && synced.error.code === 'no-space';
        if (isFull && ref !== null) return this.discard(checkpointFile(ref.header.op), done);
        if (!synced.ok) return this.options.onFailure(synced.error);
        this.options.mark?.('checkpoint-written');
        this.end(() => done(ref));
      }),
    );
  }

  /**
   * Removes a checkpoint file whose write ran out of space. Nothing relies on the file until its final name is durable,
   * so the failure loses only this checkpoint.
   */
  private discard(file: string, done: (ref: CheckpointRef | null) => void): void {
    this.options.mark?.('checkpoint-no-space');
    const { files, onFailure } = this.options;
    files.remove(file, (removed) => {
      if (this.stopped) return;
      if (!removed.ok) return onFailure(removed.error);
      this.end(() => done(null));
    });
  }
}
