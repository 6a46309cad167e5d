import type { CheckpointRef } from '@kimberlite/base';
import { isVouchedFor } from '../checkpoint/stability.ts';
import { otherReplicas } from '../core/role.ts';
import { disarm } from '../core/timers.ts';
import { goBackToFirstOp, replayFromFirstOp } from '../divergence/rebuild.ts';
import { stepBackTo } from '../execution/replace-state.ts';
import type { Replica } from '../replica.ts';
import { acknowledge } from '../replication/commit.ts';
import { requestManifest } from './fetch.ts';
import { endSync } from './install.ts';
import { beginLoading } from './load.ts';

// A replica without a state, whom nobody offers a checkpoint: what it can still make of its own disk.

/** Rounds after which the own log is tried too. */
const ownLogRounds = 3;

/**
 * Nobody has a checkpoint that can be trusted. The others may be at odds, and only this replica can say who is right: from
 * the first op on, if its log is whole. They are asked all the while.
 */
export function considerOwnLog<S>(r: Replica<S>): void {
  const s = r.stateSync.syncing;
  if (s === null || s.phase !== 'asking' || s.rounds < ownLogRounds || !goBackToFirstOp(r)) return;
  r.stateSync.syncing = null;
  replayFromFirstOp(r);
  endSync(r);
}

/** Between two attempts to put the own checkpoint together, in rounds. */
const ownPartsRounds = 8;

/**
 * Nobody offers a checkpoint, for theirs are damaged too. Each may be so in another place: then the others have the parts
 * that are missing here, and give what they can read.
 */
export function considerOwnParts<S>(r: Replica<S>): void {
  const s = r.stateSync.syncing;
  const [own] = r.checkpointing.refs;
  if (s === null || s.phase !== 'asking' || s.rounds % ownPartsRounds !== 0 || own === undefined) return;
  const vouched = isVouchedFor(r, own);
  if (r.execution.stateLoaded || (r.divergence.quarantine !== null && !vouched)) return;
  r.mark('own-checkpoint-put-together');
  const offers = new Map(otherReplicas(r).map((peer) => [peer, [{ ref: own, stable: vouched }]]));
  r.stateSync.syncing = { ...s, isOwn: true, offers, target: own, vouched, phase: 'manifest', heardUs: r.now };
  requestManifest(r, r.stateSync.syncing);
}

/** Whole again: it is where the own log goes on from, as after any boot, and others may fetch it. */
export function loadOwn<S>(r: Replica<S>, own: CheckpointRef): void {
  const c = r.checkpointing;
  r.stateSync.syncing = null;
  disarm(r, 'sync');
  c.damaged = new Set([...c.damaged].filter((checksum) => checksum !== own.checksum));
  stepBackTo(r, own.header);
  beginLoading(r, own, 'boot');
  // What became durable while it was fetched: nobody reminds a primary of its own.
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
}
