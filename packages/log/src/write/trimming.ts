import { assert, type CheckpointRef, err, ok, type Op } from '@kimberlite/base';
import type { CheckpointEntry, CheckpointFiles } from '../checkpoint/checkpoint-files.ts';
import type { CheckpointReceiver } from '../checkpoint/checkpoint-receiver.ts';
import { type Done, eachInTurn, inTurn, type Task } from '../completion.ts';
import type { MarkPort } from '../coverage.ts';
import type { Disk, DiskError } from '../disk.ts';
import type { FileAllocator } from './file-allocator.ts';
import type { GroupCommit } from './group-commit.ts';
import { type FileKind, type Geometry, headerPlace, parseFileName } from '../format/layout.ts';
import type { LocationIndex } from '../location-index.ts';
import type { LostPrepares } from '../recovery/lost-prepares.ts';
import type { Trim } from '../format/superblock.ts';
import type { LogFileAges } from './log-file-ages.ts';
import type { SuperblockWrites } from './superblock-writes.ts';

export interface TrimmingOptions extends MarkPort {
  readonly disk: Disk;
  readonly geometry: Geometry;
  readonly index: LocationIndex;
  readonly files: FileAllocator;
  readonly commit: GroupCommit;
  readonly checkpoints: CheckpointFiles;
  readonly receiver: CheckpointReceiver;
  readonly superblock: SuperblockWrites;
  readonly lost: LostPrepares;
  readonly ages: LogFileAges;
  /** Returns true if it takes over the deletion of these trimmed files. */
  readonly holdFiles: (files: readonly string[], lowestOp: number) => boolean;
  /** Called when the removal of files is durable. */
  readonly onTrimmed: () => void;
  readonly onFailure: (error: DiskError) => void;
}

/**
 * Advances the start of the log. The superblock records the trim durably before any file is removed, so below that
 * point a missing file is not damage and a leftover file is ignored. Files are removed lowest first.
 */
export class Trimming {
  private readonly options: TrimmingOptions;
  private asked = 0;
  private readonly doomed = new Map<string, CheckpointEntry>();
  private isAsked = false;
  private busy = false;
  private stopped = false;
  private readonly onIdle: (() => void)[] = [];
  /** The lowest op that is read or written, from the moment a trim begins. */
  lowest: number;

  constructor(options: TrimmingOptions) {
    this.options = options;
    this.lowest = options.superblock.trim.op;
  }

  trim(op: Op, keep: readonly CheckpointRef[]): void {
    this.asked = Math.max(this.asked, op);
    this.doom(op, keep);
    this.isAsked = true;
    // On a full disk, drop the waiting appends. Otherwise the trim would wait for them, while they wait for the space
    // that it frees.
    if (this.options.files.isFull) this.options.commit.dropWaiting(op);
    this.pump();
  }

  /** Retries a delayed trim. Waiting appends may need the space that it frees. */
  retry(): void {
    if (this.asked <= this.lowest) return;
    this.isAsked = true;
    if (this.options.files.isFull) this.options.commit.dropWaiting(this.asked);
    this.pump();
  }

  /** Completes the requested trim as far as possible, and removes emptied log files and all checkpoints before `op`. */
  finish(op: number, done: () => void): void {
    for (const found of this.checkpointFiles()) if (found.op < op) this.doomed.set(found.file, found.entry);
    this.isAsked = true;
    this.whenIdle(done);
  }

  stop(): void {
    this.stopped = true;
  }

  whenIdle(done: () => void): void {
    this.onIdle.push(done);
    this.pump();
  }

  /**
   * Marks the checkpoint files that a trim will remove. Each is remembered by its entry object, so that a new file that
   * later takes the same name is not removed.
   */
  private doom(op: number, keep: readonly CheckpointRef[]): void {
    const kept = new Set(keep.map(({ header }) => header.op as number));
    const newest = Math.max(0, ...kept);
    this.doomed.clear();
    for (const { file, entry, ...known } of this.checkpointFiles()) {
      // Keep a checkpoint that is newer than the caller knows of, or that is still being received.
      const isComing = known.op > newest || (known.type === 'receiving' && known.op >= op);
      if (!kept.has(known.op) && !isComing) this.doomed.set(file, entry);
    }
  }

  private checkpointFiles() {
    const { checkpoints } = this.options;
    return checkpoints.names().flatMap((file) => {
      const known = parseFileName(file);
      const entry = checkpoints.entry(file);
      return entry !== null && known !== null && 'op' in known ? [{ file, entry, ...known }] : [];
    });
  }

  private pump(): void {
    if (this.busy || this.stopped) return;
    if (this.isAsked) return this.run();
    this.onIdle.shift()?.();
    if (this.onIdle.length > 0) this.pump();
  }

  private run(): void {
    const { geometry, index, files, commit, superblock, lost, mark } = this.options;
    this.isAsked = false;
    const op = Math.max(this.lowest, Math.min(this.asked, commit.lowestPending()));
    const doomed = new Map(this.doomed);
    this.doomed.clear();
    const logFile = Math.min(files.current, index.lowestLogFile(op) ?? files.current, lost.lowestLogFile(op));
    const trim: Trim = { op, segment: Math.max(logFile, superblock.trim.segment) };
    const isMoved = trim.op > superblock.trim.op || trim.segment > superblock.trim.segment;
    if (!isMoved && doomed.size === 0) return this.pump();
    this.busy = true;
    if (!isMoved) return this.removeFiles([], doomed);
    mark?.('log-trimmed');
    this.lowest = op;
    index.dropBelow(op);
    const lowest: Record<FileKind, number> = { segment: trim.segment, headers: headerPlace(geometry, op).sequence };
    files.holdHeaders(lowest.headers);
    superblock.write({ trim }, () =>
      files.whenIdle(() => {
        if (this.stopped) return;
        assert(
          superblock.trim.op >= trim.op && superblock.trim.segment >= trim.segment,
          'the low end is durable before a file below it is removed',
        );
        const trimmed = files.moveLowEnd(lowest);
        this.removeFiles(this.options.holdFiles(trimmed, op) ? [] : trimmed, doomed);
      }),
    );
  }

  private removeFiles(logFiles: readonly string[], doomed: ReadonlyMap<string, CheckpointEntry>): void {
    const { disk, checkpoints, receiver, files, onFailure } = this.options;
    const removeLogFile = (file: string, done: Done<DiskError>): void =>
      disk.remove(file, (removed) => {
        const isGone = removed.ok || removed.error.code === 'missing';
        done(isGone ? ok(undefined) : err(removed.error));
      });
    const removeCheckpoint = (file: string, done: Done<DiskError>): void => {
      const remove: Task<DiskError> = (next) => {
        if (checkpoints.entry(file) !== doomed.get(file)) return next(ok(undefined));
        checkpoints.remove(file, next);
      };
      receiver.remove(file, remove, done);
    };
    inTurn<DiskError>(
      [
        (next) => eachInTurn(logFiles, removeLogFile, next),
        (next) => eachInTurn([...doomed.keys()], removeCheckpoint, next),
        (next) => disk.syncDirectory(next),
      ],
      (result) => {
        if (this.stopped) return;
        if (!result.ok) return onFailure(result.error);
        this.busy = false;
        this.options.ages.dropBelow(files.lowestOf('segment'));
        files.freed();
        this.options.onTrimmed();
        this.pump();
      },
    );
  }
}
