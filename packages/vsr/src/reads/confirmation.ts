import { assert, op as toOp } from '@kimberlite/base';
import { hasPeers, isNormalPrimary, isVoter } from '../core/role.ts';
import { send } from '../core/send.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { watchWaiting } from '../failure-detection/abdication.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import type { RequestReadIndexMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { answer, startFresh } from './answers.ts';
import { renewQueries } from './state.ts';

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
  assert(isNormalPrimary(r) && isVoter(r, from), 'only the primary counts round echoes, and only those of voters');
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
  answerIndexRequests(r);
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
    assert(q.captured.op >= q.needed, 'a linearizable answer includes every op that was committed before its query');
    r.reading.queries.delete(key);
    answer(r, q.query, q.captured);
  }
  renewQueries(r.reading, before);
}

/**
 * The op that a read must include: all commits, and all inherited ops, which the previous primary may have committed.
 */
export const readIndex = <S>(r: Replica<S>): number => Math.max(r.commit, r.replication.inherited);

function answerIndexRequests<S>(r: Replica<S>): void {
  const { indexRequests, confirmedRound } = r.reading;
  if (indexRequests.length === 0) return;
  for (const { request, round } of indexRequests) if (round <= confirmedRound) sendReadIndex(r, request);
  r.reading.indexRequests = indexRequests.filter(({ round }) => round > confirmedRound);
}

/**
 * Answers a backup's request for the read index. A replication quorum must have confirmed the view since the reads that
 * the request covers arrived at the backup.
 */
export function sendReadIndex<S>(r: Replica<S>, { from, view, nonce, number }: RequestReadIndexMessage): void {
  if (mayHaveDiverged(r)) return;
  send(r, from, {
    type: 'read-index',
    from: r.self,
    view,
    nonce,
    number,
    op: toOp(readIndex(r)),
    commit: toOp(r.commit),
    head: toOp(r.head),
    codeId: r.machine.codeId?.() ?? '',
  });
}
