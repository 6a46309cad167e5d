import type { Replica } from '../replica.ts';

// Log time is the time that ops are stamped with, and every duration is measured in it. It normally equals the wall
// clock. When the wall clock is behind the newest timestamp, log time advances with the monotonic clock instead.

/**
 * Log time runs slower by this fraction while it is ahead of the wall clock, so the two meet again. It is twice the
 * largest rate error that NTP corrects, so a fast monotonic clock cannot widen the gap.
 */
const slowdown = 0.001;
/** A smaller lead over the wall clock is not reported. The slowdown removes it within a day. */
const quietLeadUsMax = 60_000_000;
/** The most idle time that a restart may lose while log time differs from the wall clock. */
const recordIntervalUs = 5_000_000;

/** Moves the replica to a new monotonic time. */
export function advanceLogTime<S>(r: Replica<S>, nowUs: number): void {
  const { logTime } = r.clock;
  const previousUs = logTime.anchor === null ? nowUs : r.now;
  // A newer timestamp replaces the estimate even if that lowers it. A lease counts from its op's timestamp, so a higher
  // estimate would end the lease early after a failover.
  if (logTime.anchor !== r.clock.timestamp) {
    logTime.anchor = r.clock.timestamp;
    logTime.offsetUs = r.clock.timestamp - previousUs;
  }
  if (leadUs(r) > 0) logTime.offsetUs -= (nowUs - previousUs) * slowdown;
  r.now = nowUs;
}

/** The newest timestamp plus the time that has certainly passed since it was assigned. */
export const extrapolatedUs = <S>(r: Replica<S>): number =>
  r.clock.logTime.anchor === r.clock.timestamp ? Math.floor(r.now + r.clock.logTime.offsetUs) : r.clock.timestamp;

/** Log time now, in microseconds since 1970, without regard to clock agreement. */
export const logTimeUs = <S>(r: Replica<S>): number => Math.max(r.clock.realtime, extrapolatedUs(r));

/** Log time minus the machine's wall clock. Negative while a forward jump is ignored. */
export const leadUs = <S>(r: Replica<S>): number => logTimeUs(r) - r.clock.realtime - r.clock.logTime.ignoredUs;

/** A difference between log time and the machine's wall clock that an operator should know about. */
export interface ClockProblem {
  readonly type: 'log-time-ahead' | 'clock-jump';
  /** The size of the difference. */
  readonly byUs: number;
}

export function clockProblem<S>(r: Replica<S>): ClockProblem | null {
  if (r.clock.logTime.anchor === null) return null;
  const lead = leadUs(r);
  if (lead < 0) return { type: 'clock-jump', byUs: -lead };
  return lead > quietLeadUsMax ? { type: 'log-time-ahead', byUs: lead } : null;
}

/**
 * Whether an idle primary should prepare an empty op. After a restart, log time that is ahead resumes from the newest
 * timestamp, so without such ops a long TTL would start over at every restart.
 */
export const shouldRecordTime = <S>(r: Replica<S>): boolean =>
  leadUs(r) > quietLeadUsMax && logTimeUs(r) - r.clock.timestamp >= recordIntervalUs;
