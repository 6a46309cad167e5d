import { assert, type CheckpointRef } from '@kimberlite/base';
import { setFetched } from '../checkpoint/retention.ts';
import { disarm } from '../core/timers.ts';
import { adoptCheckpoint } from '../execution/replace-state.ts';
import { extendLinks, idAt } from '../log/entries.ts';
import { startRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { acknowledge, advanceApply } from '../replication/commit.ts';

/**
 * Installs a decoded checkpoint once the replica is normal and its head has reached it. A log must never end below its
 * checkpoint, and state sync must not move the head.
 */
export function installReady<S>(r: Replica<S>): void {
  const s = r.stateSync.syncing;
  if (s === null || s.phase !== 'ready' || s.target === null || s.content === null) return;
  const { header } = s.target;
  if (r.execution.stateLoaded && header.op <= r.applied) return endSync(r);
  if (r.status !== 'normal' || r.head < header.op) return;
  const known = idAt(r, header.op);
  assert(known === null || known === header.id, () => `the checkpoint at op ${header.op} belongs to a different log`);
  r.mark('checkpoint-installed');
  dropBelow(r, s.target);
  adoptCheckpoint(r, s.target, s.content);
  r.commit = Math.max(r.commit, header.op);
  r.clock.timestamp = Math.max(r.clock.timestamp, header.timestamp);
  r.stateSync.syncing = { ...s, phase: 'installing', content: null };
  r.checkpointing.waiting = null;
  r.checkpointing.written = null;
  // The fetch may have repaired a damaged local checkpoint.
  const { checksum } = s.target;
  r.checkpointing.damaged = new Set([...r.checkpointing.damaged].filter((damaged) => damaged !== checksum));
  setFetched(r, s.target, s.vouched);
  extendLinks(r);
  advanceApply(r);
}

/** Makes the log start at the checkpoint, keeping later ops. */
function dropBelow<S>(r: Replica<S>, { header }: CheckpointRef): void {
  assert(header.op <= r.head, 'a checkpoint is installed only once the head has reached it');
  const low = header.op;
  for (const map of [r.wal.entries, r.wal.slots, r.wal.bodies, r.repair.fetches, r.members.fences])
    for (const op of map.keys()) if (op <= low) map.delete(op);
  for (const set of [r.wal.unwritten, r.repair.damaged, r.members.boundaries])
    for (const op of set) if (op <= low) set.delete(op);
  r.wal.entries.set(low, { id: header.id, header });
  r.wal.slots.set(low, { durable: header.id, writing: null, faulty: false });
  // During a rebuild, the part of the log in memory may already start above the checkpoint.
  r.wal.low = Math.max(r.wal.low, low);
  r.wal.linkedLow = Math.max(r.wal.linkedLow, low);
  r.repair.headerFetch = null;
}

export function endSync<S>(r: Replica<S>): void {
  // Stop loading too, or its fetch of segments could go on for hours.
  if (r.stateSync.loading?.why === 'sync' && r.segments.port !== null) r.stateSync.loading = null;
  r.stateSync.syncing = null;
  disarm(r, 'sync');
  for (let op = r.commit + 1; op <= r.head; op++) acknowledge(r, op);
  startRepair(r);
}
