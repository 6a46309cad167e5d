import { assert, type CheckpointRef, checkpointParts, unreachable } from '@kimberlite/base';
import { checkFileHeader, encodeFileHeader, fileSizeBytes } from '../format/file-header.ts';
import { blockBytes, type FileKind, fileName, headerRecordBytes } from '../format/layout.ts';
import { createNumberedFile } from '../write/preallocation.ts';
import { scrubCheckpoint } from './scrub-checkpoint.ts';
import { scrubHeaders } from './scrub-headers.ts';
import type { ScrubPosition } from './scrub-position.ts';
import { scrubFreeSpace, scrubRecords, windowBytes } from './scrub-log-file.ts';
import {
  type Found,
  overwrite,
  type Repaired,
  type Scrub,
  type ScrubberOptions,
  type ScrubStep,
} from './scrub-step.ts';
import { blocksOf, clearBlocks, rangeOf } from './scrub-unused.ts';
import { superblockBytes } from '../format/superblock.ts';
import { readTolerant } from '../tolerant-read.ts';

type Cursor =
  | { readonly at: 'superblock' }
  | { readonly at: 'checkpoint'; readonly op: number; readonly part: number }
  | { readonly at: 'packs' }
  | { readonly at: 'segment'; readonly sequence: number; readonly offset: number }
  | { readonly at: 'headers'; readonly sequence: number; readonly slot: number }
  | { readonly at: 'free'; readonly sequence: number; readonly offset: number };

/** Header records checked at once, which takes a few milliseconds. */
const recordsPerStep = 1024;

type Reading = (readBytes: number, found: readonly Found[], next: Cursor | null) => void;

/**
 * Reads every byte that `verifyLog` checks, a piece a call, over and over: superblock, checkpoints, packs, log files,
 * header slots, and the free space after the log. It repairs what the log can rebuild by itself. A damaged prepare
 * leaves the index and a damaged checkpoint is reported: the replica fetches those from its peers.
 */
export class Scrubber {
  private readonly scrub: Scrub;
  private cursor: Cursor = { at: 'superblock' };
  private busy = false;
  private stopped = false;
  private closing: (() => void) | null = null;
  private unusedAbove = (): number => Infinity;

  constructor(options: ScrubberOptions) {
    this.scrub = { isStopped: () => this.stopped, unusedAbove: () => this.unusedAbove(), ...options };
  }

  /** Scrubs the next piece. One call at a time. `checkpoints` are those that the replica relies on. */
  step(checkpoints: readonly CheckpointRef[], unusedAbove: () => number, done: (step: ScrubStep) => void): void {
    assert(!this.busy, 'one piece is scrubbed at a time');
    this.busy = true;
    this.unusedAbove = unusedAbove;
    this.scrub.packed.scrub.repairNewDamage(checkpoints, (found) =>
      this.clearReplaced(() =>
        this.readOn(checkpoints, false, (step) => done({ ...step, found: [...found, ...step.found] })),
      ),
    );
  }

  /** Continues the pass of an earlier boot. Call it before the first step. */
  resume(position: ScrubPosition): void {
    const { at, file, piece } = position;
    switch (at) {
      case 'checkpoint':
        this.cursor = { at, op: file, part: piece };
        return;
      case 'packs':
        this.cursor = { at };
        return this.scrub.packed.scrub.resume(position);
      case 'segment':
        this.cursor = { at, sequence: file, offset: 0 };
        return;
      case 'headers':
        this.cursor = { at, sequence: file, slot: 0 };
        return;
      default:
        return unreachable(at);
    }
  }

  private position(): ScrubPosition | null {
    const { cursor } = this;
    switch (cursor.at) {
      case 'superblock':
        return null;
      case 'checkpoint':
        return { at: 'checkpoint', file: cursor.op, piece: cursor.part, lastPack: 0 };
      case 'packs':
        return this.scrub.packed.scrub.position();
      case 'segment':
      case 'headers':
        return { at: cursor.at, file: cursor.sequence, piece: 0, lastPack: 0 };
      case 'free':
        return { at: 'headers', file: this.scrub.files.highestOf('headers') + 1, piece: 0, lastPack: 0 };
      default:
        return unreachable(cursor);
    }
  }

  /** After this, no callback runs. */
  stop(): void {
    this.stopped = true;
  }

  close(done: () => void): void {
    if (this.busy) this.closing = done;
    else done();
  }

  /** Zeroes the old place of a repaired prepare without waiting for the next pass. Its damage was reported already. */
  private clearReplaced(done: () => void): void {
    const place = this.scrub.lost.takeReplaced();
    if (place === null) return done();
    clearBlocks(this.scrub, place.segment, blocksOf(rangeOf(place)), done);
  }

  /** Continues until a piece needs a disk call, so that a step always completes after its call has returned. */
  private readOn(checkpoints: readonly CheckpointRef[], ended: boolean, done: (step: ScrubStep) => void): void {
    const { lost, commit, index, mark } = this.scrub;
    this.read(checkpoints, (readBytes, scrubbed, next) => {
      if (this.stopped) return;
      const passEnded = ended || next === null;
      this.cursor = next ?? { at: 'superblock' };
      if (this.closing !== null) return this.closing();
      if (readBytes === 0 && scrubbed.length === 0) return this.readOn(checkpoints, passEnded, done);
      const found = [...lost.takeUnreported((op) => commit.isPending(op)), ...scrubbed];
      this.busy = false;
      if (found.length > 0) mark?.('scrub-found-damage');
      done({ readBytes, found, passEnded, lowestOp: index.lowest, position: this.position() });
    });
  }

  private read(checkpoints: readonly CheckpointRef[], done: Reading): void {
    const { cursor } = this;
    switch (cursor.at) {
      case 'superblock':
        return this.readSuperblock(checkpoints, done);
      case 'checkpoint':
        return this.readCheckpoint(checkpoints, cursor, done);
      case 'packs':
        return this.readPacks(checkpoints, done);
      case 'segment':
        return this.readLogFile(cursor, done);
      case 'headers':
        return this.readHeaders(cursor, done);
      case 'free':
        return this.readFree(cursor, done);
      default:
        return unreachable(cursor);
    }
  }

  private readSuperblock(checkpoints: readonly CheckpointRef[], done: Reading): void {
    this.scrub.superblock.mend((copies) => {
      const found: readonly Found[] = copies > 0 ? [{ kind: 'superblock', copies, mended: true }] : [];
      done(superblockBytes, found, this.checkpointAfter(checkpoints, 0));
    });
  }

  private checkpointAfter(checkpoints: readonly CheckpointRef[], op: number): Cursor {
    const next = Math.min(...checkpoints.map(({ header }) => header.op as number).filter((other) => other > op));
    return Number.isFinite(next) ? { at: 'checkpoint', op: next, part: 0 } : { at: 'packs' };
  }

  private readPacks(checkpoints: readonly CheckpointRef[], done: Reading): void {
    const { packed, superblock, files } = this.scrub;
    const after: Cursor = { at: 'segment', sequence: files.lowestOf('segment'), offset: 0 };
    if (superblock.packs === undefined && packed.packs.usedBytes() === 0) return done(0, [], after);
    packed.scrub.step(checkpoints, ({ readBytes, found, isLast }) =>
      done(readBytes, found, isLast ? after : { at: 'packs' }),
    );
  }

  private readCheckpoint(
    checkpoints: readonly CheckpointRef[],
    { op, part }: Extract<Cursor, { at: 'checkpoint' }>,
    done: Reading,
  ): void {
    const ref = checkpoints.find(({ header }) => header.op === op);
    const after = this.checkpointAfter(checkpoints, op);
    if (ref === undefined || part > checkpointParts(ref.contentBytes)) return done(0, [], after);
    scrubCheckpoint(this.scrub, ref, part, (readBytes, found) =>
      done(readBytes, found, { at: 'checkpoint', op, part: part + 1 }),
    );
  }

  private readLogFile({ sequence, offset }: Extract<Cursor, { at: 'segment' }>, done: Reading): void {
    const { files, commit, geometry } = this.scrub;
    const { durableEnd } = commit;
    const lowest = files.lowestOf('segment');
    if (sequence < lowest) return done(0, [], { at: 'segment', sequence: lowest, offset: 0 });
    if (sequence > durableEnd.logFile) return done(0, [], { at: 'headers', sequence: 0, slot: 0 });
    const after = (bytes: number): Cursor => ({ at: 'segment', sequence, offset: offset + bytes });
    if (offset === 0)
      return this.repairFile('segment', sequence, (found) => done(blockBytes, found, after(blockBytes)));
    // Stop at the durable end, because later records may be half written.
    const end = sequence === durableEnd.logFile ? durableEnd.offset : geometry.segmentBytes;
    if (offset >= end) return done(0, [], { at: 'segment', sequence: sequence + 1, offset: 0 });
    const lengthBytes = Math.min(windowBytes, end - offset);
    scrubRecords(this.scrub, sequence, { offset, lengthBytes }, (checkedBytes, found) =>
      done(lengthBytes, found, after(checkedBytes)),
    );
  }

  private readHeaders({ sequence, slot }: Extract<Cursor, { at: 'headers' }>, done: Reading): void {
    const { files, geometry } = this.scrub;
    const lowest = files.lowestOf('headers');
    if (sequence < lowest) return done(0, [], { at: 'headers', sequence: lowest, slot: 0 });
    if (sequence > files.highestOf('headers')) return done(0, [], { at: 'free', sequence: 0, offset: 0 });
    const count = Math.min(recordsPerStep, geometry.headerSlots - slot);
    if (count === 0) return done(0, [], { at: 'headers', sequence: sequence + 1, slot: 0 });
    const begin: Repaired = (before) =>
      scrubHeaders(this.scrub, (sequence - 1) * geometry.headerSlots + slot + 1, count, (found) =>
        done(count * headerRecordBytes, [...before, ...found], { at: 'headers', sequence, slot: slot + count }),
      );
    if (slot === 0) this.repairFile('headers', sequence, begin);
    else begin([]);
  }

  private readFree({ sequence, offset }: Extract<Cursor, { at: 'free' }>, done: Reading): void {
    const { files, commit, geometry } = this.scrub;
    const end = commit.durableEnd;
    if (sequence === 0) return done(0, [], { at: 'free', sequence: end.logFile, offset: end.offset });
    // End the pass after the last log file, or if appends have overtaken the cursor. Following them might never end.
    if (sequence < end.logFile || sequence > files.highestOf('segment')) return done(0, [], null);
    const from = sequence === end.logFile ? Math.max(offset, end.offset) : offset;
    const lengthBytes = from === 0 ? blockBytes : Math.min(windowBytes, geometry.segmentBytes - from);
    if (lengthBytes === 0) return done(0, [], { at: 'free', sequence: sequence + 1, offset: 0 });
    const checked: Repaired = (found) => done(lengthBytes, found, { at: 'free', sequence, offset: from + lengthBytes });
    if (from === 0) this.repairFile('segment', sequence, checked);
    else scrubFreeSpace(this.scrub, sequence, { offset: from, lengthBytes }, checked);
  }

  /** Rewrites a damaged file header, and recreates a missing log file. */
  private repairFile(kind: FileKind, sequence: number, done: Repaired): void {
    const { disk, identity, geometry, files } = this.scrub;
    const file = fileName(kind, sequence);
    const header = { kind, sequence, sizeBytes: fileSizeBytes(geometry, kind) };
    readTolerant(disk, file, 0, blockBytes, (read) => {
      if (this.stopped) return;
      if (sequence < files.lowestOf(kind)) return done([]);
      if (!read.ok && read.error.code === 'missing' && kind === 'segment') return this.recreateLogFile(sequence, done);
      if (!read.ok || checkFileHeader(read.value, header, identity) === 'intact') return done([]);
      overwrite(this.scrub, file, 0, encodeFileHeader(header, identity), () =>
        done([{ kind: 'file-header', file, mended: true }]),
      );
    });
  }

  /**
   * Replaces a missing log file with an empty one. The header records still name its prepares, so they count as damaged
   * until they are fetched.
   */
  private recreateLogFile(sequence: number, done: Repaired): void {
    const { checkpoints, packed, files, onFailure } = this.scrub;
    if (sequence >= files.current) return done([]);
    const options = { reserveBytes: () => checkpoints.reserveBytes() + packed.reserveBytes(), ...this.scrub };
    createNumberedFile(options, 'segment', sequence, (created) => {
      if (this.stopped) return;
      if (created.ok) return done([{ kind: 'missing-file', file: fileName('segment', sequence), mended: true }]);
      if (created.error.code === 'no-space') return done([]);
      onFailure(created.error);
    });
  }
}
