// New data must not take all free disk space: the log needs a reserve, recent changes have yet to be checkpointed, and
// deletes take space before they free any. What remains after those three is the spare space.
//
// For example, a large disk with 3,000 MiB free keeps a margin of 1,024 MiB for deletes. With a reserve of 500 MiB and
// 100 MiB of changes, 1,376 MiB are spare.

import type { Disk, Log, PackSpace } from '@kimberlite/log';
import {
  checkpointBytes,
  type CheckpointSpace,
  hasAmpleSpace,
  type Replica,
  storedCheckpointBytes,
} from '@kimberlite/vsr';
import { isPaged, mebibyte } from './meter.ts';

/**
 * The space left for deletes, which are logged and checkpointed before they free any: a share of the disk, up to a
 * limit.
 */
const margin = { share: 1 / 4, bytesMax: 1024 * mebibyte } as const;
/** How often the free disk space is read while the replica is idle and has enough. */
const idleIntervalUs = 5_000_000;
/**
 * Checkpoints are always assumed to have at least this much space, so that small deletes continue even when other
 * programs have used some of the space that the log keeps in reserve.
 */
const unstoredBytesMin = mebibyte;

export const copies = <State>({ group }: Replica<State>): number => (group.voters.length === 1 ? 2 : 1);

/** A high estimate of the changes that no checkpoint has stored yet. A sole voter stores them twice. */
export const unstoredBytes = <State>(replica: Replica<State>): number =>
  (replica.segments.appliedBytes - replica.segments.adoptedBytes) * copies(replica);

export interface SpareSpaceOptions {
  readonly disk: Pick<Disk, 'free'>;
  readonly log: () => (Pick<Log, 'usedBytes' | 'reservedBytes' | 'packSpace'> & Partial<Pick<Log, 'held'>>) | undefined;
  /** Called when the space for checkpoints has become known. */
  readonly onKnown?: () => void;
}

function isCheckpointing<State>({ checkpointing, segments }: Replica<State>): boolean {
  // A captured checkpoint that is still waiting does not count, because it has found no space to be written in.
  return (checkpointing.writing ?? checkpointing.written ?? segments.adopting) !== null;
}

/** Tracks the parts of this replica's free disk space that new data and checkpoints may take. */
export class SpareSpace {
  /**
   * `freeBytes` is the disk's free space, and `bytes` the part of it that new data may take. Both are undefined while
   * the file system does not report its free space.
   */
  freeBytes: number | undefined;
  bytes: number | undefined;
  /** The space left for further checkpoints. Its `bytes` are negative if even the changes so far may not fit. */
  forCheckpoints: CheckpointSpace | undefined;
  /**
   * Whether the disk is so full that the replica should trim its log as far as it can. That is so when the space that
   * checkpoints must leave free (`workingBytes`) is over half of the free space.
   */
  isLogInTheWay = false;
  /** The spare space below which a disk of this size is about to run out. */
  lowBytes = 0;
  private readonly options: SpareSpaceOptions;
  private isReading = false;
  private last = { applied: -1, atUs: 0 };

  constructor(options: SpareSpaceOptions) {
    this.options = options;
  }

  get isLow(): boolean {
    return this.bytes !== undefined && this.bytes <= this.lowBytes;
  }

  get packs(): PackSpace | undefined {
    return this.options.log()?.packSpace;
  }

  refresh<State>(replica: Replica<State>): void {
    const { applied, now: nowUs } = replica;
    const log = this.options.log();
    const isIdle = applied === this.last.applied && nowUs - this.last.atUs < idleIntervalUs;
    const isCurrent = isIdle && !this.isLow && hasAmpleSpace(replica) && this.forCheckpoints?.isFreeing !== true;
    if (log === undefined || this.isReading || isCurrent) return;
    this.isReading = true;
    this.last = { applied, atUs: nowUs };
    // Read the pending bytes before the free space. A checkpoint that ends in between lowers both, and this order errs
    // towards less space.
    const pendingBytes = checkpointBytes(replica) - storedCheckpointBytes(replica);
    const isFreeing = isCheckpointing(replica) || log.packSpace.isReclaiming();
    log.packSpace.expect(isPaged(replica) ? pendingBytes * copies(replica) : Number.POSITIVE_INFINITY);
    // Trimmed log files that are kept for archivers count as free space, because they are deleted when anything else
    // needs it.
    const heldBytes = log.held?.sizeBytes() ?? 0;
    this.options.disk.free((free) => {
      this.isReading = false;
      // The disk reports unknown free space as the largest safe integer.
      this.freeBytes = free.ok && free.value < Number.MAX_SAFE_INTEGER ? free.value : undefined;
      const wasKnown = this.forCheckpoints !== undefined;
      this.bytes = this.forCheckpoints = undefined;
      if (this.freeBytes === undefined) return;
      // Add the lower of the held log's sizes before and after the query. A held file that was deleted meanwhile may
      // already be part of the free space.
      const freeBytes = this.freeBytes + Math.min(heldBytes, log.held?.sizeBytes() ?? 0);
      const workingBytes = log.packSpace.workingBytes();
      const usableBytes = Math.max(unstoredBytesMin, (freeBytes - workingBytes) / copies(replica));
      this.isLogInTheWay = isPaged(replica) && freeBytes < 2 * workingBytes;
      this.forCheckpoints = { op: applied, bytes: Math.floor(usableBytes - pendingBytes), isFreeing };
      const marginBytes = Math.min(margin.bytesMax, margin.share * (freeBytes + log.usedBytes()));
      this.lowBytes = marginBytes / 2;
      const changedBytes = unstoredBytes(replica);
      // The log's reserve grows with the size of the next checkpoint. The estimate of the changes counts repeated
      // writes to one row each time, so cap it at the state's size.
      const stateBytes = (replica.machine.sizeBytes?.(replica.state) ?? changedBytes) * copies(replica);
      const reservedBytes = log.reservedBytes(Math.min(changedBytes, stateBytes));
      this.bytes = Math.max(0, Math.floor(freeBytes - reservedBytes - changedBytes - marginBytes));
      if (!wasKnown) this.options.onKnown?.();
    });
  }
}
