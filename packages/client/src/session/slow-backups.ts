import { backoffMs, type ReplicaId } from '@kimberlite/base';
import type { Call } from './call-records.ts';
import type { MeasuredLink } from './measured-link.ts';

/** A backup is slow only if its reads were slow in this many periods in a row, so that one stall moves no client. */
const periods = 4;
const periodMs = 500;
/** How long a slow backup is avoided. The time doubles whenever it is found slow again. */
const avoidMs = { first: 60_000, max: 600_000 } as const;

/**
 * Whether reads are slower by a wide margin. Even a healthy backup needs a round trip to the primary for each read, and
 * the clients that move to it add load.
 */
const isSlower = (ms: number, thanMs: number): boolean => ms > 2 * thanMs + 25;

/** How long the reads of one replica took in the latest periods. */
class ReadTimes {
  /** Infinity until a period has ended. */
  medianMs = Infinity;
  lowestMedianMs = Infinity;
  /** The lowest average read time among the recent periods, or 0 until there are enough periods. */
  leastMs = 0;
  #periodsMs: readonly number[] = [];
  #period: { readonly endsMs: number; sum: number; squares: number } | null = null;

  /**
   * Records the duration of a read. The average weights each read by its duration: under a CPU limit most reads are
   * quick, yet a caller spends its time in the few slow ones.
   */
  add(tookMs: number, nowMs: number): void {
    const period = (this.#period ??= { endsMs: nowMs - tookMs + periodMs, sum: 0, squares: 0 });
    period.sum += tookMs;
    period.squares += tookMs ** 2;
    if (nowMs < period.endsMs) return;
    this.#period = null;
    this.#periodsMs = [...this.#periodsMs, period.squares / (period.sum || 1)].slice(-periods);
    const sorted = this.#periodsMs.toSorted((a, b) => a - b);
    this.medianMs = sorted[sorted.length >> 1] ?? Infinity;
    if (sorted.length < periods) return;
    this.leastMs = Math.min(...sorted);
    this.lowestMedianMs = Math.min(this.lowestMedianMs, this.medianMs);
  }
}

/**
 * Finds a backup whose reads take much longer than they did before, there or at the primary. It times the client's own
 * reads, one at a time, because a status request shows neither a slow disk nor a backup that applies ops late.
 */
export class SlowBackups {
  /** The latest link that was found slow. */
  slowLink: MeasuredLink | null = null;
  readonly #primary = new ReadTimes();
  #backup: { readonly link: MeasuredLink; readonly times: ReadTimes } | null = null;
  #timed: { readonly call: Call; readonly sentMs: number; readonly times: ReadTimes } | null = null;
  readonly #found = new Map<ReplicaId | null, { readMs: number; count: number; untilMs: number }>();

  /**
   * Starts timing a read, unless another is being timed. `link` is the backup's connection, or null for the primary.
   */
  sent(call: Call, link: MeasuredLink | null, sentMs: number): void {
    if (this.#timed !== null) return;
    if (link !== null && link !== this.#backup?.link) this.#backup = { link, times: new ReadTimes() };
    this.#timed = { call, sentMs, times: (link && this.#backup?.times) ?? this.#primary };
  }

  /**
   * Records the timed read's duration if it has ended, and checks whether the backup is slow. Call it at the end of
   * each step of the session.
   */
  stepped(nowMs: number): void {
    const timed = this.#timed;
    if (timed?.call.settled !== true) return;
    this.#timed = null;
    timed.times.add(nowMs - timed.sentMs, nowMs);
    if (timed.times !== this.#backup?.times) return;
    const { leastMs, lowestMedianMs } = timed.times;
    const { replica } = this.#backup.link;
    const before = this.#found.get(replica);
    if (!isSlower(leastMs, Math.min(lowestMedianMs, this.#primary.medianMs))) return;
    const count = before !== undefined && nowMs < before.untilMs + avoidMs.max ? before.count + 1 : 0;
    const untilMs = nowMs + backoffMs(avoidMs.first, count, { maxMs: avoidMs.max });
    this.#found.set(replica, { readMs: leastMs, count, untilMs });
    this.slowLink = this.#backup.link;
  }

  /**
   * Whether a backup that was found slow is still avoided. If reads are now as slow at the primary, the cause was the
   * client or its queries, and the backup may be used again.
   */
  isAvoided(replica: ReplicaId, nowMs: number): boolean {
    const found = this.#found.get(replica);
    return found !== undefined && nowMs < found.untilMs && isSlower(found.readMs, this.#primary.medianMs);
  }
}
