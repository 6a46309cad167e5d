import type { Replica } from '@kimberlite/vsr';
import type { HeapModel, StatusWarning } from '@kimberlite/wire';
import type { Clock, Heap } from '../ports.ts';

/** Shares of the smallest heap in the group. V8 can abort from 80% on, when collections no longer free enough. */
export const heapShares = {
  /** Live data above this stops growth. */
  full: 0.65,
  /** Use above this, garbage included, starts a collection. The distance from `full` keeps collections apart. */
  collect: 0.68,
  /** Use plus admitted requests stays below this. */
  ceiling: 0.72,
  /** The same while growth is stopped, for updates that enlarge no row. */
  updateCeiling: 0.76,
} as const;

/**
 * Heap bytes needed per byte of the state's budget. Small rows take 1.5 times their accounted size; the rest covers
 * data retained during a checkpoint, and garbage collection.
 */
export const heapPerBudgetByte = 3;

/** How long an estimate or a measurement is reused at least. */
const reuseUs = 1_000_000;
/** A measurement is reused for this multiple of the time it took, which bounds the CPU that a full node spends collecting. */
const reusePerCollection = 5;
/** How often a full heap is measured while no client asks for growth. */
const idleMeasureUs = 30_000_000;
/** A measurement is void once deletes have shrunk the state to this share. */
const shrunkShare = 0.98;

const mebibytes = (bytes: number): number => Math.ceil(bytes / 1_048_576);

export interface HeapMeterOptions<State> {
  readonly heap: Heap;
  readonly model: HeapModel<State>;
  readonly clock: Clock;
  /** The heap limits that the other members last reported, by replica. */
  readonly peerLimits: (replica: Replica<State>) => Iterable<readonly [number, number]>;
}

/**
 * Tells live data from garbage on the primary's heap. All replicas hold the same state, so the primary compares its own
 * use with the smallest limit in the group. That also protects a member that lags or is down.
 */
export class HeapMeter<State> {
  isFull = false;
  /** The smallest limit in the group, as of the last `read`. */
  limitBytes: number;
  private smallest = 0;
  private readonly options: HeapMeterOptions<State>;
  private isCollecting = false;
  private last = { liveBytes: 0, stateBytes: 0, applied: -1, expiresUs: Number.NEGATIVE_INFINITY };
  private pending: { bytes: number; view: number; applied: number; build: string | undefined; atUs: number } | null =
    null;

  constructor(options: HeapMeterOptions<State>) {
    this.options = options;
    this.limitBytes = options.heap.limitBytes;
  }

  /** An upper bound on the heap that the state needs. Starts a collection when that bound is too high to rely on. */
  read(replica: Replica<State>): number {
    this.findSmallest(replica);
    // New garbage must not keep out a request that the last measurement has room for.
    const isUnchanged = replica.applied === this.last.applied && replica.now <= this.last.expiresUs;
    const usedBytes = isUnchanged ? this.last.liveBytes : this.options.heap.usedBytes() + this.pendingBytes(replica);
    if (usedBytes < this.limitBytes * heapShares.full) this.isFull = false;
    const isDue = this.isFull
      ? this.hasShrunk(replica) || this.nowUs() > this.last.expiresUs + idleMeasureUs
      : usedBytes > this.limitBytes * heapShares.collect;
    if (isDue) this.collect(replica);
    return usedBytes;
  }

  /** The heap that the state needs, without garbage. Null: a measurement is under way. */
  measured(replica: Replica<State>): number | null {
    const hasShrunk = this.hasShrunk(replica);
    if (!hasShrunk && this.nowUs() <= this.last.expiresUs) return this.last.liveBytes;
    this.collect(replica);
    return this.isFull && !hasShrunk ? this.last.liveBytes : null;
  }

  collect(replica: Replica<State>): void {
    if (this.isCollecting) return;
    const { heap, model } = this.options;
    const startedUs = this.nowUs();
    // Taken before: rows that are deleted during a collection may survive it.
    const stateBytes = model.budget(replica.state).usedBytes;
    this.isCollecting = true;
    model.dropCaches();
    heap.collect((survivedBytes) => {
      this.isCollecting = false;
      this.pending = null;
      const liveBytes = survivedBytes + this.pendingBytes(replica);
      const nowUs = this.nowUs();
      this.last = {
        liveBytes,
        applied: replica.applied,
        stateBytes: Math.max(stateBytes, model.budget(replica.state).usedBytes),
        expiresUs: nowUs + Math.max(reuseUs, reusePerCollection * (nowUs - startedUs)),
      };
      this.isFull = liveBytes >= this.limitBytes * heapShares.full;
    });
  }

  describeShortage(neededBytes = 0): string {
    const heap = `the heap of replica ${this.smallest}`;
    const problem = this.isFull ? `${heap} is full` : `${heap} cannot hold ${mebibytes(neededBytes)} MiB more`;
    const percent = Math.round(100 * (this.isFull ? heapShares.full : heapShares.ceiling));
    const use = `data takes ${mebibytes(this.last.liveBytes)} of ${mebibytes(this.limitBytes)} MiB, and growth stops at ${percent}%`;
    return `${problem}: ${use}; delete rows or restart the nodes with a larger --max-old-space-size`;
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    const warnings =
      this.isFull && replica.intake.serving ? [{ code: 'heap-full', message: this.describeShortage() }] : [];
    const { limitBytes } = this.options.heap;
    const { budgetBytes } = this.options.model.budget(replica.state);
    // A replica that is replaying its log may not have reached the current budget.
    const isReplaying = !replica.execution.stateLoaded || replica.applied < replica.execution.replayUntil;
    if (isReplaying || budgetBytes * heapPerBudgetByte <= limitBytes) return warnings;
    const message =
      `a heap of ${mebibytes(limitBytes)} MiB may not hold the budget of ${mebibytes(budgetBytes)} MiB; ` +
      `set NODE_OPTIONS=--max-old-space-size=${mebibytes(budgetBytes * heapPerBudgetByte)} or lower the budget with SetBudget`;
    return [...warnings, { code: 'budget-exceeds-heap', message }];
  }

  private findSmallest(replica: Replica<State>): void {
    this.smallest = replica.self;
    this.limitBytes = this.options.heap.limitBytes;
    for (const [peer, limitBytes] of this.options.peerLimits(replica)) {
      if (limitBytes >= this.limitBytes) continue;
      this.smallest = peer;
      this.limitBytes = limitBytes;
    }
  }

  private pendingBytes({ state, view, applied, now }: Replica<State>): number {
    const { model } = this.options;
    const build = model.newestBuild(state);
    const known = this.pending;
    if (known?.view === view && known.build === build && (known.applied === applied || now - known.atUs < reuseUs)) {
      return known.bytes;
    }
    this.pending = { bytes: model.pendingBytes(state), view, applied, build, atUs: now };
    return this.pending.bytes;
  }

  private hasShrunk({ state }: Replica<State>): boolean {
    return this.options.model.budget(state).usedBytes < this.last.stateBytes * shrunkShare;
  }

  private nowUs(): number {
    return this.options.clock.read().monotonicUs;
  }
}
