import { isNormalPrimary, isSoleVoter, isVoter } from '../core/role.ts';
import { armTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { resendPrepares } from '../replication/resend.ts';
import { sendHeartbeat } from './heartbeat.ts';
import { heardSince } from './reachability.ts';

/** Notes that a replica in this view can be heard. False when the message is of no use to this primary (pitfall 12). */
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

/** Something waits for backups: an uncommitted op or a read round. An idle primary waits for nothing (pitfall 61). */
const waits = <S>(r: Replica<S>): boolean => r.head > r.commit || r.reading.confirmedRound < r.reading.startedRound;

export function watchWaiting<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r) || isSoleVoter(r)) return;
  if (!waits(r)) {
    r.detector.waitingSinceUs = null;
    return;
  }
  r.detector.waitingSinceUs ??= r.now;
  armTimer(r, 'abdicate', r.timing.abdicateMs);
}
