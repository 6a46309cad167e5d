import { assert, type CheckpointRef, type Checksum, type PrepareHeader } from '@kimberlite/base';
import type { CheckpointContent } from '../checkpoint/content.ts';
import { noErasure } from '../protocol/erasure-marks.ts';
import { forgetReports } from '../divergence/reports.ts';
import { extendLinks } from '../log/entries.ts';
import { setIncarnations } from '../membership/state.ts';
import type { Replica } from '../replica.ts';
import { replaceBase } from '../segments/release.ts';
import { putInForce } from '../upgrade/version-in-force.ts';

/** Replaces the replicated state with a checkpoint's. Later ops are applied from the log. */
export function adoptCheckpoint<S>(r: Replica<S>, ref: CheckpointRef, content: CheckpointContent<S>): void {
  replaceBase(r, content.opened === undefined ? null : { ref, ...content.opened });
  adoptContent(r, ref.header, content);
}

/** Replaces the replicated state with the one after the op of `header`. */
export function adoptContent<S>(
  r: Replica<S>,
  header: { readonly op: number; readonly id: Checksum; readonly timestamp: number },
  content: CheckpointContent<S>,
): void {
  putInForce(r, content.inForce);
  replaceState(r, content.state);
  r.clientTable.sessions = new Map([...content.sessions]);
  r.clientTable.outcomeBytes = 0;
  for (const { outcomeBytes } of r.clientTable.sessions.values()) r.clientTable.outcomeBytes += outcomeBytes;
  r.checkpointing.schedule = content.schedule;
  r.checkpointing.erasure = content.erasure ?? noErasure;
  setIncarnations(r, content.living);
  r.members.applied = content.membership;
  // If the checkpoint belongs to a later epoch, enter that epoch. Applying the current epoch's last op normally does
  // this, but the checkpoint skips that op.
  if (content.membership !== null && content.membership.group.epoch > r.group.epoch) {
    r.members.next = content.membership;
  }
  r.applied = header.op;
  r.execution.appliedId = header.id;
  r.execution.appliedTimestamp = header.timestamp;
  r.execution.stateLoaded = true;
  // Forget system ops that the checkpoint covers. They will never be applied, so a primary would wait forever for their
  // epoch to end.
  for (const known of [r.members.fences, r.members.boundaries])
    for (const op of known.keys()) if (op <= header.op) known.delete(op);
}

/** Installs an unrelated state. Restarts the audit and drops the local reports, which describe the old state. */
export function replaceState<S>(r: Replica<S>, state: S): void {
  r.state = state;
  r.machine.discardExpansions?.();
  r.execution.partial = null;
  r.segments.prefetches.clear();
  r.checkpointing.compactedAt = r.checkpointing.capturedOp = r.checkpointing.uncapturedUs = 0;
  r.audit.report = null;
  forgetReports(r, r.self);
  r.audit.auditor = r.machine.auditor?.() ?? null;
  r.audit.cursor = 0;
}

/** Moves the applied op back to `header`, whose state is about to be loaded. */
export function stepBackTo<S>(r: Replica<S>, header: PrepareHeader): void {
  assert(!r.execution.stateLoaded, 'the applied op moves back only while no state is loaded');
  r.applied = header.op;
  r.execution.appliedId = header.id;
  r.execution.appliedTimestamp = header.timestamp;
  // Ops evicted from memory must be linked again, starting at the lowest header in memory.
  r.wal.linkedLow = Math.max(r.wal.linkedLow, r.wal.low);
  extendLinks(r);
}
