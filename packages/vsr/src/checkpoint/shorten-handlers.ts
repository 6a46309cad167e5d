import { isInForce, op as toOp } from '@kimberlite/base';
import { isMember, isNormalBackup, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import type { RequestNewCheckpointMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { whyNotServing } from '../requests/serving.ts';

// An extra checkpoint that shortens a replay, as before a planned stop. It goes through the log like any other, so all
// replicas take it. One that only the stopping replica had could never become stable, and compaction, erasure and the
// check of a loaded checkpoint all wait for that.

export function onShortenReplay<S>(r: Replica<S>): void {
  if (!isInForce('bounded-replay', r.versions.inForce)) return;
  if (!isNormalBackup(r)) return proposeCheckpointAfter(r, r.applied);
  send(r, primaryOf(r, r.view), { type: 'request-new-checkpoint', from: r.self, op: toOp(r.applied) });
}

export function onRequestNewCheckpoint<S>(r: Replica<S>, m: RequestNewCheckpointMessage): void {
  if (isMember(r, m.from) && m.op <= r.head) proposeCheckpointAfter(r, m.op);
}

/** Proposes a checkpoint, unless one after `op` exists or is on its way. Replicas that stop together thus share one. */
function proposeCheckpointAfter<S>(r: Replica<S>, op: number): void {
  const c = r.checkpointing;
  if (r.wal.diskFull || whyNotServing(r) !== null || c.capturedOp > op) return;
  if (c.shortening?.view === r.view && c.capturedOp <= c.shortening.head) return;
  c.shortening = { view: r.view, head: r.head };
  r.members.queue = [...r.members.queue, { type: 'checkpoint' }];
  startPrepares(r);
}
