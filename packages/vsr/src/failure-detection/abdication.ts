import { isNormalPrimary, isSoleVoter, isVoter } from '../core/role.ts';
import { armTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { resendPrepares } from '../replication/resend.ts';
import { sendHeartbeat } from './heartbeat.ts';
import { heardSince } from './reachability.ts';

/**
 * Records contact with a voter, and ends the primary's silence once a quorum is reachable. Returns false if the message
 * must not count, for example because it is from another view.
 */
export function noteBackupContact<S>(r: Replica<S>, from: number, view: number): boolean {
  if (!isNormalPrimary(r) || view !== r.view || from === r.self || !isVoter(r, from)) return false;
  r.detector.heardUs[from] = r.now;
  if (r.detector.silent && heardSince(r, r.now - r.timing.abdicateMs * 1000) >= r.quorums.replication) {
    r.mark('heard-again');
    r.detector.silent = false;
    r.detector.waitingSinceUs = null;
    watchWaiting(r);
    sendHeartbeat(r);
    resendPrepares(r);
  }
  return true;
}

/** Whether an op or read round is waiting for backups. An idle primary expects no replies and must not abdicate. */
const waits = <S>(r: Replica<S>): boolean => r.head > r.commit || r.reading.confirmedRound < r.reading.startedRound;

/** Keeps the abdication timer running while the primary waits for backups. */
export function watchWaiting<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r) || isSoleVoter(r)) return;
  if (!waits(r)) {
    r.detector.waitingSinceUs = null;
    return;
  }
  r.detector.waitingSinceUs ??= r.now;
  armTimer(r, 'abdicate', r.timing.abdicateMs);
}
