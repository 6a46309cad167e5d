import { finishCompaction } from '../checkpoint/compaction.ts';
import { holdFor, setHold } from '../checkpoint/holds.ts';
import { trimLog } from '../checkpoint/retention.ts';
import type { Hold } from '../checkpoint/state.ts';
import type { PingMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';

// A hold keeps checkpoints and log for a peer in state sync. These handlers end holds, and delete the data that nothing
// else needs.

/** A peer that neither fetches nor applies anything for this long has finished, stalled or gone. */
const idleUs = 10_000_000;

function release<S>(r: Replica<S>, isOver: (hold: Hold) => boolean): void {
  const c = r.checkpointing;
  if (!c.holds.some(isOver)) return;
  c.holds = c.holds.filter((hold) => !isOver(hold));
  trimLog(r, true);
  finishCompaction(r);
}

/**
 * Updates what is kept for a syncing peer from its ping. The peer needs no checkpoint or log below its own newest
 * checkpoint.
 */
export function followHeldPeer<S>(r: Replica<S>, { from, checkpoint, reports }: PingMessage): void {
  const hold = holdFor(r, from);
  if (hold === undefined) return;
  const checkpointOp = checkpoint?.op ?? 0;
  const reportedOp = reports[0]?.op ?? 0;
  // The peer has caught up once it reports a checkpoint later than the one it fetched, and as new as this replica's.
  // Reporting the fetched one proves nothing: the peer may still need the log after it.
  const hasCaughtUp = hold.refs.length === 0 && checkpointOp > hold.op && checkpointOp >= r.checkpoint;
  if (hasCaughtUp) return release(r, (each) => each === hold);
  setHold(r, {
    peer: from,
    refs: hold.refs.filter(({ header }) => header.op > checkpointOp),
    op: Math.max(hold.op, checkpointOp),
    reportedOp,
    atUs: reportedOp === hold.reportedOp ? hold.atUs : r.now,
  });
}

/** Ends the holds of peers that have made no progress for `idleUs`. Runs after every event. */
export function releaseIdleHolds<S>(r: Replica<S>): void {
  if (r.checkpointing.holds.length > 0) release(r, ({ atUs }) => r.now - atUs >= idleUs);
}

export function onDiskShort<S>(r: Replica<S>, isShort: boolean): void {
  r.checkpointing.isDiskShort = isShort;
  release(r, () => isShort);
}
