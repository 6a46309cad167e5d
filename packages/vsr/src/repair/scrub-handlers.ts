import { checkpointParts, type CheckpointRef, type Checksum } from '@kimberlite/base';
import { recordCheckpoint } from '../checkpoint/stability.ts';
import { noteCheckpointDamage, reportedMark } from '../checkpoint/state.ts';
import { hasPeers, otherReplicas } from '../core/role.ts';
import { send } from '../core/send.ts';
import { armTimer, jittered } from '../core/timers.ts';
import { bodyAt } from '../log/entries.ts';
import type { CheckpointPartMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { nextToAsk, withTime } from '../retransmission/policy.ts';
import { markUnreadable } from './fetch.ts';
import { fetchScrubbedPrepares } from './scrubbed-prepares.ts';
import { abandonCheckpointRepair, type CheckpointRepair } from './state.ts';

// Repairs damage found by the scrubber: old prepares and checkpoint parts. No client waits for this work, so checkpoint
// parts are fetched one at a time.

/** Failed attempts after which a checkpoint is left to the next scrub, or to be replaced by a newer one. */
const failuresMax = 12;

/** Handles a prepare that the scrubber found damaged. */
export function onDamageFound<S>(r: Replica<S>, op: number, id: Checksum): void {
  // A replica without peers can repair the slot only from a copy in memory. If it has none, it takes a checkpoint, so
  // that the next boot does not need the op.
  if (!hasPeers(r) && bodyAt(r, op)?.header.id !== id) return checkpointPastDamage(r, op);
  if (op > r.wal.low) return markUnreadable(r, op, id);
  // A trimmed op is not needed and is about to be deleted.
  if (op <= r.checkpointing.trimmed) return;
  r.mark('mending-below-memory');
  r.repair.scrub.prepares.set(op, { id, sentUs: 0, attempts: 0, asked: [] });
  fetchScrubbedPrepares(r);
}

/** Requests a checkpoint. The state already includes the damaged op, so recovery will no longer need it. */
function checkpointPastDamage<S>(r: Replica<S>, op: number): void {
  const c = r.checkpointing;
  const oldest = c.refs.at(-1)?.header.op ?? 0;
  const isAsked = c.rotten > oldest;
  if (op <= oldest) return;
  c.rotten = Math.max(c.rotten, op);
  if (isAsked) return;
  r.members.queue = [...r.members.queue, { type: 'checkpoint' }];
  startPrepares(r);
}

export function onCheckpointDamaged<S>(r: Replica<S>, ref: CheckpointRef): void {
  noteCheckpointDamage(r, ref);
  const isNamed = r.durable.checkpoints.some(({ checksum }) => checksum === ref.checksum);
  const isBusy = r.stateSync.syncing !== null || r.stateSync.loading !== null || r.repair.scrub.checkpoint !== null;
  if (!hasPeers(r) || !isNamed || isBusy) return;
  ask(r, { ref, phase: 'manifest', missing: [], turn: r.self, failures: 0, sentUs: r.now, asked: [] });
}

/** Asks the next peer for the manifest, or for the first part that is missing. */
function ask<S>(r: Replica<S>, m: CheckpointRepair): void {
  const [missing] = m.missing;
  const part = m.phase === 'manifest' ? checkpointParts(m.ref.contentBytes) : missing;
  if (m.failures >= failuresMax || part === undefined) return abandonCheckpointRepair(r);
  armTimer(r, 'sync', jittered(r, r.timing.repairTimeoutMs));
  const peer = nextToAsk(r, otherReplicas(r), m.turn, m.asked);
  const asking = peer === null ? m : { ...m, sentUs: r.now, asked: withTime(m.asked, peer, r.now) };
  r.repair.scrub = { ...r.repair.scrub, checkpoint: asking };
  if (peer !== null) send(r, peer, { type: 'request-checkpoint-part', from: r.self, checksum: m.ref.checksum, part });
}

const askAnother = <S>(r: Replica<S>, m: CheckpointRepair): void =>
  ask(r, { ...m, turn: m.turn + 1, failures: m.failures + 1 });

const checkpointRepairOf = <S>(r: Replica<S>, checksum: Checksum): CheckpointRepair | null =>
  r.repair.scrub.checkpoint?.ref.checksum === checksum ? r.repair.scrub.checkpoint : null;

export function onCheckpointRepairTimer<S>(r: Replica<S>): void {
  const m = r.repair.scrub.checkpoint;
  if (m === null) return;
  const waitsForPeer = m.phase === 'manifest' || m.phase === 'fetching';
  const isLate = r.now - m.sentUs >= r.timing.repairTimeoutMs * 1000;
  if (waitsForPeer && isLate && nextToAsk(r, otherReplicas(r), 0, m.asked) !== null) return askAnother(r, m);
  armTimer(r, 'sync', jittered(r, r.timing.repairTimeoutMs));
}

export function onCheckpointRepairPart<S>(r: Replica<S>, { checksum, part, bytes }: CheckpointPartMessage): void {
  const m = checkpointRepairOf(r, checksum);
  if (m === null || (m.phase !== 'manifest' && m.phase !== 'fetching')) return;
  const isManifest = part === checkpointParts(m.ref.contentBytes);
  if (isManifest !== (m.phase === 'manifest') || (!isManifest && part !== m.missing[0])) return;
  if (bytes === null) return askAnother(r, m);
  r.repair.scrub = { ...r.repair.scrub, checkpoint: { ...m, phase: isManifest ? 'opening' : 'storing' } };
  if (isManifest) r.out.push({ type: 'receive-checkpoint', ref: m.ref, manifest: bytes });
  else r.out.push({ type: 'store-checkpoint-part', ref: m.ref, part, bytes });
}

export function onCheckpointRepairReceiving<S>(
  r: Replica<S>,
  checksum: Checksum,
  missing: readonly number[] | null,
): void {
  const m = checkpointRepairOf(r, checksum);
  if (m === null || m.phase !== 'opening') return;
  if (missing === null) return askAnother(r, { ...m, phase: 'manifest' });
  if (missing.length === 0) return finish(r, m);
  ask(r, { ...m, phase: 'fetching', missing, asked: [] });
}

export function onCheckpointRepairStored<S>(r: Replica<S>, checksum: Checksum, part: number, stored: boolean): void {
  const m = checkpointRepairOf(r, checksum);
  if (m === null || m.phase !== 'storing' || part !== m.missing[0]) return;
  if (!stored) return askAnother(r, { ...m, phase: 'fetching' });
  const missing = m.missing.slice(1);
  if (missing.length === 0) finish(r, m);
  else ask(r, { ...m, phase: 'fetching', missing, failures: 0, asked: [] });
}

/** Clears the damage mark, so that the checkpoint is offered and reported again. */
function finish<S>(r: Replica<S>, { ref }: CheckpointRepair): void {
  const c = r.checkpointing;
  r.mark('checkpoint-mended');
  c.damaged = new Set([...c.damaged].filter((checksum) => checksum !== ref.checksum));
  abandonCheckpointRepair(r);
  recordCheckpoint(r, r.self, reportedMark(r));
}
