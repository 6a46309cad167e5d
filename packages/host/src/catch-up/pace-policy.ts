import { assert, backoffMs } from '@kimberlite/base';
import { Series } from './series.ts';

// A voter that applies ops no faster than the primary commits them never catches up, and the cluster then tolerates one
// failure less. The primary therefore limits its writes, in rounds. Between two rounds it runs freely to measure its
// full rate, so the limit follows the load, and never derives from an earlier limit.
//
// For example, a voter is 100 MB behind and applies 10 MB a second, just as much as the primary commits. The primary
// then commits 5 MB a second, and the voter catches up in 20 seconds.
//
// A limit helps only if callers slow down. Callers on a schedule do not, and a limit would merely move the backlog from
// the voter to them. So unless writes are slow already, the primary acts only on long evidence, and delays them little.

/** The limit lies between these shares of the full rate. That of a head start is fixed, since no speed is known. */
const share = { min: 1 / 4, max: 3 / 4, headStart: 1 / 2 } as const;
/** The longest round. Calls that keep arriving at the full rate wait for less than their default timeout in one. */
const roundUs = 30_000_000;
/** A round aims to finish this much earlier, in case the voter stalls. */
const marginUs = 10_000_000;
/** Rates are measured over `long` if possible, because checkpoints make them uneven, and never over less than `short`. */
const measureUs = { short: 6_000_000, long: 30_000_000 } as const;
/** A voter that was caught up this recently causes no limit, because the load may be a burst that ends by itself. */
const burstUs = 20_000_000;
/** Writes are not slowed for a voter below this share of the full rate. It would tie the cluster to its own speed. */
const speedShareMin = 1 / 2;
/** Writes are not slowed for a voter that would need longer than this even with the lowest limit. */
const aidedSecondsMax = 3600;
/** The primary is saturated if its writes were slow for at least this share of this time. */
const saturation = { share: 1 / 2, spanUs: 20_000_000 } as const;

/** The longest that a limit delays a write, on a primary with spare capacity and on a saturated one. */
const waitsUsMax = { spare: 400_000, saturated: 10_000_000 } as const;
/** The trend of a voter's lag is taken over at most this time. */
const trendUs = 120_000_000;
/** A voter whose trend does not end its lag within this time counts as never catching up. */
const unaidedSecondsMax = 1800;
/**
 * A voter is quick until its first checkpoint stalls it, so an early trend flatters it. A saturated primary therefore
 * acts before a long measurement, unless the voter has this multiple of the full rate, would catch up within
 * `unaidedSeconds`, or would need over `aidedSeconds` with the lowest limit.
 */
const early = { speedShare: 3, unaidedSeconds: 30, aidedSeconds: 120 } as const;
/**
 * If writes wait for checkpoints for this share of the time, no replica has speed to spare. A voter that is still
 * fetching must write the same checkpoints afterwards, so it gets one round as a head start.
 */
const stalledShareMin = 1 / 10;

/** A round has failed if the voter takes longer than this to gain one second of writes. It may wait for a checkpoint. */
const gainUsMax = 15_000_000;
/** A round has failed if writes continue at this share of the full rate, which means that callers do not slow down. */
const unslowedShare = 0.9;
/** The pause after a failed round, which doubles with each. */
const retryMs = { first: 60_000, max: 1_800_000 } as const;

/** The primary's writes at one moment. All sizes in this file are positions in the log or distances between them. */
export interface Writes {
  readonly bytes: number;
  /** Whether writes take a quarter of a second or more. */
  readonly areSlow: boolean;
  readonly areQueued: boolean;
  /** Whether they wait for a quorum to finish a checkpoint. */
  readonly areStalled: boolean;
}

export type Standing =
  | { readonly type: 'caught-up' }
  /** The voter's speed cannot be seen. It is fetching a checkpoint or a gap in its log, or else is down or stuck. */
  | { readonly type: 'fetching' | 'unknown' }
  /** The voter has applied `bytes`. Only one that `isFar` behind starts a round. */
  | { readonly type: 'behind'; readonly bytes: number; readonly isFar: boolean };

export interface Limit {
  readonly voter: number;
  readonly bytesPerSecond: number;
  /** The limit as a share of the full rate. */
  readonly share: number;
  readonly waitUsMax: number;
}

/** A voter that has not caught up. */
interface Laggard {
  readonly sinceUs: number;
  /** Its position and its lag, since its speed became visible or the last round ended. */
  applied: Series;
  lag: Series;
  /** Whether it gained throughout its last round. Its next round then needs only a short measurement. */
  wasHelped: boolean;
  hadHeadStart: boolean;
  failures: number;
  retryUs: number;
}

interface Round {
  readonly voter: number;
  readonly laggard: Laggard;
  readonly fullRate: number;
  readonly waitUsMax: number;
  readonly endUs: number;
  /** The voter's lag when it last gained a second of writes. Null in a head start, which is not judged by gains. */
  gained: { readonly lag: number; readonly atUs: number } | null;
}

/** Decides when a primary limits its writes for a lagging voter, and by how much. */
export class PacePolicy {
  limit: Limit | null = null;
  private round: Round | null = null;
  /** The primary's position, and whether its writes were slow or stalled (1 or 0), since a round last began or ended. */
  private written = new Series();
  private slow = new Series();
  private stalled = new Series();
  /** When requests were last seen in the queue. */
  private queuedUs = 0;
  private readonly laggards = new Map<number, Laggard>();

  /** Records the latest progress, and sets `limit`. `voters` has every voter besides the primary. */
  update(nowUs: number, writes: Writes, voters: ReadonlyMap<number, Standing>): void {
    this.written.add(nowUs, writes.bytes);
    this.slow.add(nowUs, writes.areSlow ? 1 : 0);
    this.stalled.add(nowUs, writes.areStalled ? 1 : 0);
    if (writes.areQueued) this.queuedUs = nowUs;
    for (const voter of this.laggards.keys()) if (!voters.has(voter)) this.laggards.delete(voter);
    for (const [voter, standing] of voters) this.follow(voter, standing, nowUs);
    const before = this.round;
    if (before === null) this.round = this.nextRound(voters, nowUs);
    else if (!this.continues(before, voters.get(before.voter), nowUs)) this.endRound();
    if (this.round !== before) [this.written, this.slow, this.stalled] = [new Series(), new Series(), new Series()];
    this.limit = this.round && limitOf(this.round, nowUs);
  }

  private follow(voter: number, standing: Standing, nowUs: number): void {
    if (standing.type === 'caught-up') return void this.laggards.delete(voter);
    const laggard = this.laggards.get(voter) ?? newLaggard(nowUs);
    this.laggards.set(voter, laggard);
    if (standing.type !== 'behind') return watchAfresh(laggard);
    laggard.applied.add(nowUs, standing.bytes);
    laggard.lag.add(nowUs, this.written.latest - standing.bytes);
  }

  /** Serves the nearest voter that needs a round first, because it restores a spare soonest. */
  private nextRound(voters: ReadonlyMap<number, Standing>, nowUs: number): Round | null {
    for (const [voter, laggard] of [...this.laggards].sort(([, a], [, b]) => a.lag.latest - b.lag.latest)) {
      const standing = voters.get(voter);
      const round = standing?.type === 'behind' && standing.isFar ? this.roundFor(voter, laggard, nowUs) : null;
      if (round !== null) return round;
    }
    for (const [voter, laggard] of this.laggards)
      if (voters.get(voter)?.type === 'fetching' && !laggard.hadHeadStart) return this.headStart(voter, laggard, nowUs);
    return null;
  }

  private headStart(voter: number, laggard: Laggard, nowUs: number): Round | null {
    const { spanUs } = saturation;
    if (this.stalled.spanUs < spanUs || this.stalled.mean(spanUs) < stalledShareMin) return null;
    const fullRate = this.fullRate();
    if (fullRate === 0 || this.slow.mean(spanUs) < saturation.share) return null;
    laggard.hadHeadStart = true;
    return { voter, laggard, fullRate, waitUsMax: waitsUsMax.saturated, endUs: nowUs + roundUs, gained: null };
  }

  /** The higher of the long-term and the recent rate, so that neither a stall nor a rising load makes it too low. */
  private fullRate(): number {
    assert(this.round === null, 'a limit is derived only from a rate without a limit');
    return Math.max(this.written.rate(measureUs.short), this.written.rate(measureUs.long));
  }

  private roundFor(voter: number, laggard: Laggard, nowUs: number): Round | null {
    const { applied, lag } = laggard;
    if (nowUs - laggard.sinceUs < burstUs || nowUs < laggard.retryUs) return null;
    if (lag.spanUs < measureUs.short || applied.rate(measureUs.short) <= 0) return null;
    const fullRate = this.fullRate();
    const speed = applied.rate(measureUs.long);
    const aidedSeconds = lag.latest / (speed - share.min * fullRate);
    if (speed < speedShareMin * fullRate || aidedSeconds > aidedSecondsMax) return null;
    const isSaturated = this.slow.mean(saturation.spanUs) >= saturation.share;
    const mayActEarly = isSaturated && speed < early.speedShare * fullRate && aidedSeconds <= early.aidedSeconds;
    if (!needsHelp(laggard, mayActEarly)) return null;
    const waitUsMax = isSaturated ? waitsUsMax.saturated : waitsUsMax.spare;
    const gained = { lag: lag.latest, atUs: nowUs };
    const round = { voter, laggard, fullRate, waitUsMax, endUs: nowUs + roundUs, gained };
    return limitOf(round, nowUs).bytesPerSecond < this.written.rate(measureUs.short) ? round : null;
  }

  private continues(round: Round, standing: Standing | undefined, nowUs: number): boolean {
    const { laggard, fullRate } = round;
    const isMeasured = this.written.spanUs >= measureUs.short;
    // No request waits for the limit any more, because the load has dropped below it.
    const isIdle = isMeasured && nowUs - this.queuedUs >= measureUs.short;
    if (round.gained === null)
      return (standing?.type === 'fetching' || standing?.type === 'behind') && !isIdle && nowUs < round.endUs;
    if (standing?.type !== 'behind') return false;
    if (laggard.lag.latest <= round.gained.lag - fullRate) round.gained = { lag: laggard.lag.latest, atUs: nowUs };
    const isUnslowed = isMeasured && this.written.rate(measureUs.short) >= unslowedShare * fullRate;
    const hasFailed = isUnslowed || nowUs - round.gained.atUs >= gainUsMax;
    laggard.wasHelped = !hasFailed && !isIdle;
    if (hasFailed)
      laggard.retryUs = nowUs + 1000 * backoffMs(retryMs.first, laggard.failures++, { maxMs: retryMs.max });
    return laggard.wasHelped && nowUs < round.endUs;
  }

  /** What the voters gained under the limit says nothing about their progress without it. */
  private endRound(): void {
    this.round = null;
    for (const laggard of this.laggards.values()) watchAfresh(laggard);
  }
}

function needsHelp({ lag, wasHelped }: Laggard, mayActEarly: boolean): boolean {
  const needsOver = (seconds: number): boolean => lag.latest > lag.decline(trendUs) * seconds;
  if (lag.spanUs >= measureUs.long) return needsOver(unaidedSecondsMax);
  if (mayActEarly) return needsOver(early.unaidedSeconds);
  return wasHelped && needsOver(unaidedSecondsMax);
}

function newLaggard(sinceUs: number): Laggard {
  return {
    sinceUs,
    applied: new Series(),
    lag: new Series(),
    wasHelped: false,
    hadHeadStart: false,
    failures: 0,
    retryUs: 0,
  };
}

function watchAfresh(laggard: Laggard): void {
  laggard.applied = new Series();
  laggard.lag = new Series();
}

/** The rate at which the voter catches up within the round. It drops if the voter falls behind that schedule. */
function limitOf({ voter, laggard, fullRate, waitUsMax, endUs, gained }: Round, nowUs: number): Limit {
  if (gained === null) return { voter, bytesPerSecond: share.headStart * fullRate, share: share.headStart, waitUsMax };
  const speed = laggard.applied.rate(measureUs.long);
  const wanted = speed - (1_000_000 * laggard.lag.latest) / Math.max(1, endUs - marginUs - nowUs);
  const bytesPerSecond = Math.max(share.min * fullRate, Math.min(wanted, share.max * Math.min(speed, fullRate)));
  assert(bytesPerSecond >= fullRate / 4, 'a primary keeps at least a quarter of its full rate');
  return { voter, bytesPerSecond, share: bytesPerSecond / fullRate, waitUsMax };
}
