import { timestamp } from '@kimberlite/base';
import { type Group, quorumsOfGroup } from '../protocol/group.ts';
import type { Replica } from '../replica.ts';
import { extrapolatedUs } from './log-time.ts';
import type { ClockSample } from './state.ts';

// Clock agreement. Pings sample each peer's offset, and Marzullo's algorithm finds the interval that most clocks share.

export interface Interval {
  readonly lowUs: number;
  readonly highUs: number;
}

/** Returns the interval shared by the most sources, and their count. The lowest interval wins a tie. */
export function marzullo(
  intervals: readonly Interval[],
): { readonly shared: Interval; readonly sources: number } | null {
  // The point that the most intervals contain is always the start of one of them, so try each start. With at most six
  // intervals, this is faster than sorting.
  let sources = 0;
  let shared: Interval | null = null;
  for (const { lowUs } of intervals) {
    let count = 0;
    let highUs = Number.POSITIVE_INFINITY;
    for (const other of intervals) {
      if (other.lowUs > lowUs || other.highUs < lowUs) continue;
      count += 1;
      highUs = Math.min(highUs, other.highUs);
    }
    if (count > sources || (count === sources && shared !== null && lowUs < shared.lowUs)) {
      sources = count;
      shared = { lowUs, highUs };
    }
  }
  return shared === null ? null : { shared, sources };
}

/**
 * `agreed`: a majority including this replica shares the interval. `outvoted`: a majority agrees without this replica.
 * `unknown`: no majority agrees yet.
 */
export type ClockVerdict =
  { readonly type: 'agreed'; readonly interval: Interval } | { readonly type: 'outvoted' | 'unknown' };

const around = (offsetUs: number, errorUs: number): Interval => ({
  lowUs: offsetUs - errorUs,
  highUs: offsetUs + errorUs,
});

export const toleranceUs = <S>(r: Replica<S>): number => (r.timing.clockToleranceMs * 1000) / 2;

const isRecent = <S>(r: Replica<S>, { takenUs }: ClockSample): boolean =>
  r.now - takenUs <= r.timing.clockSampleLifeMs * 1000;

/** The clocks of the other voters that answered recently. */
function peerIntervals<S>(r: Replica<S>, group: Group): Interval[] {
  const peers: Interval[] = [];
  for (const [replica, sample] of r.clock.samples) {
    // Standbys do not count towards clock agreement.
    if (!group.voters.includes(replica)) continue;
    if (!isRecent(r, sample)) continue;
    peers.push(around(sample.offsetUs, sample.errorUs + toleranceUs(r)));
  }
  return peers;
}

/** The interval that the local clock and all recent samples share, if they make a majority. It allocates nothing else. */
function sharedByAll<S>(r: Replica<S>, { voters }: Group, majority: number): Interval | null {
  const marginUs = toleranceUs(r);
  let lowUs = r.clock.realtime - r.now - marginUs;
  let highUs = r.clock.realtime - r.now + marginUs;
  let sources = 1;
  for (const voter of voters) {
    const sample = r.clock.samples.get(voter);
    if (sample === undefined || !isRecent(r, sample)) continue;
    lowUs = Math.max(lowUs, sample.offsetUs - (sample.errorUs + marginUs));
    highUs = Math.min(highUs, sample.offsetUs + (sample.errorUs + marginUs));
    sources += 1;
  }
  return lowUs <= highUs && sources >= majority ? { lowUs, highUs } : null;
}

/** Compares the local clock with those of the voters in `group`. */
export function clockVerdict<S>(r: Replica<S>, group: Group = r.group): ClockVerdict {
  const { majority } = quorumsOfGroup(group);
  // The primary asks for each request, and usually all clocks agree.
  const interval = sharedByAll(r, group, majority);
  if (interval !== null) return { type: 'agreed', interval };
  const own = around(r.clock.realtime - r.now, toleranceUs(r));
  const peers = peerIntervals(r, group);
  // A majority that includes this replica must overlap the local interval.
  const overlapping = [own];
  for (const { lowUs, highUs } of peers) {
    if (lowUs > own.highUs || highUs < own.lowUs) continue;
    overlapping.push({ lowUs: Math.max(lowUs, own.lowUs), highUs: Math.min(highUs, own.highUs) });
  }
  const withSelf = marzullo(overlapping);
  if (withSelf !== null && withSelf.sources >= majority) return { type: 'agreed', interval: withSelf.shared };
  const without = marzullo(peers);
  if (without !== null && without.sources >= majority) r.mark('clock-outvoted');
  return { type: without !== null && without.sources >= majority ? 'outvoted' : 'unknown' };
}

/** Enough voters answered to form a majority, but no majority agrees with this replica's clock. */
export const clocksDisagree = <S>(r: Replica<S>): boolean =>
  peerIntervals(r, r.group).length + 1 >= r.quorums.majority && clockVerdict(r).type !== 'agreed';

/** Whether the latest sample of `peer`'s clock is too far from the local clock for both to be in one majority. */
export function clockDisagreesWith<S>(r: Replica<S>, peer: number): boolean {
  const [, sample] = [...r.clock.samples].find(([replica]) => replica === peer) ?? [];
  if (sample === undefined) return false;
  return Math.abs(sample.offsetUs - (r.clock.realtime - r.now)) > sample.errorUs + 2 * toleranceUs(r);
}

/** The wall clock, within the bounds that a majority agrees on; null without agreement. */
export function agreedClockUs<S>(r: Replica<S>): number | null {
  const verdict = clockVerdict(r);
  if (verdict.type !== 'agreed') return null;
  const { lowUs, highUs } = verdict.interval;
  return Math.floor(Math.min(Math.max(r.clock.realtime, Math.ceil(r.now + lowUs)), r.now + highUs));
}

/** The next prepare's timestamp, above all known ones so that time never goes back. Null without clock agreement. */
export function nextTimestamp<S>(r: Replica<S>): number | null {
  const clockUs = agreedClockUs(r);
  return clockUs === null ? null : timestamp(Math.max(clockUs, extrapolatedUs(r), r.clock.timestamp + 1));
}

/** An upper bound on log time, in microseconds since 1970. It uses the local clock if there is no agreement. */
export function latestUs<S>(r: Replica<S>): number {
  const verdict = clockVerdict(r);
  const clockUs = verdict.type === 'agreed' ? Math.floor(r.now + verdict.interval.highUs) : r.clock.realtime;
  return Math.max(clockUs, extrapolatedUs(r));
}

/** The local wall clock minus the middle of the agreed interval. Null without agreement. */
export function clockOffsetUs<S>(r: Replica<S>): number | null {
  const verdict = clockVerdict(r);
  if (verdict.type !== 'agreed') return null;
  return Math.round(r.clock.realtime - r.now - (verdict.interval.lowUs + verdict.interval.highUs) / 2);
}
