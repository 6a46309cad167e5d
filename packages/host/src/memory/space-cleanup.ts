import type { HeapModel } from '@kimberlite/adapter';
import {
  checkpointBytes,
  checkpointsKept,
  type Event,
  type Replica,
  type SpaceOutlook,
  storedCheckpointBytes,
} from '@kimberlite/vsr';
import { isPaged, mebibyte } from './meter.ts';
import type { QuorumSpace } from './quorum-space.ts';
import { copies, type SpareSpace, unstoredBytes } from './spare-space.ts';

// Deleted and overwritten data stays on disk until it has left the history and every kept checkpoint. Without further
// writes it never would, so the primary requests extra checkpoints.
//
// For example, after a large table is dropped, regular checkpoints get ten seconds to replace those that hold it, and
// then extra ones follow. If space is low, they begin at once and the history is trimmed too.

/** While space is low, a step that frees some is taken every `intervalUs`, and trims `historyBytes` of history. */
const freeing = { intervalUs: 1_000_000, historyBytes: 64 * mebibyte } as const;
/**
 * For this long after space was last low, even small deletes trigger extra checkpoints. Otherwise the later deletes of
 * an operator's cleanup would not free their space.
 */
const cleanupUs = 60_000_000;
/**
 * A lagging replica may have skipped an extra checkpoint and kept an older one, so one more follows after this long.
 */
const followUpUs = 5_000_000;
/**
 * How much the state must shrink to be worth extra checkpoints: `cleanupBytes` during a cleanup, and otherwise the
 * larger of `bytes` and `share` of its size.
 */
const shrunk = { cleanupBytes: mebibyte / 4, bytes: 16 * mebibyte, share: 1 / 16 } as const;
/** With enough space, regular checkpoints get this long to replace those that hold the deleted data. */
const regularUs = 10_000_000;
/**
 * How long after the last sign of more space the `SpaceOutlook` takes each value. A waiting write is shortened at
 * `settled`, and refused at `exhausted`.
 */
const outlookUs = { settled: 250_000, exhausted: 2_500_000 } as const;
/** Packs may take this multiple of the needed bytes after reclaiming. */
const packedPerNeededByte = 1.5;

const oldestKept = <State>({ durable }: Replica<State>): number => durable.checkpoints.at(-1)?.header.op ?? 0;

export interface SpaceCleanupOptions<State> {
  readonly model: HeapModel<State>;
  readonly own: SpareSpace;
  readonly quorum: QuorumSpace<State>;
  readonly post: (event: Event) => void;
}

/** Frees the space of deleted data, and tells the replica how much its checkpoints may write. */
export class SpaceCleanup<State> {
  private readonly options: SpaceCleanupOptions<State>;
  /** The peak size of the state, against which shrinking is measured. It is reset each time shrinking is detected. */
  private peakBytes: number | undefined;
  /**
   * When the state last shrank. It is cleared once no kept checkpoint is older than that. `reclaimedFrom` is the op of
   * the oldest kept checkpoint when the packs were last reclaimed.
   */
  private shrinking: { readonly op: number; readonly atUs: number; reclaimedFrom: number } | null = null;
  private checkpointsOwed = 0;
  private followUpAtUs = Number.POSITIVE_INFINITY;
  private lowUs = Number.NEGATIVE_INFINITY;
  private freedUs = Number.NEGATIVE_INFINITY;
  /**
   * `waitedAtBytes` is the checkpoint bytes when a write last began to wait for space. `hopefulUs` is the time of the
   * last sign since then that more space is coming.
   */
  private waitedAtBytes = -1;
  private hopefulUs = 0;

  constructor(options: SpaceCleanupOptions<State>) {
    this.options = options;
  }

  /**
   * Plans enough extra checkpoints to replace all kept ones. That also frees overwritten data, and lowers the space
   * that the log reserves for the next checkpoint, which it estimates from the size of the last one.
   */
  replaceCheckpoints(): void {
    this.checkpointsOwed = checkpointsKept;
  }

  /**
   * Takes the next step of freeing space, and reports the available space to the replica. `isLow` means that no quorum
   * of voters has much spare space.
   */
  update(replica: Replica<State>, isLow: boolean): void {
    if (!isPaged(replica) || !replica.execution.stateLoaded) return this.report(replica);
    const { now, space } = replica;
    if (isLow) this.lowUs = now;
    const isCleaning = now < this.lowUs + cleanupUs;
    this.noteShrinking(replica, isCleaning);
    if (replica.intake.serving) {
      if (space.wantedBytes !== null && checkpointBytes(replica) !== this.waitedAtBytes) {
        this.waitedAtBytes = checkpointBytes(replica);
        this.hopefulUs = now;
        this.replaceCheckpoints();
      }
      this.requestCheckpoint(replica, isLow, isCleaning);
    } else if (!isCleaning) this.checkpointsOwed = 0;
    this.report(replica);
  }

  private noteShrinking(replica: Replica<State>, isCleaning: boolean): void {
    const { model, own } = this.options;
    const { usedBytes } = model.budget(replica.state);
    // After a boot, estimate the earlier size from the packs, which still hold what was deleted before it.
    this.peakBytes ??= (own.packs?.sizeBytes() ?? 0) / copies(replica) / packedPerNeededByte;
    this.peakBytes = Math.max(this.peakBytes, usedBytes);
    const bytesMin = isCleaning ? shrunk.cleanupBytes : Math.max(shrunk.bytes, shrunk.share * this.peakBytes);
    if (usedBytes <= this.peakBytes - bytesMin) {
      this.peakBytes = usedBytes;
      this.shrinking = { op: replica.applied, atUs: this.shrinking?.atUs ?? replica.now, reclaimedFrom: -1 };
      if (isCleaning) this.replaceCheckpoints();
    }
    const { shrinking } = this;
    const oldest = oldestKept(replica);
    if (shrinking === null || shrinking.reclaimedFrom === oldest || replica.segments.retired.length > 0) return;
    // Reclaim the packs again whenever the oldest kept checkpoint changes. A backup may notice the shrinking only after
    // the primary's extra checkpoints, so any of them may already have freed the data.
    shrinking.reclaimedFrom = oldest;
    own.packs?.reclaim();
    if (oldest >= shrinking.op) this.shrinking = null;
  }

  private requestCheckpoint(replica: Replica<State>, isLow: boolean, isCleaning: boolean): void {
    const { model, post } = this.options;
    const { state, now, checkpointing, space } = replica;
    const pauseUs = space.wantedBytes === null ? freeing.intervalUs : 0;
    if (now < this.freedUs + pauseUs || (checkpointing.writing ?? checkpointing.written) !== null) return;
    // Wait until a quorum has the latest checkpoint. Slower replicas would otherwise skip one, and so keep an old one.
    if ((checkpointing.stable?.op ?? 0) < replica.checkpoint) return;
    this.freedUs = now;
    if (checkpointing.waiting === null && this.needsCheckpoint(replica, isLow)) this.checkpointsOwed ||= 1;
    const body = isLow
      ? model.reclaim?.(state, Math.max(0, model.budget(state).usedBytes - freeing.historyBytes))
      : null;
    if (body) post({ type: 'system-command', body });
    if (this.checkpointsOwed === 0 && now < this.followUpAtUs) return;
    this.followUpAtUs = this.checkpointsOwed > 0 && isCleaning ? now + followUpUs : Number.POSITIVE_INFINITY;
    this.checkpointsOwed = Math.max(0, this.checkpointsOwed - 1);
    this.hopefulUs = now;
    post({ type: 'checkpoint-wanted' });
  }

  private needsCheckpoint(replica: Replica<State>, isLow: boolean): boolean {
    const { own, quorum } = this.options;
    const { shrinking } = this;
    if (shrinking !== null && oldestKept(replica) < shrinking.op && replica.now >= shrinking.atUs + regularUs)
      return true;
    // Request a checkpoint once the unstored changes are estimated to fill half of the available space. It replaces
    // that high estimate with their real size, and the other half lets writes continue meanwhile.
    const bytes = checkpointBytes(replica);
    const isHalfUsed =
      replica.space.openBytes > 0 && bytes - storedCheckpointBytes(replica) > quorum.limitBytes - bytes;
    return isHalfUsed || (isLow && unstoredBytes(replica) > own.lowBytes);
  }

  private report(replica: Replica<State>): void {
    const { limitBytes, isFreeing } = this.options.quorum;
    const { now, space } = replica;
    if (isFreeing || limitBytes > space.limitBytes + mebibyte) this.hopefulUs = now;
    let outlook: SpaceOutlook = 'freeing';
    if (checkpointBytes(replica) === this.waitedAtBytes) {
      if (now >= this.hopefulUs + outlookUs.exhausted) outlook = 'exhausted';
      else if (now >= this.hopefulUs + outlookUs.settled && this.checkpointsOwed === 0) outlook = 'settled';
    }
    const { isLogInTheWay } = this.options.own;
    if (limitBytes !== space.limitBytes || outlook !== space.outlook || isLogInTheWay !== space.isLogInTheWay)
      this.options.post({ type: 'checkpoint-space', limitBytes, outlook, isLogInTheWay });
  }
}
