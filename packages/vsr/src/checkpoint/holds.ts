import type { CheckpointRef } from '@kimberlite/base';
import type { Replica } from '../replica.ts';
import type { Hold } from './state.ts';

// A peer in state sync needs one checkpoint and the log after it until it has caught up. Without a hold, writes would
// trim both during any long sync, and the peer would start again.
//
// So a replica keeps both until the peer has caught up or stalled, or until its own disk is short of space. For
// example, while a peer fetches the checkpoint at op 1,000, that checkpoint and the log after it stay, even if there
// are newer ones at ops 2,000 and 3,000.

export function setHold<S>(r: Replica<S>, hold: Hold): void {
  const c = r.checkpointing;
  if (!c.isDiskShort) c.holds = [hold, ...c.holds.filter(({ peer }) => peer !== hold.peer)];
}

export const holdFor = <S>(r: Replica<S>, peer: number): Hold | undefined =>
  r.checkpointing.holds.find((hold) => hold.peer === peer);

/**
 * Keeps the log and the checkpoints offered to a syncing peer from being deleted. If checkpoints are already held for
 * that peer, they stay held instead of `offered`, because it may be fetching one.
 */
export function holdOffered<S>(r: Replica<S>, peer: number, offered: readonly CheckpointRef[]): void {
  const known = holdFor(r, peer);
  const refs = known === undefined || known.refs.length === 0 ? offered : known.refs;
  setHold(r, { peer, refs, op: known?.op ?? r.checkpointing.trimmed, reportedOp: known?.reportedOp ?? 0, atUs: r.now });
}

/**
 * Finds the checkpoint that a syncing peer has chosen to fetch, and from now on keeps only that one for the peer.
 * Returns null if the checkpoint is neither held for some peer nor named in the superblock.
 */
export function holdChosen<S>(r: Replica<S>, peer: number, checksum: string): CheckpointRef | null {
  const ref = [...r.durable.checkpoints, ...heldRefs(r)].find((each) => each.checksum === checksum);
  if (ref === undefined) return null;
  setHold(r, { peer, refs: [ref], op: ref.header.op, reportedOp: holdFor(r, peer)?.reportedOp ?? 0, atUs: r.now });
  return ref;
}

export function renewHold<S>(r: Replica<S>, peer: number): void {
  const hold = holdFor(r, peer);
  if (hold !== undefined) setHold(r, { ...hold, atUs: r.now });
}

export const heldRefs = <S>(r: Replica<S>): readonly CheckpointRef[] =>
  r.checkpointing.holds.flatMap(({ refs }) => refs);

/** The highest op up to `op` that the log may be trimmed to. */
export const limitedByHolds = <S>({ checkpointing: { holds, trimmed } }: Replica<S>, op: number): number =>
  Math.max(trimmed, Math.min(op, ...holds.map((hold) => hold.op)));
