import { isSoleVoter } from '../core/role.ts';
import { checkpointsKept } from '../protocol/durable-codec.ts';
import type { Replica } from '../replica.ts';
import { setRefs, trimTo } from './retention.ts';

// Compaction: with a checkpoint that a quorum has, the one before it and the log up to it are only a second way to what is
// there already. They are let go of at once where the state machine says so, instead of with the next checkpoint. Applied
// again after a boot it finds nothing to do, or does what was left undone.

/** After an op, and after a checkpoint. One that is captured already is waited for: whoever asks for a checkpoint and a compaction means that one. */
export function considerCompaction<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (c.compaction !== 'wanted') return;
  const [newest] = c.refs;
  const isComing = c.waiting !== null || c.writing !== null || c.written !== null;
  if (isComing || r.stateSync.syncing !== null || !r.execution.stateLoaded || r.divergence.quarantine !== null) return;
  if (newest === undefined) {
    c.compaction = 'none';
    return;
  }
  // Nobody else could give it back.
  if (isSoleVoter(r) || c.damaged.size > 0 || r.durable.stable?.checksum !== newest.checksum) return;
  c.compaction = 'naming';
  if (c.refs.length > 1) setRefs(r, [newest]);
  else finishCompaction(r);
}

/** After each write of the superblock: what it no longer names may go. */
export function finishCompaction<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (c.compaction !== 'naming') return;
  const [newest] = c.refs;
  // The next checkpoint is here already, and lets the log go just as far.
  if (newest === undefined || c.refs.length === checkpointsKept) {
    c.compaction = 'none';
    return;
  }
  const [durable, older] = r.durable.checkpoints;
  if (older !== undefined || durable?.checksum !== newest.checksum) return;
  c.compaction = 'none';
  r.mark('log-compacted');
  trimTo(r, Math.max(c.trimmed, newest.header.op));
}
