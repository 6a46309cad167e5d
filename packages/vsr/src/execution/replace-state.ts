import { assert, type CheckpointRef, type PrepareHeader } from '@kimberlite/base';
import type { CheckpointContent } from '../checkpoint/content.ts';
import { forgetReports } from '../divergence/reports.ts';
import { extendLinks } from '../log/entries.ts';
import { setIncarnations } from '../membership/state.ts';
import type { Replica } from '../replica.ts';
import { putInForce } from '../upgrade/version-in-force.ts';

/** The state at `ref`: everything above it is applied from the log. */
export function adoptCheckpoint<S>(r: Replica<S>, ref: CheckpointRef, content: CheckpointContent<S>): void {
  const { header } = ref;
  putInForce(r, content.inForce);
  replaceState(r, content.state);
  r.clientTable.sessions = new Map([...content.sessions]);
  r.clientTable.outcomeBytes = 0;
  for (const { outcomeBytes } of r.clientTable.sessions.values()) r.clientTable.outcomeBytes += outcomeBytes;
  r.checkpointing.schedule = content.schedule;
  setIncarnations(r, content.living);
  r.members.applied = content.membership;
  // Taken at the last op of an epoch, which is then never applied here.
  if (content.membership !== null && content.membership.group.epoch > r.group.epoch) {
    r.members.next = content.membership;
  }
  r.applied = header.op;
  r.execution.appliedId = header.id;
  r.execution.appliedTimestamp = header.timestamp;
  r.execution.stateLoaded = true;
  // Read on the way back to an earlier state, and never applied: a primary would wait for the end of that epoch for ever.
  for (const known of [r.members.fences, r.members.boundaries])
    for (const op of known.keys()) if (op <= header.op) known.delete(op);
}

/**
 * Another state than before, and not one that followed from it: what was being looked through is not in use any more, and
 * what was said of the old one is no word about this one.
 */
export function replaceState<S>(r: Replica<S>, state: S): void {
  r.state = state;
  r.audit.report = null;
  forgetReports(r, r.self);
  r.audit.auditor = r.machine.auditor?.() ?? null;
  r.audit.cursor = 0;
}

/** The state at `header` is to come: what follows it is applied from there. */
export function stepBackTo<S>(r: Replica<S>, header: PrepareHeader): void {
  assert(!r.execution.stateLoaded, 'there is no state that has come further');
  r.applied = header.op;
  r.execution.appliedId = header.id;
  r.execution.appliedTimestamp = header.timestamp;
  // What was applied and let go of in memory is linked to anew, from the lowest header that is there.
  r.wal.linkedLow = Math.max(r.wal.linkedLow, r.wal.low);
  extendLinks(r);
}
