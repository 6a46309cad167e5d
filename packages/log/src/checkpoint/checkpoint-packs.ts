import type { CheckpointRef, Checksum, SegmentSteps } from '@kimberlite/base';
import type { MarkPort } from '../coverage.ts';
import type { DiskError } from '../disk.ts';
import { type Geometry, packBytesMin } from '../format/layout.ts';
import { PackScrub } from '../integrity/scrub-packs.ts';
import { attempt, type Job, waitFor } from '../packs/jobs.ts';
import { Packs } from '../packs/packs.ts';
import type { SuperblockWrites } from '../write/superblock-writes.ts';
import { checkpointGrowth } from './checkpoint-files.ts';
import { CheckpointRoots, type CheckpointRootsOptions } from './checkpoint-roots.ts';

/**
 * A round of reclaiming starts only after this fraction of the packs' total size has been written since the last one.
 * Rounds are costly, because each reads every segment that refers to other segments.
 */
const writtenShare = 1 / 16;
/**
 * While a round of reclaiming runs, checkpoints may add `writtenShare` of the packs' total size before they must wait
 * for it. They may always add this many packs, so that a small state rarely waits.
 */
const leadPacksMin = 8;
/**
 * Thresholds of free space, counted in log files: 4 and 2 GiB by default. Below `eager`, every trim reclaims packs.
 * Below `tight`, it copies much more to free a little. Both exceed the margin at which the host stops growth, or
 * deletes would free nothing then.
 */
const freeLogFiles = { eager: 64, tight: 32 } as const;
/**
 * Below this much free space, counted in log files, writes are about to stall. The segments of pinned roots
 * (`Log.pinRoots`) are then no longer kept.
 */
const pinningLogFilesMin = 2;

export interface CheckpointPacksOptions extends MarkPort, Omit<CheckpointRootsOptions, 'held'> {
  readonly geometry: Geometry;
  readonly superblock: SuperblockWrites;
  readonly isLowOnSpace: () => boolean;
  readonly onFreed: () => void;
  readonly onFailure: (error: DiskError) => void;
}

/** Connects a log's packs to its checkpoints and superblock, and decides when to reclaim. */
export class CheckpointPacks {
  readonly packs: Packs;
  readonly scrub: PackScrub;
  private readonly options: CheckpointPacksOptions;
  private readonly roots: CheckpointRoots;
  private pinned: readonly Checksum[] = [];
  /** The value of `packs.addedBytes` at which the next round is due. */
  private dueAtBytes = 0;
  /** Bytes that the last checkpoint added to the packs. The first counts as 0, because it writes the whole state. */
  private lastBytes = 0;
  /** The value of `packs.addedBytes` when the checkpoint in progress began. */
  private beganAtBytes: number | null = null;
  /**
   * Whether a checkpoint has been added since the start. Until then, unreferenced segments are not reclaimed, because
   * they may belong to a transfer that a restart interrupted.
   */
  private hasAdvanced = false;
  /**
   * Whether the most aggressive kind of reclaiming (`tight`) has run since the kept checkpoints last changed. Another
   * round would then free nothing.
   */
  private isExhausted = false;
  private isTooFullToPin = false;

  constructor(options: CheckpointPacksOptions) {
    this.options = options;
    this.roots = new CheckpointRoots({ held: () => [...this.packs.held, ...this.validPins()], ...options });
    this.packs = new Packs({
      files: options.packFiles,
      packBytesMin: packBytesMin(options.geometry),
      roots: () => this.roots.current(),
      beforePack: () => this.recordPacks(),
      onNeed: (goal) => this.packs.reclaimer.request(goal),
      onReleased: (roots) => {
        if (roots.some((root) => this.roots.isTrimmed(root))) this.trimmed();
      },
      onRemoved: (pack) => {
        this.scrub.noteRemoved(pack);
        options.onFreed();
      },
      ...options,
    });
    this.scrub = new PackScrub(this.packs, this.roots, () => (this.hasAdvanced ? 'space' : 'repair'));
  }

  /**
   * Free space for the next checkpoint, estimated from the last, and for compacting one pack. See `Log.reservedBytes`.
   */
  reserveBytes(storedBytes = 0): number {
    const { packs } = this;
    const writtenBytes = packs.addedBytes - (this.beganAtBytes ?? packs.addedBytes);
    const checkpointBytes = Math.max(storedBytes * checkpointGrowth, this.lastBytes * checkpointGrowth - writtenBytes);
    return Math.ceil(checkpointBytes) + Math.min(packs.files.sizeBytes + storedBytes, packs.packBytes());
  }

  /**
   * Calls `start` once reclaiming has progressed enough for the next checkpoint, so that checkpoints do not fill the
   * disk faster than space is freed. The replica slows its writes if that takes long.
   */
  pace(start: () => void): void {
    const { files, reclaimer } = this.packs;
    const leadBytes = Math.max(files.sizeBytes * writtenShare, leadPacksMin * packBytesMin(this.options.geometry));
    reclaimer.pace(leadBytes - this.lastBytes, start);
  }

  /** Stores a checkpoint's segments, and protects them until `writeFile` has written the file that names their root. */
  write(
    steps: SegmentSteps<unknown>,
    writeFile: (done: (ref: CheckpointRef | null) => void) => void,
    done: (ref: CheckpointRef | null) => void,
  ): void {
    const { packs } = this;
    const release = packs.reclaimer.protect();
    const beganAtBytes = packs.addedBytes;
    const isFirst = packs.files.packs.size === 0;
    const end = (ref: CheckpointRef | null): void => {
      this.hasAdvanced ||= ref !== null;
      release();
      done(ref);
    };
    this.beganAtBytes = beganAtBytes;
    packs.jobs.run(packs.write(steps), (written) => {
      this.beganAtBytes = null;
      if (written === null) return end(null);
      this.lastBytes = isFirst ? 0 : packs.addedBytes - beganAtBytes;
      writeFile((ref) => {
        if (ref === null) packs.reclaimer.request('tight');
        end(ref);
      });
    });
  }

  keep(refs: readonly CheckpointRef[]): void {
    const { kept } = this.roots;
    this.hasAdvanced ||= kept.length > 0 && refs.some((ref) => kept.every(({ header }) => header.op < ref.header.op));
    this.roots.keep(refs);
  }

  /** See `Log.pinRoots`. */
  pin(roots: readonly Checksum[]): void {
    const isReleasing = this.pinned.some((root) => !roots.includes(root) && this.roots.isTrimmed(root));
    this.pinned = roots;
    // Reclaim again when a trimmed checkpoint is unpinned. The pin may have kept the last round from freeing anything,
    // even after a large deletion.
    if (isReleasing) this.reclaim();
    // Read and remember the roots now, because their checkpoint files may be deleted later.
    this.packs.jobs.run(this.roots.current(), () => {});
  }

  /**
   * The pinned roots that belong to a known checkpoint. Other pins are ignored: their trees may be incomplete, and
   * reclaiming stops if it cannot list every segment that a kept root needs.
   */
  private validPins(): readonly Checksum[] {
    if (this.isTooFullToPin || this.options.isLowOnSpace()) this.pinned = [];
    return this.pinned.filter((root) => this.roots.refsOf(root).length > 0);
  }

  /** Starts a round of reclaiming if one is due. Call it when a trim has removed its files. */
  trimmed(): void {
    this.isExhausted = false;
    if (this.hasAdvanced && this.packs.files.packs.size > 0) this.packs.jobs.run(this.reclaimIfDue(), () => {});
  }

  /** Starts a round of reclaiming without waiting for the usual amount of new data to be written. */
  reclaim(): void {
    this.dueAtBytes = 0;
    this.trimmed();
  }

  /** Frees what it can if the log lacks space. */
  tryAgain(): void {
    if (this.isExhausted || !this.options.isLowOnSpace() || this.packs.files.packs.size === 0) return;
    this.isExhausted = true;
    this.packs.reclaimer.request('tight', ({ isFinished }) => {
      this.isExhausted &&= isFinished;
    });
  }

  /** Removes every segment that only checkpoints before `op` needed. */
  erase(op: number, done: (isErased: boolean) => void): void {
    const erasedOp = this.options.superblock.packs?.erasedOp ?? (this.packs.usedBytes() > 0 ? 0 : op);
    if (erasedOp >= op) done(true);
    else this.packs.jobs.run(this.eraseBefore(op), done);
  }

  private *eraseBefore(op: number): Job<boolean> {
    this.pinned = [];
    const { names } = yield* this.roots.current();
    if (!names.every((root) => this.roots.refsOf(root).some(({ header }) => header.op >= op))) return false;
    if (!(yield* this.packs.reclaim('erase')).isFinished) return false;
    // Record the erasure in the superblock, or every start would rewrite the packs again.
    yield* waitFor<void>((done) => this.options.superblock.write({ packs: { erasedOp: op } }, done));
    return true;
  }

  /**
   * Records in the superblock that the log has packs. If there are none yet, every op before the start of the log
   * counts as erased, because no new pack can hold so old a state.
   */
  private *recordPacks(): Job {
    const { superblock } = this.options;
    if (superblock.packs !== undefined) return;
    const erasedOp = this.packs.files.packs.size === 0 ? superblock.trim.op - 1 : 0;
    yield* waitFor<void>((done) => superblock.write({ packs: { erasedOp } }, done));
  }

  private *reclaimIfDue(): Job {
    const { packs } = this;
    const { disk, geometry, isLowOnSpace } = this.options;
    const free = yield* attempt<number>((done) => disk.free(done));
    const logFiles = free.ok ? (free.value - this.reserveBytes()) / geometry.segmentBytes : Infinity;
    this.isTooFullToPin = free.ok && free.value < packs.packBytes() + pinningLogFilesMin * geometry.segmentBytes;
    const isTight = isLowOnSpace() || logFiles < freeLogFiles.tight;
    // Each trim brings the next round nearer, as if it had written a quarter of a pack. Deleting data writes little,
    // and might otherwise never trigger a round.
    this.dueAtBytes -= packs.packBytes() / 4;
    if (!isTight && logFiles >= freeLogFiles.eager && packs.addedBytes < this.dueAtBytes) return;
    this.dueAtBytes = packs.addedBytes + packs.files.sizeBytes * writtenShare;
    packs.reclaimer.request(isTight ? 'tight' : 'space');
  }
}
