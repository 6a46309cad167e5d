import { assert } from '@kimberlite/base';
import { hasPeers, isNormalPrimary } from '../core/role.ts';
import { watchWaiting } from '../failure-detection/abdication.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import type { Replica } from '../replica.ts';
import { answer, startFresh } from './answers.ts';

// Read confirmation (Table F). A query is linearizable without a log write if a replication quorum confirms the view in
// a round that started after the query arrived.

/** Starts a requested round unless one is running. It serves every query that arrived before it started. */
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

/** Counts a round echo. The caller must have checked that the sender is a voter that is normal in this view. */
export function countRoundEcho<S>(r: Replica<S>, from: number, round: number): void {
  if (round <= (r.reading.rounds[from] ?? 0) || round > r.reading.startedRound) return;
  r.reading.rounds[from] = round;
  confirmRounds(r);
}

function confirmRounds<S>(r: Replica<S>): void {
  const descending = [...r.reading.rounds].sort((a, b) => b - a);
  const confirmed = descending[r.quorums.replication - 1] ?? 0;
  if (confirmed <= r.reading.confirmedRound) return;
  assert(confirmed <= r.reading.startedRound, 'only a round that has started is confirmed');
  r.reading.confirmedRound = confirmed;
  if (r.detector.waitingSinceUs !== null) r.detector.waitingSinceUs = r.now;
  answerConfirmed(r);
  startFresh(r);
  startRound(r);
}

/** Makes confirmed queries due. Rounds increase in arrival order, so the first unconfirmed query ends the scan. */
export function answerConfirmed<S>(r: Replica<S>): void {
  // Answer nothing once the epoch's last op is applied. An earlier primary may have committed it long ago, and the next
  // group can proceed without a quorum of this one. Leaving the view will refuse the queries.
  if (r.members.next !== null) return;
  const before = r.reading.queries.size;
  for (const [key, q] of r.reading.queries) {
    if (q.round > r.reading.confirmedRound) break;
    if (q.captured === null) continue;
    r.reading.queries.delete(key);
    answer(r, q.query, q.captured);
  }
  // The discarded tables of a long-lived Map keep answered queries alive until a full collection. Copy it when that costs
  // no more than the answers did.
  const { queries } = r.reading;
  if (before > 0 && 2 * queries.size <= before) r.reading.queries = new Map(queries);
}
