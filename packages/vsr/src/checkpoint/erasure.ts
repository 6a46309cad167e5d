import { type CheckpointRef, pipelineMax } from '@kimberlite/base';
import { isSoleVoter } from '../core/role.ts';
import { mayHaveDiverged } from '../divergence/state.ts';
import { checkpointsKept } from '../protocol/durable-codec.ts';
import type { SystemOp } from '../protocol/system-op.ts';
import { abandonCheckpointRepair } from '../repair/state.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { whyNotServing } from '../requests/serving.ts';
import { releaseForErasure } from '../segments/release.ts';
import { setRefs, trimTo } from './retention.ts';

// Releases everything older than the requested erasure, so that the host can remove it from the files. Each step
// follows from the current state alone, so the work resumes after a restart, a state sync or a view change.

/** Takes the next possible step of a requested erasure. Runs after every event. */
export function considerErasure<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const { requested } = c.erasure;
  if (requested.op <= c.erasable.op || r.shutdown.stopped) return;
  if (r.stateSync.syncing !== null || !r.execution.stateLoaded || mayHaveDiverged(r)) return;
  // Wait until `pipelineMax` ops after the request are applied. In those slots any replica may still have truncated
  // prepares of earlier views on disk, which may contain the deleted data. An idle primary overwrites the slots with
  // empty ops.
  const lastSlot = requested.op + pipelineMax;
  if (r.head < lastSlot) propose(r, new Array<SystemOp>(lastSlot - r.head).fill({ type: 'nothing' }));
  if (r.applied < lastSlot || r.superblock.flushing !== null) return;
  const isNew = ({ header }: Pick<CheckpointRef, 'header'>): boolean => header.op >= requested.op;
  const kept = c.refs.filter(isNew);
  const isReleased = c.trimmed >= requested.op && kept.length === c.refs.length;
  if (!isReleased && !canRecoverFrom(r, kept)) return requestSpareCheckpoint(r);
  if (kept.length < c.refs.length) return setRefs(r, kept);
  if (c.writing !== null && !isNew(c.writing)) return;
  if (!releaseForErasure(r, requested.op)) return;
  if (r.repair.scrub.checkpoint !== null && !isNew(r.repair.scrub.checkpoint.ref)) abandonCheckpointRepair(r);
  c.holds = c.holds.flatMap((hold) => {
    const refs = hold.refs.filter(isNew);
    return refs.length > 0 || hold.op >= requested.op ? [{ ...hold, refs }] : [];
  });
  c.erasable = requested;
  trimTo(r, Math.max(c.trimmed, requested.op));
}

/**
 * Whether these checkpoints are enough to recover from. One of them must be stable. A sole voter needs two, because it
 * may have no peer to replace a damaged one.
 */
function canRecoverFrom<S>(r: Replica<S>, refs: readonly CheckpointRef[]): boolean {
  const intact = refs.filter(({ checksum }) => !r.checkpointing.damaged.has(checksum));
  if (isSoleVoter(r) && intact.length < checkpointsKept) return false;
  return intact.some(({ checksum }) => checksum === r.durable.stable?.checksum);
}

function requestSpareCheckpoint<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (!isSoleVoter(r) || c.waiting !== null || c.writing !== null || c.written !== null) return;
  if (c.spareRequest?.view === r.view && c.spareRequest.after === r.checkpoint) return;
  if (propose(r, [{ type: 'checkpoint' }])) c.spareRequest = { view: r.view, after: r.checkpoint };
}

/** Proposes system ops. Returns false unless this is a serving primary that has no other system op waiting. */
function propose<S>(r: Replica<S>, ops: readonly SystemOp[]): boolean {
  if (r.members.queue.length > 0 || r.wal.diskFull || whyNotServing(r) !== null) return false;
  r.members.queue = ops;
  startPrepares(r);
  return true;
}
