import type { CheckpointRef } from '@kimberlite/base';
import { isVoter } from '../core/role.ts';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import { sizeOf, withReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { writesSegments } from '../segments/encode.ts';
import { flush } from '../superblock/flush.ts';
import { considerCompaction } from './compaction.ts';
import { trimLog } from './retention.ts';
import { forgetDue, reportedMark, setStable } from './state.ts';

// A checkpoint is stable once a replication quorum reports it with the same checksum.

/** How many regular checkpoints may pass while the log is retained back to an older stable one. */
const passedMax = 4;
/**
 * Reports kept per replica. One replica may report the next checkpoint while another still reports the previous one.
 */
const marksKept = 2;

/** Acts on a new or newly stable checkpoint once the superblock records it. */
export function afterCheckpointDurable<S>(r: Replica<S>): void {
  recordCheckpoint(r, r.self, reportedMark(r));
  // With segments, delete a replaced checkpoint's file even if no more of the log can be trimmed. The file would keep
  // its segments on disk, including those of deleted data.
  trimLog(r, writesSegments(r, r.versions.inForce));
  considerCompaction(r);
}

/** Records a replica's report of its newest durable checkpoint. */
export function recordCheckpoint<S>(r: Replica<S>, from: number, mark: CheckpointMark | null): void {
  const c = r.checkpointing;
  const before = c.reported[from];
  if (!isVoter(r, from)) return;
  if (mark === null || before === undefined || before[0]?.checksum === mark.checksum) return;
  const kept = [mark, ...before.filter(({ op }) => op < mark.op)].slice(0, marksKept);
  c.reported = c.reported.map((marks, replica) => (replica === from ? kept : marks));
  considerStable(r);
}

/** Checks for a newly stable checkpoint. The primary receives all reports and announces the result in heartbeats. */
export const considerStable = <S>(r: Replica<S>): void => noteStable(r, stableMark(r));

/** The newest checkpoint that a replication quorum reports with the same checksum. */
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
  // Keep the old stable mark until this replica has written the newly stable checkpoint too. After a boot, the mark is
  // the only evidence that a quorum shares a local checkpoint. Wait for at most `passedMax` checkpoints: a slow disk
  // may always be a checkpoint behind its peers, and its log would never be trimmed.
  if (isHere(c.stable) && !isHere(mark) && c.passedSinceStable <= passedMax) forgetDue(c, mark);
  else {
    setStable(c, mark);
    // Persist the stable mark before trimming. A restart derives the log's start from it, and with the old mark would
    // expect ops that are already trimmed.
    flush(r);
  }
  startPrepares(r);
}

/** Whether the checkpoint is the stable one, or a replication quorum including this replica reports its checksum. */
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
