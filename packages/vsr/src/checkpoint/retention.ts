import { assert, type CheckpointRef, op as toOp } from '@kimberlite/base';
import { isDurableAt } from '../log/entries.ts';
import { checkpointsKept } from '../protocol/durable-codec.ts';
import type { Replica } from '../replica.ts';
import { flush } from '../superblock/flush.ts';
import { lowestKept, markOfRef, setStable } from './state.ts';

// Checkpoints: when one is due, what is kept of them, and how far the log may be let go of.

/** A peer that asks for no part for so long has given up, or has all of them. */
const servedUs = 10_000_000;
const servedMax = 2;

export const isRecentlyServed =
  <S>(r: Replica<S>) =>
  ({ atUs }: { readonly atUs: number }): boolean =>
    r.now - atUs < servedUs;

/** A checkpoint that a peer may fetch: one that the superblock names, or named when the peer began. */
export function serveRef<S>(r: Replica<S>, checksum: string): CheckpointRef | null {
  const c = r.checkpointing;
  const named = r.durable.checkpoints.find((ref) => ref.checksum === checksum);
  const ref = named ?? c.served.find((known) => known.ref.checksum === checksum)?.ref ?? null;
  if (ref === null) return null;
  c.served = [{ ref, atUs: r.now }, ...c.served.filter((known) => known.ref.checksum !== checksum)].slice(0, servedMax);
  return ref;
}

/** On a full disk the op of it may never become durable, and it takes the room of the one that would end that. */
export function giveUpWritten<S>(r: Replica<S>): void {
  if (!r.wal.diskFull || r.checkpointing.written === null) return;
  r.checkpointing.written = null;
  trimLog(r, true);
}

/**
 * Once its op is durable in the own log, which a commit does not need. Beside it stays the one that a quorum has alike, until
 * it has a newer one alike: should states come to differ, that is what everybody can go back to.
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

/** The superblock names them before anything that they replace is let go of. */
export function setRefs<S>(r: Replica<S>, refs: readonly CheckpointRef[]): void {
  const c = r.checkpointing;
  const [newest] = refs;
  assert(newest !== undefined && refs.length <= checkpointsKept, 'a replica with checkpoints keeps one or two');
  assert(newest.header.op <= r.commit, 'a checkpoint is of committed ops');
  c.refs = refs;
  forgetDamaged(r);
  r.checkpoint = newest.header.op;
  flush(r);
}

/**
 * It was fetched from peers, and takes the place of all that were here. The same write says that a quorum has it: the log begins
 * there from now on, and must not be taken for a longer one after a restart.
 */
export function setFetched<S>(r: Replica<S>, ref: CheckpointRef, isVouched: boolean): void {
  const c = r.checkpointing;
  const mark = markOfRef(ref);
  if (isVouched && mark.op > (c.stable?.op ?? 0)) setStable(c, mark);
  setRefs(r, [ref]);
}

/** Checkpoints that the superblock names, or will once the write that is under way has ended. */
const namedBySuperblock = <S>(r: Replica<S>): readonly CheckpointRef[] => [
  ...r.durable.checkpoints,
  ...(r.superblock.flushing?.state.checkpoints ?? []),
];

/** Of what is gone. One that was replaced is not: until the superblock says so, it would be reported and offered again. */
export function forgetDamaged<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  const named = [...c.refs, ...namedBySuperblock(r)];
  const damaged = [...c.damaged].filter((checksum) => named.some((ref) => ref.checksum === checksum));
  if (damaged.length < c.damaged.size) c.damaged = new Set(damaged);
}

/** Lets go of what the superblock no longer names, and of the log below. */
export function trimLog<S>(r: Replica<S>, files: boolean): void {
  const c = r.checkpointing;
  // A second checkpoint first: with one alone, damage to it would need a peer.
  const kept = r.durable.checkpoints.length < checkpointsKept ? 0 : lowestKept(r.durable.checkpoints, r.durable.stable);
  // Extra ones must not leave others, who are a little behind, without a log to catch up from.
  const low = Math.min(kept, c.schedule.op);
  if (low <= c.trimmed && !files) return;
  trimTo(r, Math.max(low, c.trimmed));
}

export function trimTo<S>(r: Replica<S>, op: number): void {
  r.checkpointing.trimmed = op;
  for (const ops of [r.repair.damaged, r.repair.fetches])
    for (const wanted of ops.keys()) if (wanted <= op) ops.delete(wanted);
  r.mark('log-trimmed');
  r.out.push({ type: 'trim-log', op: toOp(op + 1), keep: wantedRefs(r) });
}

/** Whatever the superblock names, is about to name, a peer is sending, or is being sent to one. Kept by its op. */
function wantedRefs<S>(r: Replica<S>): readonly CheckpointRef[] {
  const { refs, written, writing, served } = r.checkpointing;
  const target = r.stateSync.syncing?.target ?? null;
  const wanted = new Map<string, CheckpointRef>();
  const recent = served.filter(isRecentlyServed(r)).map(({ ref }) => ref);
  for (const ref of [...namedBySuperblock(r), ...refs, ...recent, written, target]) {
    if (ref !== null) wanted.set(ref.checksum, ref);
  }
  // It may have its name already, and this replica has not been told.
  if (writing !== null) wanted.set('', { header: writing.header, contentBytes: 0, checksum: writing.header.id });
  return [...wanted.values()];
}
