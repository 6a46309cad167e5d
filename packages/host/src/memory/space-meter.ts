// A cluster whose disks are completely full cannot even delete, because a delete must be logged first. So growth stops
// earlier, when no replication quorum has spare space (see `spare-space.ts`). A minority does not stop it, because a
// full disk is a failure that the cluster must tolerate like any other.
//
// For example, if three voters have 500, 300 and 0 MiB to spare, the data may grow by about 300 MiB.

import type { RequestGrowth } from '@kimberlite/adapter';
import { formatSize } from '@kimberlite/base/internal';
import type { ClientRequest, Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import { admittingCalls, isPaged, mebibyte, type MemberLimit, type Meter } from './meter.ts';
import { PendingEstimate } from './pending-estimate.ts';
import { QuorumSpace, type VoterVitals } from './quorum-space.ts';
import { SpaceCleanup, type SpaceCleanupOptions } from './space-cleanup.ts';

/** How far admitted requests may exceed the spare space. It is enough for the estimate of the largest write. */
const slackBytes = 16 * mebibyte;
/**
 * If the spare space exceeds the size of the data by this much, no request or index build can exhaust it, so their
 * growth is not estimated.
 */
const ampleBytes = 1024 * mebibyte;

export interface SpaceMeterOptions<State> extends Omit<SpaceCleanupOptions<State>, 'quorum'> {
  readonly voterVitals: VoterVitals<State>;
}

/** Measures the data against the spare disk space of the voters. */
export class SpaceMeter<State> implements Meter<State> {
  readonly reason = 'disk-full';
  isFull = false;
  fullBytes = Number.POSITIVE_INFINITY;
  ceilingBytes = Number.POSITIVE_INFINITY;
  private readonly options: SpaceMeterOptions<State>;
  private readonly pending: PendingEstimate<State>;
  /**
   * The voter whose disk limits growth. Of the voters with the most spare space that together form a replication
   * quorum, it has the least.
   */
  private limiting: MemberLimit = { replica: 0, bytes: Number.POSITIVE_INFINITY };
  private usedBytes = 0;
  private readonly quorum: QuorumSpace<State>;
  private readonly cleanup: SpaceCleanup<State>;

  constructor(options: SpaceMeterOptions<State>) {
    this.options = options;
    this.pending = new PendingEstimate(options.model.pendingBudgetBytes, options.model.newestBuild);
    this.quorum = new QuorumSpace(options.own, options.voterVitals);
    this.cleanup = new SpaceCleanup({ quorum: this.quorum, ...options });
  }

  /** Takes the voters' latest reports. Until the next call, the growth of the state counts against them. */
  update(replica: Replica<State>): void {
    const { model, own, voterVitals } = this.options;
    const peers = voterVitals(replica).map(
      ([peer, vitals]) => [peer, vitals?.diskSpareBytes ?? Number.POSITIVE_INFINITY] as const,
    );
    const voters = [[replica.self, own.bytes ?? Number.POSITIVE_INFINITY] as const, ...peers];
    const last = isPaged(replica) ? voters.sort((a, b) => b[1] - a[1])[replica.quorums.replication - 1] : undefined;
    if (last?.[1] === 0 && this.limiting.bytes > 0) this.cleanup.replaceCheckpoints();
    this.limiting = { replica: last?.[0] ?? replica.self, bytes: last?.[1] ?? Number.POSITIVE_INFINITY };
    const { usedBytes } = model.budget(replica.state);
    const spareBytes = this.limiting.bytes;
    this.fullBytes = spareBytes > usedBytes + ampleBytes ? Number.POSITIVE_INFINITY : usedBytes + spareBytes;
    this.quorum.update(replica);
    this.cleanup.update(replica, spareBytes <= own.lowBytes);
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
    return admittingCalls(this.options.model.budgetGrowth(state, request));
  }

  describeShortage(neededBytes = 0): string {
    const problem = this.isFull ? 'is nearly full' : `cannot hold ${formatSize(neededBytes)} more`;
    return `the disk of replica ${this.limiting.replica} ${problem}, and no majority has more space; delete rows, drop tables or enlarge the volumes`;
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    const code = 'disk-nearly-full';
    if (this.isFull && replica.intake.serving) return [{ code, message: this.describeShortage() }];
    const { isLow, bytes = 0, freeBytes = 0 } = this.options.own;
    if (!isLow || !isPaged(replica)) return [];
    const message = `the disk has ${formatSize(freeBytes)} free, of which new data may take ${formatSize(bytes)}; delete rows, drop tables or enlarge the volume`;
    return [{ code, message }];
  }
}
