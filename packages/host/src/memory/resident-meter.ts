// A state that is not paged lies entirely in memory, and its budget may be larger than a member can hold. The system
// would then kill that member before the budget stopped any write.
//
// The primary therefore derives a capacity from the member with the least memory. It trims history near that capacity,
// and stops growth at it. For example, 1,700 MiB of memory hold 1,000 MiB of data, and trimming begins at 900 MiB.

import type { HeapModel, RequestGrowth } from '@kimberlite/adapter';
import { isInForce } from '@kimberlite/base';
import { formatSize } from '@kimberlite/base/internal';
import { type ClientRequest, type Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import {
  isPaged,
  knowsBudget,
  mebibyte,
  type MemberLimit,
  type Meter,
  type PeerLimits,
  smallestLimit,
} from './meter.ts';
import { PendingEstimate } from './pending-estimate.ts';

/** Memory for the runtime, the connections and the changes since the last checkpoint. */
export const besideCacheBytes = 400 * mebibyte;

/**
 * The memory that a node needs for a state without segments: this many bytes per byte of data that counts towards the
 * budget, plus a fixed amount.
 */
const residentPerBudgetByte = 1.5;
const residentBaseBytes = 200 * mebibyte;
/**
 * Sustained updates need more memory while the budget is nearly full. These constants give the sizing rule for that
 * case, and the share of the budget that counts as nearly full.
 */
const updatedPerBudgetByte = 2;
const updatedBaseBytes = 250 * mebibyte;
const nearlyFullShare = 0.75;
/**
 * Data may always use this fraction of the memory limit, so that a node with less than `residentBaseBytes` still
 * accepts a little.
 */
const dataShareMin = 1 / 16;
/**
 * The data plus the admitted requests may reach this multiple of the capacity, which is the data that the smallest
 * member has memory for. `updateCeiling` applies instead while growth is stopped, so that updates that enlarge no row
 * can continue.
 */
const ceiling = 1.03;
const updateCeiling = 1.06;

/**
 * Once the data exceeds `reclaimAbove` times the capacity, history is trimmed until it is down to `reclaimTo` times the
 * capacity.
 */
const reclaimAbove = 0.9;
const reclaimTo = 0.85;
/** The shortest time between two proposals to reclaim. */
const reclaimIntervalUs = 20_000;

/** The largest budget that fits into this much memory. */
const capacityOf = (limitBytes: number): number =>
  Math.max((limitBytes - residentBaseBytes) / residentPerBudgetByte, limitBytes * dataShareMin);

const neededFor = (budgetBytes: number): number => budgetBytes * residentPerBudgetByte + residentBaseBytes;

export interface ResidentMeterOptions<State> {
  /** The memory of this process's container or machine. */
  readonly limitBytes: number;
  readonly cacheBytes: () => number;
  /** The memory of the segment table, which grows with the data on disk. */
  readonly tableBytes: () => number;
  readonly model: HeapModel<State>;
  readonly peerLimits: PeerLimits<State>;
  /** Proposes a system command. */
  readonly propose: (body: Uint8Array) => void;
}

/**
 * Compares the budget in use with the largest budget that every member has memory for. It does not read the resident
 * size, which stays high after deletes and says nothing about the next checkpoint's needs. It does not limit a paged
 * state.
 */
export class ResidentMeter<State> implements Meter<State> {
  readonly reason = 'heap-full';
  isFull = false;
  fullBytes = Number.POSITIVE_INFINITY;
  ceilingBytes = Number.POSITIVE_INFINITY;
  private smallest: MemberLimit;
  private usedBytes = 0;
  private isReclaiming = false;
  private reclaimedUs = Number.NEGATIVE_INFINITY;
  private readonly options: ResidentMeterOptions<State>;
  private readonly pending: PendingEstimate<State>;

  constructor(options: ResidentMeterOptions<State>) {
    this.options = options;
    this.smallest = { replica: 0, bytes: options.limitBytes };
    this.pending = new PendingEstimate(options.model.pendingBudgetBytes, options.model.newestBuild);
  }

  read(replica: Replica<State>): number {
    const { limitBytes, model, peerLimits } = this.options;
    this.smallest = smallestLimit(replica, limitBytes, peerLimits);
    this.fullBytes = capacityOf(this.smallest.bytes);
    const { usedBytes, budgetBytes } = model.budget(replica.state);
    // If the whole budget fits in memory, the kernel's own check of the budget stops growth in time, and this meter is
    // not needed.
    const isNeeded = !isPaged(replica) && budgetBytes > this.fullBytes;
    this.usedBytes = usedBytes + (isNeeded ? this.pending.bytes(replica) : 0);
    this.isFull = isNeeded && this.usedBytes >= this.fullBytes;
    this.ceilingBytes = isNeeded ? this.fullBytes * (this.isFull ? updateCeiling : ceiling) : Number.POSITIVE_INFINITY;
    this.isReclaiming = isNeeded && this.reclaim(replica);
    return this.usedBytes;
  }

  /**
   * Proposes to trim history when memory is short, and returns whether there is any to trim. The kernel does so by
   * itself only for the budget, because it cannot know the members' memory.
   */
  private reclaim(replica: Replica<State>): boolean {
    if (this.usedBytes <= reclaimAbove * this.fullBytes) return false;
    if (!isInForce('elastic-history', replica.versions.inForce)) return false;
    const { model, propose } = this.options;
    const pendingBytes = this.usedBytes - model.budget(replica.state).usedBytes;
    const limitBytes = Math.max(0, Math.floor(reclaimTo * this.fullBytes - pendingBytes));
    const body = model.reclaim?.(replica.state, limitBytes) ?? null;
    if (body !== null && replica.now >= this.reclaimedUs + reclaimIntervalUs) {
      this.reclaimedUs = replica.now;
      propose(body);
    }
    return body !== null;
  }

  measured(): number | null {
    return this.isReclaiming ? null : this.usedBytes;
  }

  growth(state: State, request: ClientRequest): RequestGrowth {
    return this.options.model.budgetGrowth(state, request);
  }

  describeShortage(neededBytes = 0): string {
    const memory = `the memory of replica ${this.smallest.replica}`;
    const problem = this.isFull ? `${memory} is full` : `${memory} cannot hold ${formatSize(neededBytes)} more`;
    const limit = `${formatSize(this.smallest.bytes)} of memory hold ${formatSize(this.fullBytes, { round: 'down' })}`;
    return `${problem}: data takes ${formatSize(this.usedBytes)}, and ${limit}; delete rows, lower the budget with SetBudget or add memory`;
  }

  private cacheWarnings(replica: Replica<State>): readonly StatusWarning[] {
    const { limitBytes, model, cacheBytes, tableBytes } = this.options;
    const cachedBytes = Math.min(cacheBytes(), model.budget(replica.state).budgetBytes);
    const neededBytes = cachedBytes + besideCacheBytes + tableBytes();
    if (!knowsBudget(replica) || neededBytes <= limitBytes) return [];
    const message =
      `${formatSize(limitBytes)} of memory may not hold a cache of ${formatSize(cachedBytes)}; ` +
      `give the node ${formatSize(neededBytes)} or lower cacheBytes`;
    return [{ code: 'budget-exceeds-memory', message }];
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    if (isPaged(replica)) return this.cacheWarnings(replica);
    const isFull = this.isFull && replica.intake.serving;
    const warnings = isFull ? [{ code: 'memory-full', message: this.describeShortage() }] : [];
    const { limitBytes, model } = this.options;
    const { usedBytes, budgetBytes } = model.budget(replica.state);
    const wantedBytes = budgetBytes * updatedPerBudgetByte + updatedBaseBytes;
    const holdsBudget = neededFor(budgetBytes) <= limitBytes;
    const holdsUpdates = wantedBytes <= limitBytes || usedBytes < nearlyFullShare * budgetBytes;
    if (!knowsBudget(replica) || (holdsBudget && holdsUpdates)) return warnings;
    const message =
      `${formatSize(limitBytes)} of memory may not hold the budget of ${formatSize(budgetBytes)}` +
      `${holdsBudget ? ' under sustained updates' : ''}; ` +
      `give the node ${formatSize(wantedBytes)} or lower the budget with SetBudget`;
    return [...warnings, { code: 'budget-exceeds-memory', message }];
  }
}
