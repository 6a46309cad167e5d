import { replicasMax } from '@kimberlite/base';
import type { Membership } from '../protocol/group.ts';
import type { SystemOp } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';

export interface Fence {
  readonly replica: number;
  readonly incarnation: number;
}

/** A replica replacement in progress on this primary. */
export interface Replacing extends Fence {
  /** Matches the result to the operator's request. */
  readonly ticket: number;
  /** The last of its ops, once it is prepared. */
  lastOp: number | null;
}

/** A membership change in progress on this primary. */
export interface Changing {
  readonly ticket: number;
  /** Its op, once it is prepared. */
  op: number | null;
}

/** The last heartbeat reply of a voter or standby. */
export interface Heard {
  readonly atUs: number;
  /** Its applied op, or 0 while it cannot send acks. */
  readonly applied: number;
}

export interface Members {
  /** This replica's incarnation. Never changes. */
  readonly incarnation: number;
  /**
   * The lowest accepted incarnation of each replica at the applied op. Checkpoints include it, so its length does not
   * depend on the size of the group.
   */
  living: readonly number[];
  /** The highest values of `living` so far. They keep old incarnations fenced while the state is rebuilt. */
  livingKnown: readonly number[];
  /** Unapplied fences by op. Each is in effect for as long as it is in the log. */
  readonly fences: Map<number, Fence>;
  /** The membership at the applied op, included in checkpoints. Null for the founding group. */
  applied: Membership | null;
  /** Unapplied ops that end their epoch. Nothing is prepared after one. */
  readonly boundaries: Set<number>;
  /** A newly learned membership, which the replica enters at the end of the step. */
  next: Membership | null;
  /**
   * The last epoch for which all ops before its start were found durable locally (`hasEpochPrefix`). The replica sends
   * acks only in that epoch.
   */
  wholeEpoch: number;
  /** Replicas that left in the latest change. They may have ops that new members lack. */
  former: readonly number[];
  /** Primary: the last heartbeat reply of each peer. */
  readonly heard: Map<number, Heard>;
  replacing: Replacing | null;
  changing: Changing | null;
  /** System ops waiting to be prepared. Each gets its own op, ahead of client requests. */
  queue: readonly SystemOp[];
}

/** The incarnations before the first op. */
const initialIncarnations: readonly number[] = Array.from({ length: replicasMax }, () => 0);

export const createMembers = (incarnation: number, epoch: number): Members => ({
  incarnation,
  living: initialIncarnations,
  livingKnown: initialIncarnations,
  fences: new Map(),
  applied: null,
  boundaries: new Set(),
  next: null,
  // After a boot, -1 makes the replica check again that all ops before its epoch are durable. No ops precede epoch 0.
  wholeEpoch: epoch === 0 ? 0 : -1,
  former: [],
  heard: new Map(),
  replacing: null,
  changing: null,
  queue: [],
});

export const cloneMembers = (members: Members): Members => ({
  ...members,
  fences: new Map(members.fences),
  boundaries: new Set(members.boundaries),
  heard: new Map(members.heard),
  changing: members.changing === null ? null : { ...members.changing },
  replacing: members.replacing === null ? null : { ...members.replacing },
});

/** Sets the lowest accepted incarnations at the applied op. */
export function setIncarnations<S>({ members }: Replica<S>, living: readonly number[] = initialIncarnations): void {
  members.living = living;
  members.livingKnown = members.livingKnown.map((known, replica) => Math.max(known, living[replica] ?? 0));
}

/** The lowest incarnation of a replica whose messages are accepted. */
export function lowestIncarnation<S>(r: Replica<S>, replica: number): number {
  let lowest = Math.max(r.members.livingKnown[replica] ?? 0, r.group.incarnations[replica] ?? 0);
  for (const fence of r.members.fences.values()) {
    if (fence.replica === replica) lowest = Math.max(lowest, fence.incarnation);
  }
  return lowest;
}

/** Whether the sender is an incarnation that was fenced off. */
export const isFenced = <S>(r: Replica<S>, from: number, incarnation: number): boolean =>
  incarnation < lowestIncarnation(r, from);

/** Whether a membership change is requested, in the log, or applied but not yet entered. */
export const isChanging = <S>({ members }: Replica<S>): boolean =>
  members.replacing !== null || members.changing !== null || members.boundaries.size > 0 || members.next !== null;

/** Whether the log contains the epoch's last op, after which nothing may be prepared. */
export const epochEnds = <S>({ members }: Replica<S>): boolean => members.boundaries.size > 0 || members.next !== null;
