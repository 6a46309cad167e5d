import { isInForce } from '@kimberlite/base';
import { logTimeUs } from '../clock/log-time.ts';
import { otherReplicas } from '../core/role.ts';
import type { Replica } from '../replica.ts';

// Heartbeats are most of an idle cluster's work, so its primary sends fewer and asks for fewer answers. The backups'
// timeout stays the same.

/** How long after the last op the primary counts as idle. */
const idleAfterMs = 2000;
/** Stretches the heartbeat interval. The result times `heartbeatGapFactor` must stay below the timeout's floor. */
const idleFactor = 1.5;
/**
 * An idle primary asks for a heartbeat reply once a member's last reply is this old. It is well below the one second
 * for which contact counts as recent.
 */
const answerAgeMs = 200;

/** Whether nothing waits for the backups, and no op was committed recently. */
function isIdle<S>(r: Replica<S>): boolean {
  if (r.applied < r.head || r.reading.confirmedRound < r.reading.startedRound) return false;
  if (logTimeUs(r) - r.execution.appliedTimestamp < idleAfterMs * 1000) return false;
  return isInForce('quiet-heartbeats', r.versions.inForce);
}

export const heartbeatIntervalMs = <S>(r: Replica<S>): number =>
  isIdle(r) ? Math.floor(idleFactor * r.timing.heartbeatMs) : r.timing.heartbeatMs;

/**
 * Whether the next heartbeat needs no answer: the primary is idle, and every member recently reported all ops applied.
 */
export function needsNoAnswer<S>(r: Replica<S>): boolean {
  return (
    isIdle(r) &&
    otherReplicas(r).every((member) => {
      const heard = r.members.heard.get(member);
      return heard?.applied === r.applied && r.now - heard.atUs < answerAgeMs * 1000;
    })
  );
}
