import { assert, backoffMs } from '@kimberlite/base';

// A voter that applies ops no faster than the primary commits them never catches up, and the cluster then tolerates one
// failure less. The primary therefore limits its writes, in rounds. Between two rounds it runs freely to measure its
// full rate, so the limit follows the load, and never derives from an earlier limit.
//
// For example, a voter is far behind and applies 10 MB a second, just as much as the primary commits. The primary then
// commits 5 MB a second for a round of 30 seconds, in which the voter gains 150 MB.

/** The primary never limits its writes to less than this fraction of their unlimited rate. */
const keptShare = 1 / 2;
/**
 * How long one round limits the writes. If calls keep arriving at the full rate, they wait for up to half a round,
 * which is half of their default timeout.
 */
const roundUs = 30_000_000;
/** Rates are measured over at least this time, and at most `windowUs`. Checkpoints make them uneven. */
const measureUs = 4_000_000;
const windowUs = 30_000_000;
/**
 * Writes are not slowed for a voter that applies ops at less than this fraction of the primary's unlimited rate. It
 * would lose between two rounds of limiting almost all that it gains in one.
 */
const speedShareMin = 2 / 3;
/**
 * Writes are not slowed for a voter that would catch up within `unaided` seconds anyway, or that would need more than
 * `aided` seconds even with slower writes.
 */
const catchUpSecondsMax = { unaided: 10, aided: 3600 } as const;
/** A round has failed if the voter has not gained on the primary in this time. */
const trialUs = 12_000_000;
/** The pause after a failed round, which doubles with each. */
const retryMs = { first: 15_000, max: 1_800_000 } as const;

/** A growing number of bytes, over the last `windowUs`. */
class Progress {
  private points: { readonly atUs: number; readonly bytes: number }[] = [];

  add(atUs: number, bytes: number): void {
    // The measurement starts with the first progress. A fast voter would otherwise seem slow just after a pause.
    const kept = this.points.filter((point) => atUs - point.atUs <= windowUs);
    this.points = [...(kept[0]?.bytes === bytes ? [] : kept), { atUs, bytes }];
  }

  /**
   * Bytes per second over the last `spanUs`, or over all points if they span less. Null until they span `measureUs`.
   */
  rate(spanUs = windowUs): number | null {
    const to = this.points.at(-1);
    const from = to && (this.points.findLast(({ atUs }) => to.atUs - atUs >= spanUs) ?? this.points[0]);
    if (to === undefined || from === undefined || to.atUs - from.atUs < measureUs) return null;
    return (1_000_000 * (to.bytes - from.bytes)) / (to.atUs - from.atUs);
  }
}

export interface Round {
  readonly voter: number;
  readonly bytesPerSecond: number;
  /** The limit as a share of the full rate. */
  readonly share: number;
  readonly sinceUs: number;
}

/** Decides when a primary limits its writes for a lagging voter. All sizes are positions in the log, in bytes. */
export class PacePolicy {
  round: Round | null = null;
  /** The primary's progress since a round last began or ended. */
  private own = new Progress();
  private readonly voters = new Map<number, Progress>();
  private readonly failures = new Map<number, { readonly count: number; readonly retryUs: number }>();

  /**
   * Records the latest progress, and starts or ends a round of limited writes. `lagging` maps each reachable, lagging
   * voter to the bytes of log that it has applied.
   */
  update(nowUs: number, ownBytes: number, lagging: ReadonlyMap<number, number>): void {
    this.own.add(nowUs, ownBytes);
    for (const voter of this.voters.keys()) if (!lagging.has(voter)) this.voters.delete(voter);
    for (const [voter, bytes] of lagging) {
      const progress = this.voters.get(voter) ?? new Progress();
      this.voters.set(voter, progress);
      progress.add(nowUs, bytes);
    }
    const before = this.round;
    if (before !== null) this.round = this.continues(before, nowUs) ? before : null;
    else for (const [voter, bytes] of lagging) this.round ??= this.roundFor(voter, ownBytes - bytes, nowUs);
    if (this.round === before) return;
    assert(this.round === null || this.round.share >= keptShare, 'a primary keeps at least half of its full rate');
    this.own = new Progress();
    this.own.add(nowUs, ownBytes);
  }

  /** Forgets the failed rounds of a voter that has caught up. */
  caughtUp(voter: number): void {
    this.failures.delete(voter);
  }

  private roundFor(voter: number, lagBytes: number, nowUs: number): Round | null {
    assert(this.round === null, 'a limit is derived only from a rate without a limit');
    const progress = this.voters.get(voter);
    const speed = progress?.rate() ?? 0;
    // Take the higher of the long-term and the recent rate, so that neither a stall nor a load that has just risen
    // makes the limit too low.
    const fullRate = Math.max(this.own.rate() ?? 0, this.own.rate(measureUs) ?? 0);
    if (progress?.rate(measureUs) === 0 || nowUs < (this.failures.get(voter)?.retryUs ?? 0)) return null;
    // Raise the limit for a voter that is faster than the primary's unlimited rate. At twice that rate, no limit is
    // needed.
    const bytesPerSecond = keptShare * Math.max(fullRate, speed);
    const isNeeded = bytesPerSecond < fullRate && lagBytes > (speed - fullRate) * catchUpSecondsMax.unaided;
    const isUseful = speed >= speedShareMin * fullRate && lagBytes < (speed - bytesPerSecond) * catchUpSecondsMax.aided;
    return isNeeded && isUseful ? { voter, bytesPerSecond, share: bytesPerSecond / fullRate, sinceUs: nowUs } : null;
  }

  private continues({ voter, sinceUs }: Round, nowUs: number): boolean {
    const progress = this.voters.get(voter);
    if (progress === undefined || nowUs - sinceUs >= roundUs) return false;
    // After the trial period, continue only if the voter is at least 10% faster than the primary. A smaller difference
    // may be noise.
    if (nowUs - sinceUs < trialUs || (progress.rate(trialUs) ?? 0) > 1.1 * (this.own.rate(trialUs) ?? 0)) return true;
    const count = this.failures.get(voter)?.count ?? 0;
    const retryUs = nowUs + 1000 * backoffMs(retryMs.first, count, { maxMs: retryMs.max });
    this.failures.set(voter, { count: count + 1, retryUs });
    return false;
  }
}
