import { isInForce, type PrepareHeader } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import { rewriteOutcomes } from '../sessions/table.ts';

// The replicated part of erasure. checkpoint/erasure.ts acts on the marks.

export function markDeletion<S>(r: Replica<S>, op: number): void {
  if (isInForce('erasure', r.versions.inForce)) r.checkpointing.erasure = { ...r.checkpointing.erasure, deleted: op };
}

/** Earlier versions did not record deletions, so a state that they changed is assumed to have had one. */
export function markEarlierDeletions<S>(r: Replica<S>, op: number, versionBefore: number): void {
  if (isInForce('erasure', versionBefore) || r.machine.eraseReply === undefined) return;
  if (r.machine.position(r.state) > 0) markDeletion(r, op);
}

/**
 * Updates the marks after an op, and returns whether the op gets an extra checkpoint. A compaction adds one if none was
 * requested since the last deletion.
 */
export function markErasure<S>(r: Replica<S>, { op, view }: PrepareHeader, isCheckpointRequested: boolean): boolean {
  const c = r.checkpointing;
  const { deleted, checkpoint } = c.erasure;
  const isCompacted = c.compactedAt === op;
  if (deleted === 0 || !(isCheckpointRequested || isCompacted)) return isCheckpointRequested;
  const hasNewDeletion = deleted > checkpoint.op;
  if (hasNewDeletion) rewriteOutcomes(r, deleted, (body) => r.machine.eraseReply?.(r.state, body) ?? body);
  const isCheckpoint = isCheckpointRequested || hasNewDeletion;
  if (isCheckpoint) c.erasure = { ...c.erasure, checkpoint: { op, view } };
  if (isCompacted) c.erasure = { ...c.erasure, requested: c.erasure.checkpoint };
  return isCheckpoint;
}
