import { hasPeers, isNormalPrimary } from '../core/role.ts';
import { watchWaiting } from '../failure-detection/abdication.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import type { Replica } from '../replica.ts';
import { answer } from './answers.ts';

/** Row "start": one round at a time, and it serves every query that arrived before it started. */
export function startRound<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r) || r.reading.confirmedRound < r.reading.startedRound) return;
  if (r.reading.wantedRound < r.reading.nextRound) return;
  r.reading.startedRound = r.reading.nextRound;
  r.reading.nextRound++;
  r.reading.rounds[r.self] = r.reading.startedRound;
  if (hasPeers(r)) sendHeartbeat(r);
  watchWaiting(r);
  confirmRounds(r);
}

/** Rows "reply" and "confirm": the caller has checked that the echo is from a replica normal in this view. */
export function countRoundEcho<S>(r: Replica<S>, from: number, round: number): void {
  if (round <= (r.reading.rounds[from] ?? 0) || round > r.reading.startedRound) return;
  r.reading.rounds[from] = round;
  confirmRounds(r);
}

function confirmRounds<S>(r: Replica<S>): void {
  const descending = [...r.reading.rounds].sort((a, b) => b - a);
  const confirmed = descending[r.quorums.replication - 1] ?? 0;
  if (confirmed <= r.reading.confirmedRound) return;
  r.reading.confirmedRound = confirmed;
  if (r.detector.waitingSinceUs !== null) r.detector.waitingSinceUs = r.now;
  answerConfirmed(r);
  startRound(r);
}

/** Row "answer". Rounds rise in the order of arrival, so the first query of a later round ends the walk. */
export function answerConfirmed<S>(r: Replica<S>): void {
  // The last op of the epoch is applied: it may have been committed long ago, by a primary before, and the next group may
  // have gone on without a quorum of this one. Nobody here can confirm a read any more; the queries leave with the view.
  if (r.members.next !== null) return;
  for (const [key, q] of r.reading.queries) {
    if (q.round > r.reading.confirmedRound) break;
    if (q.captured === null) continue;
    r.reading.queries.delete(key);
    answer(r, q.query, q.captured);
  }
}
