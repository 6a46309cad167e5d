import { nextInTurns } from '@kimberlite/base';
import type { WaitingCalls } from '@kimberlite/wire';
import type { ConnectionId } from '../ports.ts';
import type { Watch } from './watch.ts';

/** One tenant's live calls may take this share of the time. The rest is left for writes and for other tenants. */
const timeShare = 0.25;
/** The share is saved up for this long, so that a burst of calls runs at once. */
const savedMsMax = 100;
/** The least and the most that a run is charged. A longer run was a stall of the process. */
const chargedMs = { min: 0.02, max: 200 } as const;
/** The charge for checking whether a call can run. */
const checkMs = 0.0001;
const workPerMs = 1_000;

/** The live calls of one tenant that must run again. Connections take turns, so one client cannot starve the others. */
export class CallQueue<State> {
  private readonly due = new Map<ConnectionId, Set<Watch<State>>>();
  /** Calls that are in their pause, or whose position this replica has not reached. */
  private readonly waiting = new Set<Watch<State>>();
  private needsCheck = false;
  /** When the runs so far are covered by the tenant's share of the time. */
  private coveredMs = Number.NEGATIVE_INFINITY;

  add(watch: Watch<State>): void {
    watch.status = 'stale';
    this.due.set(watch.connection, (this.due.get(watch.connection) ?? new Set<Watch<State>>()).add(watch));
  }

  delete(watch: Watch<State>): void {
    const watches = this.due.get(watch.connection);
    this.waiting.delete(watch);
    watches?.delete(watch);
    if (watches?.size === 0) this.due.delete(watch.connection);
  }

  /** Time has passed, so waiting calls may be able to run. */
  tick(): void {
    this.needsCheck = this.waiting.size > 0;
  }

  /** Whether `work` has something to do now. */
  isBusy(nowMs: number): boolean {
    return (this.due.size > 0 || this.needsCheck) && this.coveredMs <= nowMs;
  }

  /** Whether a new queue would behave the same. */
  isSettled(nowMs: number): boolean {
    return this.due.size === 0 && this.waiting.size === 0 && this.coveredMs <= nowMs - savedMsMax;
  }

  /** Runs calls for about `workMax`, and returns the work. `run` takes over the watch, and returns its milliseconds. */
  work(
    nowMs: number,
    position: number,
    workMax: number,
    run: (watch: Watch<State>, waiting: WaitingCalls<State>) => number,
  ): number {
    const canRun = ({ pausedUntilMs, place }: Watch<State>): boolean =>
      pausedUntilMs <= nowMs && place.through <= position;
    const waiting: WaitingCalls<State> = (countMax) =>
      nextInTurns(this.due.values(), countMax).flatMap((watch) => (canRun(watch) && watch.call) || []);
    let work = 0;
    if (this.needsCheck && this.isBusy(nowMs)) {
      this.needsCheck = false;
      work += this.charge(nowMs, checkMs * this.waiting.size);
      for (const watch of this.waiting) if (canRun(watch) && this.waiting.delete(watch)) this.add(watch);
    }
    while (work < workMax && this.isBusy(nowMs)) {
      const watch = this.take();
      if (watch === undefined) break;
      let tookMs = checkMs;
      if (canRun(watch)) tookMs = Math.min(Math.max(run(watch, waiting), chargedMs.min), chargedMs.max);
      else this.waiting.add(watch);
      work += this.charge(nowMs, tookMs);
    }
    return work;
  }

  /** Removes the oldest call of the connection whose turn it is. */
  private take(): Watch<State> | undefined {
    const [watches] = this.due.values();
    const [watch] = watches ?? [];
    if (watches === undefined || watch === undefined) return undefined;
    watches.delete(watch);
    this.due.delete(watch.connection);
    if (watches.size > 0) this.due.set(watch.connection, watches);
    return watch;
  }

  /** Returns the work. */
  private charge(nowMs: number, tookMs: number): number {
    this.coveredMs = Math.max(this.coveredMs, nowMs - savedMsMax) + tookMs / timeShare;
    return tookMs * workPerMs;
  }
}
