// V8 aborts a process whose heap is full, but the use that it reports includes garbage. So a high reading only starts a
// collection, and growth stops if too much survives it. The limits refer to the smallest heap in the group, because
// every member holds the same state.
//
// For example, with a heap of 1,000 MiB a reading above 680 MiB starts a collection. If 650 MiB or more survive, writes
// that add data are refused.

import type { HeapModel, RequestGrowth } from '@kimberlite/adapter';
import { isInForce } from '@kimberlite/base';
import { formatSize } from '@kimberlite/base/internal';
import type { ClientRequest, FullHeap, Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import type { Clock, Heap } from '../context/ports.ts';
import {
  admittingCalls,
  isPaged,
  knowsBudget,
  type MemberLimit,
  type Meter,
  type PeerLimits,
  smallestLimit,
} from './meter.ts';
import { PendingEstimate } from './pending-estimate.ts';

/** Shares of the smallest heap in the group. V8 can abort from 80% on, when collections no longer free enough. */
const heapShares = {
  /** Live data above this stops growth. */
  full: 0.65,
  /** Use above this, garbage included, starts a collection. The distance from `full` keeps collections apart. */
  collect: 0.68,
  /** Use plus admitted requests stays below this. */
  ceiling: 0.72,
  /** Replaces `ceiling` while growth is stopped, so that updates that enlarge no row can continue. */
  updateCeiling: 0.76,
} as const;

/**
 * Heap bytes needed per byte of data in memory. Rows and index entries are outside the heap, but the objects that
 * manage their pages are on it and must stay below the `full` share.
 */
export const heapPerBudgetByte = 0.25;

/** How long a measurement is reused at least. */
const reuseUs = 1_000_000;
/**
 * A measurement is reused for this multiple of the time it took, which bounds the CPU that a full node spends
 * collecting.
 */
const reusePerCollection = 5;
/** How often a full heap is measured while no client asks for growth. */
const idleMeasureUs = 30_000_000;
/** A measurement is void once deletes have shrunk the state to this share. */
const shrunkShare = 0.98;

export interface HeapMeterOptions<State> {
  readonly heap: Heap;
  readonly model: HeapModel<State>;
  readonly clock: Clock;
  readonly cacheBytes: () => number;
  readonly peerLimits: PeerLimits<State>;
}

/**
 * Separates live data from garbage on the primary's heap, which holds schemas, sessions and page objects.
 */
export class HeapMeter<State> implements Meter<State> {
  readonly reason = 'heap-full';
  isFull = false;
  isCollecting = false;
  /** The protocol version in force, as of the last `read`. */
  private version = 0;
  /** The smallest limit in the group, as of the last `read`. */
  private smallest: MemberLimit;
  private readonly options: HeapMeterOptions<State>;
  private last = { liveBytes: 0, stateBytes: 0, applied: -1, expiresUs: Number.NEGATIVE_INFINITY };
  private readonly pending: PendingEstimate<State>;

  constructor(options: HeapMeterOptions<State>) {
    this.options = options;
    this.smallest = { replica: 0, bytes: options.heap.limitBytes };
    this.pending = new PendingEstimate(options.model.pendingBytes, options.model.newestBuild);
  }

  get fullBytes(): number {
    return this.smallest.bytes * heapShares.full;
  }

  get ceilingBytes(): number {
    return this.smallest.bytes * (this.isFull ? heapShares.updateCeiling : heapShares.ceiling);
  }

  /**
   * The heap's usage and limit if it is full, and the protocol version lets the primary run a mutation first and refuse
   * it only if it adds data. Otherwise undefined.
   */
  get fullHeap(): FullHeap | undefined {
    if (!this.isFull || !isInForce('full-heap-calls', this.version)) return undefined;
    return { usedBytes: Math.ceil(this.last.liveBytes), limitBytes: Math.floor(this.fullBytes) };
  }

  growth(state: State, request: ClientRequest): RequestGrowth {
    const growth = this.options.model.growth(state, request, this.isFull);
    return this.fullHeap === undefined ? growth : admittingCalls(growth);
  }

  /** An upper bound on the heap that the state needs. Starts a collection when that bound is too high to rely on. */
  read(replica: Replica<State>): number {
    this.version = replica.versions.inForce;
    this.smallest = smallestLimit(replica, this.options.heap.limitBytes, this.options.peerLimits);
    // Reuse the last measurement while no op has been applied, so that new garbage does not cause the refusal of a
    // request that fits.
    const isUnchanged = replica.applied === this.last.applied && replica.now <= this.last.expiresUs;
    const usedBytes = isUnchanged ? this.last.liveBytes : this.options.heap.usedBytes() + this.pending.bytes(replica);
    if (usedBytes < this.fullBytes) this.isFull = false;
    const isDue = this.isFull
      ? this.hasShrunk(replica) || this.nowUs() > this.last.expiresUs + idleMeasureUs
      : usedBytes > this.smallest.bytes * heapShares.collect;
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
    // Read this before the collection, because rows that are deleted during it may survive it.
    const stateBytes = model.budget(replica.state).usedBytes;
    this.isCollecting = true;
    model.dropCaches();
    heap.collect((survivedBytes) => {
      this.isCollecting = false;
      this.pending.forget();
      const liveBytes = survivedBytes + this.pending.bytes(replica);
      const nowUs = this.nowUs();
      this.last = {
        liveBytes,
        applied: replica.applied,
        stateBytes: Math.max(stateBytes, model.budget(replica.state).usedBytes),
        expiresUs: nowUs + Math.max(reuseUs, reusePerCollection * (nowUs - startedUs)),
      };
      this.isFull = liveBytes >= this.fullBytes;
    });
  }

  describeShortage(neededBytes = 0): string {
    const heap = `the heap of replica ${this.smallest.replica}`;
    const problem = this.isFull ? `${heap} is full` : `${heap} cannot hold ${formatSize(neededBytes)} more`;
    const percent = Math.round(100 * (this.isFull ? heapShares.full : heapShares.ceiling));
    const use = `data takes ${formatSize(this.last.liveBytes, { showsUnit: false })} of ${formatSize(this.smallest.bytes)}, and growth stops at ${percent}%`;
    const { shrinkAdvice = 'drop tables, lower cacheBytes' } = this.options.model;
    return `${problem}: ${use}; ${shrinkAdvice} or restart the nodes with a larger --max-old-space-size`;
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    const warnings =
      this.isFull && replica.intake.serving ? [{ code: 'heap-full', message: this.describeShortage() }] : [];
    const { limitBytes } = this.options.heap;
    const { budgetBytes } = this.options.model.budget(replica.state);
    const isCache = isPaged(replica) && this.options.cacheBytes() < budgetBytes;
    const heldBytes = isCache ? this.options.cacheBytes() : budgetBytes;
    if (!knowsBudget(replica) || heldBytes * heapPerBudgetByte <= limitBytes) return warnings;
    const message =
      `a heap of ${formatSize(limitBytes)} may not hold the ${isCache ? 'cache' : 'budget'} of ${formatSize(heldBytes)}; ` +
      `set NODE_OPTIONS=--max-old-space-size=${formatSize(heldBytes * heapPerBudgetByte, { showsUnit: false })} or lower ` +
      (isPaged(replica) ? 'cacheBytes' : 'the budget with SetBudget');
    return [...warnings, { code: 'budget-exceeds-heap', message }];
  }

  private hasShrunk({ state }: Replica<State>): boolean {
    return this.options.model.budget(state).usedBytes < this.last.stateBytes * shrunkShare;
  }

  private nowUs(): number {
    return this.options.clock.read().monotonicUs;
  }
}
