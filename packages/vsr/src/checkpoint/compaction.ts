import { isSoleVoter } from '../core/role.ts';
import { checkpointsKept } from '../protocol/durable-codec.ts';
import type { Replica } from '../replica.ts';
import { limitedByHolds } from './holds.ts';
import { setRefs, trimTo } from './retention.ts';

// Once a quorum has a checkpoint, the previous checkpoint and the log up to the new one are redundant. Compaction
// deletes them when the state machine asks, without waiting for the next checkpoint. Replaying the request after a boot
// does nothing, or finishes the interrupted work.
//
// For example, with checkpoints at ops 1,000 and 2,000, it deletes the first one and the log up to op 2,000.

/**
 * Starts a requested compaction if possible. If a checkpoint is captured but unfinished, the compaction waits for it:
 * an operator who requests a checkpoint and then a compaction wants to compact up to that checkpoint.
 */
export function considerCompaction<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (c.compaction !== 'wanted' || r.execution.partial !== null) return;
  const [newest] = c.refs;
  const isComing = c.waiting !== null || c.writing !== null || c.written !== null;
  if (isComing || r.stateSync.syncing !== null || !r.execution.stateLoaded || r.divergence.quarantine !== null) return;
  if (newest === undefined) {
    c.compaction = 'none';
    return;
  }
  // Keep the older checkpoint as a fallback, unless a peer could supply the newest one if it were damaged.
  if (isSoleVoter(r) || c.damaged.size > 0 || r.durable.stable?.checksum !== newest.checksum) return;
  c.compaction = 'naming';
  if (c.refs.length > 1) setRefs(r, [newest]);
  else finishCompaction(r);
}

/**
 * Trims the log once the superblock no longer names the older checkpoint. Log that is held for a peer in state sync
 * stays, so this runs again when such a hold ends.
 */
export function finishCompaction<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (c.compaction !== 'naming') return;
  const [newest] = c.refs;
  // End the compaction if a newer checkpoint has been added meanwhile, because that trims the log just as far.
  if (newest === undefined || c.refs.length === checkpointsKept) {
    c.compaction = 'none';
    return;
  }
  const [durable, older] = r.durable.checkpoints;
  if (older !== undefined || durable?.checksum !== newest.checksum) return;
  // Never trim past the applied op. While the trim waited for a syncing peer, this replica may have dropped its own
  // state, and rebuilding that state needs the log.
  const op = limitedByHolds(r, Math.min(newest.header.op, r.applied));
  if (op >= newest.header.op) c.compaction = 'none';
  r.mark('log-compacted');
  trimTo(r, op);
}
