import { finishCompaction } from '../checkpoint/compaction.ts';
import { forgetDamaged } from '../checkpoint/retention.ts';
import { afterCheckpointDurable, recordCheckpoint } from '../checkpoint/stability.ts';
import { reportedMark } from '../checkpoint/state.ts';
import { voteIfPrimaryDown } from '../failure-detection/down-peers.ts';
import { writeWaiting } from '../log/writes.ts';
import type { Replica } from '../replica.ts';
import { ackOnceEpochPrefixDurable } from '../replication/commit.ts';
import { onSyncDurable } from '../state-sync/fetch-handlers.ts';
import { onViewDurable } from '../view-change/do-view-change-handlers.ts';
import { flush } from './flush.ts';

export function onSuperblockWritten<S>(r: Replica<S>, sequence: number): void {
  if (r.superblock.flushing === null || r.superblock.flushing.sequence !== sequence) return;
  const { checkpoint, stable } = r.durable;
  r.durable = r.superblock.flushing.state;
  r.superblock.flushing = null;
  forgetDamaged(r);
  if (r.superblock.flushWanted) flush(r);
  writeWaiting(r);
  if (r.durable.checkpoint > checkpoint || r.durable.stable !== stable) afterCheckpointDurable(r);
  // Record the local checkpoint even if its op is unchanged, because it may have been rewritten at that op.
  else recordCheckpoint(r, r.self, reportedMark(r));
  finishCompaction(r);
  onSyncDurable(r);
  onViewDurable(r);
  ackOnceEpochPrefixDurable(r);
  voteIfPrimaryDown(r);
}
