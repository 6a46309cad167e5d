import { assert, op as toOp, view as toView } from '@kimberlite/base';
import { isNormalPrimary, isVoter, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import { armTimer } from '../core/timers.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { applyReady } from '../execution/apply.ts';
import { idAt, isDurableAt } from '../log/entries.ts';
import { forgetAhead } from '../log/eviction.ts';
import { hasEpochPrefix } from '../membership/epoch-prefix.ts';
import { sizeOf, withReplica } from '../protocol/replica-set.ts';
import { answerConfirmed } from '../reads/confirmation.ts';
import { answerPositions } from '../reads/waiting-queries.ts';
import { readCommitted } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { openAdmission } from '../requests/admission.ts';
import { startPrepares } from './pipeline.ts';

// Commit numbers: by acks on the primary, by message on backups.

/** Counts an ack of this view for an op above the commit number. */
export function countAck<S>(r: Replica<S>, op: number, replica: number): void {
  if (op <= r.commit || op > r.head) return;
  assert(replica !== r.self || isDurableAt(r, op), 'the own ack counts only when the own write is done (pitfall 20)');
  r.replication.acks.set(op, withReplica(r.replication.acks.get(op) ?? 0, replica));
}

/** Commits in order whatever has a replication quorum of acks of this view (pitfall 15). */
export function commitByAcks<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r)) return;
  let commit = r.commit;
  while (commit < r.head && sizeOf(r.replication.acks.get(commit + 1) ?? 0) >= r.quorums.replication) {
    commit++;
    r.replication.acks.delete(commit);
    r.replication.sent.delete(commit);
  }
  if (commit === r.commit) return;
  r.commit = commit;
  // Something moved: whoever waits now begins to wait now.
  if (r.detector.waitingSinceUs !== null) r.detector.waitingSinceUs = r.now;
  advanceApply(r);
}

/**
 * A backup of this view knows of commits that this primary does not: it heard of them in an earlier view, or fetched a
 * checkpoint above them, and has nothing left to acknowledge below that.
 */
export function commitByBackup<S>(r: Replica<S>, commit: number): void {
  const known = Math.min(commit, r.head);
  if (!isNormalPrimary(r) || known <= r.commit) return;
  r.mark('commit-learnt-from-a-backup');
  for (let op = r.commit + 1; op <= known; op++) {
    r.replication.acks.delete(op);
    r.replication.sent.delete(op);
  }
  r.commit = known;
  advanceApply(r);
  // What lies above may have had its quorum all the while, and no other ack of it comes.
  commitByAcks(r);
}

/** Takes over a commit number that came from the view in which this replica is normal (pitfall 54). */
export function commitByMessage<S>(r: Replica<S>, commit: number): void {
  const known = Math.min(commit, r.head);
  if (known <= r.commit) return;
  const before = r.commit;
  r.commit = known;
  advanceApply(r);
  // It may be far: of all that only what is in memory matters.
  if (known - before > r.wal.bodies.size) for (const op of r.wal.bodies.keys()) forgetAhead(r, op);
  else for (let op = Math.max(before, r.applied) + 1; op <= known; op++) forgetAhead(r, op);
}

/** Applies what is committed, linked from the head down, and in memory; asks for what is not. */
export function advanceApply<S>(r: Replica<S>): void {
  // The checkpoint it goes on from is still being read, or fetched.
  if (!r.execution.stateLoaded) return;
  const isMuch = applyReady(r);
  if (r.applied < r.commit) readCommitted(r);
  if (isMuch && r.applied < r.commit && r.wal.bodies.has(r.applied + 1)) armTimer(r, 'go-on', 0);
  ackOnceEpochPrefixDurable(r);
  afterApply(r);
}

/** Something became durable or was applied: acks that were held back may leave. */
export function ackOnceEpochPrefixDurable<S>(r: Replica<S>): void {
  if (r.members.wholeEpoch === r.group.epoch || r.status !== 'normal' || !hasEpochPrefix(r)) return;
  r.mark('whole-for-its-epoch');
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
}

/** Says that the prepare at `op` is durable here, if it is and the view lets this replica speak. */
export function acknowledge<S>(r: Replica<S>, op: number): void {
  // Until a fetched checkpoint is durable, this replica's acks mean nothing.
  if (r.status !== 'normal' || r.stateSync.syncing !== null || op > r.head || !isDurableAt(r, op)) return;
  if (!isVoter(r) || !hasEpochPrefix(r)) return;
  // Nor those of a replica that has diverged, or does not know whether it has.
  if (mayHaveDiverged(r)) return;
  // Let go of, it may have ended unwritten: the checkpoint above it speaks for it.
  if (op <= r.checkpointing.trimmed) return;
  const id = idAt(r, op);
  if (id === null) return;
  if (isNormalPrimary(r)) {
    countAck(r, op, r.self);
    commitByAcks(r);
    return;
  }
  // To the primary of the current view, not to the prepare's (pitfall 14). Per op, never cumulative (pitfall 53).
  send(r, primaryOf(r, r.view), {
    type: 'prepare-ok',
    from: r.self,
    view: toView(r.view),
    op: toOp(op),
    id,
    round: r.reading.roundSeen,
    checkpoint: r.durable.checkpoint,
    report: r.audit.report,
  });
}

/** After ops were applied: queries that only waited for that, then whatever the commits made room for. */
export function afterApply<S>(r: Replica<S>): void {
  if (r.reading.queries.size > 0) answerConfirmed(r);
  if (r.reading.positionQueries.size > 0) answerPositions(r);
  openAdmission(r);
  startPrepares(r);
}
