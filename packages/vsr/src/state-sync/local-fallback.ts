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

// Recovery from the local disk, for a replica that has no state and is offered no checkpoint.

/** Rounds without an offer after which the local log is tried too. */
const ownLogRounds = 3;

/**
 * Replays an untrimmed local log if no peer offers a trusted checkpoint. The peers may hold different states, and then
 * only this replica can break the tie. It keeps asking for offers until replay starts.
 */
export function considerOwnLog<S>(r: Replica<S>): void {
  const s = r.stateSync.syncing;
  if (s === null || s.phase !== 'asking' || s.rounds < ownLogRounds || !goBackToFirstOp(r)) return;
  r.stateSync.syncing = null;
  replayFromFirstOp(r);
  endSync(r);
}

/** Rounds between attempts to repair the local checkpoint. */
const ownPartsRounds = 8;

/**
 * Fetches the damaged parts of the local checkpoint although no peer offers it. The peers' copies may be damaged in
 * other places, and they serve any part that they can read.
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

/** Loads the repaired local checkpoint as after a boot, and offers it to peers again. */
export function loadOwn<S>(r: Replica<S>, own: CheckpointRef): void {
  const c = r.checkpointing;
  r.stateSync.syncing = null;
  disarm(r, 'sync');
  c.damaged = new Set([...c.damaged].filter((checksum) => checksum !== own.checksum));
  stepBackTo(r, own.header);
  beginLoading(r, own, 'boot');
  // Acknowledge ops that became durable meanwhile. No retransmission would trigger a primary's own acks.
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
}
