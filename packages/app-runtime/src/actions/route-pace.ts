// The size of a response depends on the request, so even a route that has sent only small ones may get a burst of
// downloads. If all of those began at once, they would fill the memory before `RouteMemory` had learned their size.
//
// So only a limited number of a route's runs, its window, may have just begun without responding. A run leaves the
// window when it responds, or after a short period. Unless the route is `paced`, the window widens under a steady load.
//
// For example, 128 MiB hold 32 responses of the assumed 4 MiB, so the window starts with 32 places. One caller can take
// 24 of them.

import { type Account, Share, YoungMap } from '@kimberlite/base/internal';
import { assumedResponseBytes, downloadBytesMin, paceMs } from './protocol/limits.ts';

/**
 * The minimum width of the window, in runs. With `paceMs.min`, it lets an anonymous caller begin 120 slow runs a
 * second.
 */
const runsMin = 8;
/** The part of the window that one caller and one tenant can take. */
const share = { caller: 3 / 4, tenant: 7 / 8 } as const;
/** Each call of `narrow` multiplies `largestBytes` by this, so that one large response is slowly forgotten. */
const decay = 0.99;
/**
 * At the start of a burst, runs stay in the window for this many periods, so that their sizes are known before more
 * begin. `first` applies until the route has sent a response, and `later` from then on.
 */
const burstPeriods = { first: 10, later: 5 } as const;

/** The window of one route: the runs that have just begun and have not responded yet. */
export class RoutePace<Run extends { readonly account: Account }> {
  private readonly capacity: number;
  /** When each run in the window began, oldest first. */
  private readonly recent = new YoungMap<Run, number>();
  private readonly counts = new Share();
  private largestBytes = assumedResponseBytes;
  /**
   * Extra places by which the window has widened to fit a steady load. They do not raise the limit of an anonymous
   * caller.
   */
  private gained = 0;
  private firstPeriods: number = burstPeriods.first;
  /** When the current burst began, which is when a run first had to wait. Null outside a burst. */
  private burstSinceMs: number | null = null;
  /** Since the last `narrow`: the most runs in the window, and whether one had to wait. */
  private peak = 0;
  private wasFull = false;

  /** `capacity` is the memory for responses, in bytes. */
  constructor(capacity: number) {
    this.capacity = capacity;
  }

  get runs(): Iterable<Run> {
    return this.recent.keys();
  }

  private get fitting(): number {
    return Math.max(runsMin, Math.floor(this.capacity / this.largestBytes));
  }

  /** Whether the window has a place for the run now. With `isFixed`, the window does not widen under a steady load. */
  admits({ account }: Run, nowMs: number, isFixed: boolean): boolean {
    const { fitting, firstPeriods } = this;
    const periodMs = Math.min(paceMs.max, (paceMs.min * fitting) / runsMin);
    const isNew = nowMs - (this.burstSinceMs ?? nowMs) < firstPeriods * periodMs;
    for (const [run, atMs] of this.recent) {
      if (nowMs - atMs < (isNew ? firstPeriods : 1) * periodMs) break;
      this.leave(run);
    }
    if (isFixed) this.gained = 0;
    // A large response lowers each caller's limit, but not the width of the window. Otherwise the runs that its caller
    // has already begun would fill the narrower window.
    const width = Math.max(runsMin, this.capacity / assumedResponseBytes) + this.gained;
    const own = share.caller * (account.tenant === 'visitors' ? fitting : fitting + this.gained);
    const hasPlace = this.recent.size < width && this.counts.ofTenant(account.tenant) < share.tenant * width;
    if (hasPlace && this.counts.ofCaller(account) < own) return true;
    this.burstSinceMs ??= nowMs;
    this.wasFull = true;
    return false;
  }

  enter(run: Run, nowMs: number): void {
    this.peak = Math.max(this.peak, this.recent.set(run, nowMs).size);
    this.counts.add(run.account, 1);
  }

  /** `bytes` is the size of the run's response, or zero for a small one. */
  responded(run: Run, bytes: number): void {
    this.largestBytes = Math.max(this.largestBytes, bytes);
    this.firstPeriods = burstPeriods.later;
    this.leave(run, bytes < downloadBytesMin);
  }

  leave(run: Run, mayWiden = true): void {
    if (!this.recent.delete(run)) return;
    this.counts.add(run.account, -1);
    if (mayWiden && this.fitting + this.gained < 2 * this.peak) this.gained += 1;
  }

  /** Takes back the places that have not been needed since the last call. */
  narrow(): void {
    this.largestBytes = Math.max(assumedResponseBytes, decay * this.largestBytes);
    if (!this.wasFull) this.burstSinceMs = null;
    this.gained = Math.max(0, Math.min(this.gained, 2 * this.peak - this.fitting));
    this.peak = this.recent.size;
    this.wasFull = false;
  }
}
