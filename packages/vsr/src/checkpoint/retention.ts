import { assert, type CheckpointRef, isInForce, op as toOp } from '@kimberlite/base';
import { isDurableAt } from '../log/entries.ts';
import { checkpointsKept } from '../protocol/durable-codec.ts';
import type { Replica } from '../replica.ts';
import { flush } from '../superblock/flush.ts';
import { heldRefs, limitedByHolds } from './holds.ts';
import { lowestKept, markOfRef, setStable } from './state.ts';

// Decides which checkpoints are kept and how far the log is trimmed. The log cannot grow forever, but a replica should
// be able to recover from a damaged checkpoint without a peer. So it keeps two checkpoints, and the log after the older
// one.
//
// For example, with checkpoints at ops 1,000 and 2,000, the log is kept from op 1,001. If the newer one is damaged, the
// replica loads the older one and replays.

/**
 * On a full disk, deletes a written checkpoint that is still waiting for its op to become durable in the local log.
 * That may never happen, and the file occupies the space needed to fetch a newer checkpoint.
 */
export function giveUpWritten<S>(r: Replica<S>): void {
  if (!r.wal.diskFull || r.checkpointing.written === null) return;
  r.checkpointing.written = null;
  trimLog(r, true);
}

/**
 * Keeps the written checkpoint once its op is durable in the local log, which a commit alone does not imply. The stable
 * checkpoint stays until a newer one is stable, because replicas return to it if their states diverge.
 */
export function keepWritten<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const ref = c.written;
  if (ref === null || !isDurableAt(r, ref.header.op)) return;
  c.written = null;
  const whole = c.refs.filter(({ checksum }) => !c.damaged.has(checksum));
  const older = whole.find(({ checksum }) => checksum === c.stable?.checksum) ?? whole[0];
  setRefs(r, older === undefined || older.header.op < c.rotten ? [ref] : [ref, older]);
}

/** Sets the kept checkpoints. The superblock names them before anything that they replace is deleted. */
export function setRefs<S>(r: Replica<S>, refs: readonly CheckpointRef[]): void {
  const c = r.checkpointing;
  const [newest] = refs;
  assert(newest !== undefined && refs.length <= checkpointsKept, 'a replica with checkpoints keeps one or two');
  assert(newest.header.op <= r.commit, 'a checkpoint covers only committed ops');
  c.refs = refs;
  forgetDamaged(r);
  r.checkpoint = newest.header.op;
  flush(r);
}

/**
 * Replaces all local checkpoints with a fetched one. If a quorum shares it (`isVouched`), the same superblock write
 * records it as stable. A restart derives the log's start from the stable checkpoint, and would otherwise expect ops
 * that this replica does not have.
 */
export function setFetched<S>(r: Replica<S>, ref: CheckpointRef, isVouched: boolean): void {
  const c = r.checkpointing;
  const mark = markOfRef(ref);
  if (isVouched && mark.op > (c.stable?.op ?? 0)) setStable(c, mark);
  setRefs(r, [ref]);
}

/** Checkpoints that the superblock names, or will name after the write in flight. */
const namedBySuperblock = <S>(r: Replica<S>): readonly CheckpointRef[] => [
  ...r.durable.checkpoints,
  ...(r.superblock.flushing?.state.checkpoints ?? []),
];

/**
 * Clears the damage marks of deleted checkpoints. A replaced checkpoint keeps its mark while the superblock names it,
 * or it would be reported and offered again.
 */
export function forgetDamaged<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const named = [...c.refs, ...namedBySuperblock(r)];
  const damaged = [...c.damaged].filter((checksum) => named.some((ref) => ref.checksum === checksum));
  if (damaged.length < c.damaged.size) c.damaged = new Set(damaged);
}

/** Deletes checkpoints that the superblock no longer names, and the log below those it does. */
export function trimLog<S>(r: Replica<S>, files: boolean): void {
  const c = r.checkpointing;
  // Trim only with two checkpoints. With one, recovering from damage to it would need a peer.
  const kept = r.durable.checkpoints.length < checkpointsKept ? 0 : lowestKept(r.durable.checkpoints, r.durable.stable);
  // Stop at the last regular checkpoint, so that extra checkpoints do not remove ops that slightly lagging peers need.
  // A nearly full disk trims further, because deletes need the log's space.
  const low = limitedByHolds(r, r.space.isLogInTheWay ? kept : Math.min(kept, c.schedule.op));
  if (low > c.trimmed || files) trimTo(r, low);
}

/**
 * Repeats the `trim-log` effect on a full disk, because it tells the log which checkpoints are still wanted. Until the
 * log learns that a partly fetched checkpoint was abandoned, it cannot reclaim the space of any segment.
 */
export function releaseUnwanted<S>(r: Replica<S>): void {
  if (r.segments.states !== null && isInForce('segments', r.versions.inForce)) trimLog(r, true);
}

export function trimTo<S>(r: Replica<S>, op: number): void {
  r.checkpointing.trimmed = op;
  for (const ops of [r.repair.damaged, r.repair.fetches])
    for (const wanted of ops.keys()) if (wanted <= op) ops.delete(wanted);
  r.mark('log-trimmed');
  r.out.push({ type: 'trim-log', op: toOp(op + 1), keep: wantedRefs(r) });
}

/** Checkpoints that the superblock names or is about to name, and those in transfer. The log retains them by op. */
function wantedRefs<S>(r: Replica<S>): readonly CheckpointRef[] {
  const { refs, written, writing } = r.checkpointing;
  const target = r.stateSync.syncing?.target ?? null;
  const wanted = new Map<string, CheckpointRef>();
  for (const ref of [...namedBySuperblock(r), ...refs, ...heldRefs(r), written, target]) {
    if (ref !== null) wanted.set(ref.checksum, ref);
  }
  // Keep the checkpoint that is being written. Its file may get its final name before the completion event arrives.
  if (writing !== null) wanted.set('', { header: writing.header, contentBytes: 0, checksum: writing.header.id });
  return [...wanted.values()];
}
