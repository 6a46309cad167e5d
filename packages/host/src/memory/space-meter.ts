import { checkpointsKept, type ClientRequest, type Event, type Replica } from '@kimberlite/vsr';
import type { HeapModel, RequestGrowth, StatusWarning } from '@kimberlite/wire';
import { isPaged, mebibyte, mebibytes, type MemberLimit, type Meter, type PeerLimits } from './meter.ts';
import { PendingEstimate } from './pending-estimate.ts';
import { type SpareSpace, unstoredBytes } from './spare-space.ts';

/** What admitted requests may take of the reserve. It holds the estimate of the largest write. */
const slackBytes = 16 * mebibyte;
/** With this much more spare space than data, no request or build can exhaust it, so none is estimated. */
const ampleBytes = 1024 * mebibyte;
/** While space is low: the time between two steps that free some, and the history that one trims. */
const freeing = { intervalUs: 1_000_000, historyBytes: 64 * mebibyte } as const;
/** Deletes get extra checkpoints for this long after space was last low, so that a cleanup is not left half freed. */
const cleanupUs = 60_000_000;
/** A lagging replica may have skipped one of them and kept an older one, so one more follows after this long. */
const followUpUs = 5_000_000;
/** The state must shrink by this much to be worth extra checkpoints. */
const shrunkBytesMin = mebibyte / 4;

export interface SpaceMeterOptions<State> {
  readonly model: HeapModel<State>;
  readonly own: SpareSpace;
  /** The spare space of the other voters that are reachable. */
  readonly peers: PeerLimits<State>;
  readonly post: (event: Event) => void;
}

/**
 * Stops growth when no replication quorum has spare disk space. A minority does not stop it, because a full disk is a failure
 * that the cluster must tolerate like any other.
 */
export class SpaceMeter<State> implements Meter<State> {
  readonly reason = 'disk-full';
  isFull = false;
  fullBytes = Number.POSITIVE_INFINITY;
  ceilingBytes = Number.POSITIVE_INFINITY;
  private readonly options: SpaceMeterOptions<State>;
  private readonly pending: PendingEstimate<State>;
  /** The voter with the least spare space in the quorum that has the most. */
  private limiting: MemberLimit = { replica: 0, bytes: Number.POSITIVE_INFINITY };
  private usedBytes = 0;
  /** The largest state since extra checkpoints were last planned, and how many of them remain. */
  private peakBytes = 0;
  private checkpointsOwed = 0;
  private followUpAtUs = Number.POSITIVE_INFINITY;
  private lowUs = Number.NEGATIVE_INFINITY;
  private freedUs = Number.NEGATIVE_INFINITY;

  constructor(options: SpaceMeterOptions<State>) {
    this.options = options;
    this.pending = new PendingEstimate(options.model.pendingBudgetBytes, options.model.newestBuild);
  }

  /** Takes the voters' latest reports. Until the next call, the growth of the state counts against them. */
  update(replica: Replica<State>): void {
    const { model, own, peers } = this.options;
    const voters = [[replica.self, own.bytes ?? Number.POSITIVE_INFINITY] as const, ...peers(replica)];
    const last = isPaged(replica) ? voters.sort((a, b) => b[1] - a[1])[replica.quorums.replication - 1] : undefined;
    // Checkpoints free overwritten data, and lower a reserve that one large checkpoint has raised.
    if (last?.[1] === 0 && this.limiting.bytes > 0) this.checkpointsOwed = checkpointsKept;
    this.limiting = { replica: last?.[0] ?? replica.self, bytes: last?.[1] ?? Number.POSITIVE_INFINITY };
    const { usedBytes } = model.budget(replica.state);
    const spareBytes = this.limiting.bytes;
    this.fullBytes = spareBytes > usedBytes + ampleBytes ? Number.POSITIVE_INFINITY : usedBytes + spareBytes;
    this.peakBytes = Math.max(this.peakBytes, usedBytes);
    const isLow = spareBytes <= own.lowBytes;
    if (isLow) this.lowUs = replica.now;
    if (replica.intake.serving && replica.now < this.lowUs + cleanupUs) this.freeSpace(replica, usedBytes, isLow);
  }

  /** Deleted data stays on disk until it has left the history and every kept checkpoint. Without writes, it never would. */
  private freeSpace(replica: Replica<State>, usedBytes: number, isLow: boolean): void {
    const { model, own, post } = this.options;
    const { state, now, checkpointing } = replica;
    if (now < this.freedUs + freeing.intervalUs || checkpointing.writing !== null) return;
    // A slower quorum would skip a checkpoint, and so keep an old one.
    if ((checkpointing.stable?.op ?? 0) < replica.checkpoint) return;
    this.freedUs = now;
    // Storing the changes replaces their estimate.
    if (isLow && unstoredBytes(replica) > own.lowBytes) this.checkpointsOwed ||= 1;
    if (usedBytes <= this.peakBytes - shrunkBytesMin) {
      this.peakBytes = usedBytes;
      this.checkpointsOwed = checkpointsKept;
    }
    const body = model.reclaim?.(state, Math.max(0, usedBytes - freeing.historyBytes)) ?? null;
    if (isLow && body !== null) post({ type: 'system-command', body });
    if (this.checkpointsOwed === 0 && now < this.followUpAtUs) return;
    this.followUpAtUs = this.checkpointsOwed > 0 ? now + followUpUs : Number.POSITIVE_INFINITY;
    this.checkpointsOwed = Math.max(0, this.checkpointsOwed - 1);
    post({ type: 'checkpoint-wanted' });
  }

  read(replica: Replica<State>): number {
    const isNeeded = this.fullBytes < Number.POSITIVE_INFINITY;
    this.usedBytes = isNeeded ? this.options.model.budget(replica.state).usedBytes + this.pending.bytes(replica) : 0;
    this.isFull = this.limiting.bytes === 0 || this.usedBytes >= this.fullBytes;
    this.ceilingBytes = Math.max(this.usedBytes, this.fullBytes) + slackBytes;
    return this.usedBytes;
  }

  measured(): number {
    return this.usedBytes;
  }

  growth(state: State, request: ClientRequest): RequestGrowth {
    const { bytes, keepsSize, isCall } = this.options.model.budgetGrowth(state, request);
    // A mutation may only delete, so the primary judges it after its run.
    return { bytes, keepsSize: (index) => isCall?.(index) === true || keepsSize(index) };
  }

  describeShortage(neededBytes = 0): string {
    const problem = this.isFull ? 'is nearly full' : `cannot hold ${mebibytes(neededBytes)} MiB more`;
    return `the disk of replica ${this.limiting.replica} ${problem}, and no majority has more space; delete rows, drop tables or enlarge the volumes`;
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    const code = 'disk-nearly-full';
    if (this.isFull && replica.intake.serving) return [{ code, message: this.describeShortage() }];
    const { isLow, bytes = 0, freeBytes = 0 } = this.options.own;
    if (!isLow || !isPaged(replica)) return [];
    const message = `the disk has ${mebibytes(freeBytes)} MiB free, of which new data may take ${mebibytes(bytes)} MiB; delete rows, drop tables or enlarge the volume`;
    return [{ code, message }];
  }
}
