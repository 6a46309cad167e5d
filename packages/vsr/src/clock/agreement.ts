import { timestamp } from '@kimberlite/base';
import { type Group, quorumsOfGroup } from '../protocol/group.ts';
import type { Replica } from '../replica.ts';
import { extrapolatedUs } from './log-time.ts';

// Clock agreement: offsets sampled by ping and pong, and the interval that most clocks share (Marzullo's algorithm).

export interface Interval {
  readonly lowUs: number;
  readonly highUs: number;
}

/** The interval shared by the most sources, the lowest of equals, and how many share it. */
export function marzullo(
  intervals: readonly Interval[],
): { readonly shared: Interval; readonly sources: number } | null {
  const edges = intervals.flatMap(({ lowUs, highUs }) => [
    { at: lowUs, opens: 1 },
    { at: highUs, opens: -1 },
  ]);
  // At one place openings come first: intervals that touch do overlap.
  edges.sort((a, b) => a.at - b.at || b.opens - a.opens);
  let open = 0;
  let sources = 0;
  let shared: Interval | null = null;
  for (const [i, edge] of edges.entries()) {
    open += edge.opens;
    const next = edges[i + 1];
    if (open > sources && next !== undefined) {
      sources = open;
      shared = { lowUs: edge.at, highUs: next.at };
    }
  }
  return shared === null ? null : { shared, sources };
}

/**
 * agreed: a majority, self included, shares the interval. outvoted: a majority agrees without this clock.
 * unknown: no majority agrees on anything (yet).
 */
export type ClockVerdict =
  | { readonly type: 'agreed'; readonly interval: Interval }
  | { readonly type: 'outvoted' | 'unknown' };

const around = (offsetUs: number, errorUs: number): Interval => ({
  lowUs: offsetUs - errorUs,
  highUs: offsetUs + errorUs,
});

export const toleranceUs = <S>(r: Replica<S>): number => (r.timing.clockToleranceMs * 1000) / 2;

/** The clocks of the other voters that answered recently. */
function peerIntervals<S>(r: Replica<S>, group: Group): Interval[] {
  const peers: Interval[] = [];
  for (const [replica, sample] of r.clock.samples) {
    // Standbys have no say in what time it is.
    if (!group.voters.includes(replica)) continue;
    if (r.now - sample.takenUs > r.timing.clockSampleLifeMs * 1000) continue;
    peers.push(around(sample.offsetUs, sample.errorUs + toleranceUs(r)));
  }
  return peers;
}

/** `group`: whose clocks are asked. Left out: the group of now. */
export function clockVerdict<S>(r: Replica<S>, group: Group = r.group): ClockVerdict {
  const own = around(r.clock.realtime - r.now, toleranceUs(r));
  const peers = peerIntervals(r, group);
  const { majority } = quorumsOfGroup(group);
  // With itself: only what overlaps the own interval counts.
  const overlapping = peers
    .filter((p) => p.lowUs <= own.highUs && p.highUs >= own.lowUs)
    .map((p) => ({ lowUs: Math.max(p.lowUs, own.lowUs), highUs: Math.min(p.highUs, own.highUs) }));
  const withSelf = marzullo([own, ...overlapping]);
  if (withSelf !== null && withSelf.sources >= majority) return { type: 'agreed', interval: withSelf.shared };
  const without = marzullo(peers);
  if (without !== null && without.sources >= majority) r.mark('clock-outvoted');
  return { type: without !== null && without.sources >= majority ? 'outvoted' : 'unknown' };
}

/** Enough voters answered to form a majority, but no majority agrees with this replica's clock. */
export const clocksDisagree = <S>(r: Replica<S>): boolean =>
  peerIntervals(r, r.group).length + 1 >= r.quorums.majority && clockVerdict(r).type !== 'agreed';

/** The wall clock, within the bounds that a majority agrees on; null without agreement. */
export function agreedClockUs<S>(r: Replica<S>): number | null {
  const verdict = clockVerdict(r);
  if (verdict.type !== 'agreed') return null;
  const { lowUs, highUs } = verdict.interval;
  return Math.floor(Math.min(Math.max(r.clock.realtime, Math.ceil(r.now + lowUs)), r.now + highUs));
}

/** The timestamp for the next prepare, strictly above every one ever seen (pitfall 17); null without agreement. */
export function nextTimestamp<S>(r: Replica<S>): number | null {
  const clockUs = agreedClockUs(r);
  return clockUs === null ? null : timestamp(Math.max(clockUs, extrapolatedUs(r), r.clock.timestamp + 1));
}

/** The latest that log time can be now, microseconds since 1970: by what a majority agrees on, or else by the own clock. */
export function latestUs<S>(r: Replica<S>): number {
  const verdict = clockVerdict(r);
  const clockUs = verdict.type === 'agreed' ? Math.floor(r.now + verdict.interval.highUs) : r.clock.realtime;
  return Math.max(clockUs, extrapolatedUs(r));
}

/** Own wall clock minus the middle of what a majority agrees on, microseconds. */
export function clockOffsetUs<S>(r: Replica<S>): number | null {
  const verdict = clockVerdict(r);
  if (verdict.type !== 'agreed') return null;
  return Math.round(r.clock.realtime - r.now - (verdict.interval.lowUs + verdict.interval.highUs) / 2);
}
