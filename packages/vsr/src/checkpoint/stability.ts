import type { CheckpointRef } from '@kimberlite/base';
import { isVoter } from '../core/role.ts';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import { sizeOf, withReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { flush } from '../superblock/flush.ts';
import { considerCompaction } from './compaction.ts';
import { trimLog } from './retention.ts';
import { forgetDue, reportedMark, setStable } from './state.ts';

/** So many regular checkpoints may pass while the log reaches back to the one that a quorum had. */
const passedMax = 4;
/** Marks kept of each replica: it may have moved on to the next while another still has the last. */
const marksKept = 2;

/** What the superblock names now counts: a newer checkpoint, or that a quorum has one. */
export function afterCheckpointDurable<S>(r: Replica<S>): void {
  recordCheckpoint(r, r.self, reportedMark(r));
  trimLog(r, false);
  considerCompaction(r);
}

/** What a replica says of its newest durable checkpoint. */
export function recordCheckpoint<S>(r: Replica<S>, from: number, mark: CheckpointMark | null): void {
  const c = r.checkpointing;
  const before = c.reported[from];
  if (!isVoter(r, from)) return;
  if (mark === null || before === undefined || before[0]?.checksum === mark.checksum) return;
  const kept = [mark, ...before.filter(({ op }) => op < mark.op)].slice(0, marksKept);
  c.reported = c.reported.map((marks, replica) => (replica === from ? kept : marks));
  considerStable(r);
}

/** The primary hears everybody, and tells the others what it found out. */
export const considerStable = <S>(r: Replica<S>): void => noteStable(r, stableMark(r));

/** The newest checkpoint that a replication quorum reports alike. */
function stableMark<S>(r: Replica<S>): CheckpointMark | null {
  let best: CheckpointMark | null = null;
  for (const marks of r.checkpointing.reported) {
    for (const mark of marks) {
      if (best !== null && mark.op <= best.op) continue;
      if (sizeOf(replicasWith(r, mark)) >= r.quorums.replication) best = mark;
    }
  }
  return best;
}

function replicasWith<S>(r: Replica<S>, { op, checksum }: CheckpointMark): number {
  let replicas = 0;
  r.checkpointing.reported.forEach((marks, replica) => {
    if (marks.some((mark) => mark.op === op && mark.checksum === checksum)) replicas = withReplica(replicas, replica);
  });
  return replicas;
}

export function noteStable<S>(r: Replica<S>, mark: CheckpointMark | null): void {
  const c = r.checkpointing;
  if (mark === null || mark.op <= (c.stable?.op ?? 0)) return;
  const isHere = (known: CheckpointMark | null) => c.refs.some(({ checksum }) => checksum === known?.checksum);
  // After a boot nothing else vouches for the one that is here: it counts until the new one is here as well. Not for ever:
  // a slow disk always ends one that the others have replaced long since, and the log would never be let go of.
  if (isHere(c.stable) && !isHere(mark) && c.passedSinceStable <= passedMax) forgetDue(c, mark);
  else {
    setStable(c, mark);
    // Durable before anything is let go of for its sake: after a restart the log must not be taken for a longer one.
    flush(r);
  }
  startPrepares(r);
}

/** Another replica has the same checkpoint, or had it when a quorum did. */
export function isVouchedFor<S>(r: Replica<S>, ref: CheckpointRef): boolean {
  const { stable, reported } = r.checkpointing;
  if (stable?.checksum === ref.checksum) return true;
  let replicas = withReplica(0, r.self);
  r.divergence.testimonies.forEach(({ marks }, replica) => {
    const all = [...marks, ...(reported[replica] ?? [])];
    if (replica !== r.self && isVoter(r, replica) && all.some(({ checksum }) => checksum === ref.checksum)) {
      replicas = withReplica(replicas, replica);
    }
  });
  return sizeOf(replicas) >= r.quorums.replication;
}
