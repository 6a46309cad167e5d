import type { ClockReading } from '../protocol/event.ts';
import type { Replica } from '../replica.ts';
import { clocksDisagree } from './agreement.ts';
import { advanceLogTime, leadUs } from './log-time.ts';

// A forward jump of the wall clock would end leases early, and timestamps could never return from it. A replica
// therefore ignores the jump and counts on from its previous reading. It reports that time to its peers too, so a
// replica that restarts with the jumped clock is outvoted.

/** The largest step that is always followed. A failover between clocks that agree can move log time about as far. */
export const clockStepUsMax = 2_000_000;
/** The largest step that is followed while nothing is waiting to expire. */
const idleStepUsMax = 60_000_000;

/** Sets `now` and `realtime` at the start of a step. */
export function readClock<S>(r: Replica<S>, { monotonicUs, realtimeUs }: ClockReading): void {
  // Guard against a host whose monotonic clock goes back.
  const nowUs = Math.max(r.now, monotonicUs);
  // The first reading is trusted: a replica cannot distinguish a jump from the time it was down.
  const expectedUs = r.clock.logTime.anchor === null ? realtimeUs : r.clock.realtime + (nowUs - r.now);
  advanceLogTime(r, nowUs);
  r.clock.realtime = expectedUs;
  r.clock.logTime.ignoredUs = realtimeUs - expectedUs;
  if (!mayFollow(r, -leadUs(r))) return;
  r.clock.realtime = realtimeUs;
  r.clock.logTime.ignoredUs = 0;
}

/** Whether to accept a step of the wall clock that would move log time forward by `stepUs`. */
function mayFollow<S>(r: Replica<S>, stepUs: number): boolean {
  if (stepUs <= clockStepUsMax) return true;
  if (stepUs <= idleStepUsMax && nothingExpires(r)) return true;
  // Follow a large jump only if no majority agrees with this replica's time from before the jump. Writes need clock
  // agreement, so ignoring the jump would then block them.
  return clocksDisagree(r);
}

const nothingExpires = <S>(r: Replica<S>): boolean =>
  r.execution.stateLoaded && r.applied === r.head && (r.machine.due?.(r.state) ?? null) === null;
