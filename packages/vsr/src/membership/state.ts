import { replicasMax } from '@kimberlite/base';
import type { Membership } from '../protocol/group.ts';
import type { SystemOp } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';

export interface Fence {
  readonly replica: number;
  readonly incarnation: number;
}

/** A replacement that somebody asked this primary for. */
export interface Replacing extends Fence {
  /** Names the question in the answer. */
  readonly ticket: number;
  /** The last of its ops, once it is prepared. */
  lastOp: number | null;
}

/** A change of the group that somebody asked this primary for. */
export interface Changing {
  readonly ticket: number;
  /** Its op, once it is prepared. */
  op: number | null;
}

/** What another replica said of itself, with a vote or without. */
export interface Heard {
  readonly atUs: number;
  /** 0 while it acknowledges nothing. */
  readonly applied: number;
}

export interface Members {
  /** Of this replica. Never changes. */
  readonly incarnation: number;
  /**
   * Lowest incarnation of each replica that may speak, as the applied log says. Part of every checkpoint, so it does not
   * depend on how many replicas there are just now.
   */
  living: readonly number[];
  /** The highest that `living` ever was: a replica that goes back to an earlier state does not hear the dead again. */
  livingKnown: readonly number[];
  /** Fences in the log above the applied op, by op: they hold for as long as they are in it. */
  readonly fences: Map<number, Fence>;
  /** The group, as the applied log says; part of every checkpoint. Null: as founded. */
  applied: Membership | null;
  /** Ops of the log above the applied op that end their epoch: nothing is prepared behind one. */
  readonly boundaries: Set<number>;
  /** The group this replica has learnt of: it is entered when the step ends. */
  next: Membership | null;
  /** The last epoch for which everything up to its beginning was seen to be durable here: only then do acks of it count. */
  wholeEpoch: number;
  /** Left the group with the latest change: they have what its new members may lack. */
  former: readonly number[];
  /** The others, by id. Primary. */
  readonly heard: Map<number, Heard>;
  replacing: Replacing | null;
  changing: Changing | null;
  /** System ops to be prepared, each by itself, before any request. */
  queue: readonly SystemOp[];
}

/** As a log begins. */
const initialIncarnations: readonly number[] = Array.from({ length: replicasMax }, () => 0);

export const createMembers = (incarnation: number, epoch: number): Members => ({
  incarnation,
  living: initialIncarnations,
  livingKnown: initialIncarnations,
  fences: new Map(),
  applied: null,
  boundaries: new Set(),
  next: null,
  // After a boot it has to be seen again, but for the first epoch, which began with nothing.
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

/** What the log says of them at the applied op. */
export function setIncarnations<S>({ members }: Replica<S>, living: readonly number[] = initialIncarnations): void {
  members.living = living;
  members.livingKnown = members.livingKnown.map((known, replica) => Math.max(known, living[replica] ?? 0));
}

/** The lowest incarnation of a replica that may speak, as far as this one knows. */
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

/** A change of who belongs to the cluster is asked for, in the log, or applied and not yet entered. */
export const isChanging = <S>({ members }: Replica<S>): boolean =>
  members.replacing !== null || members.changing !== null || members.boundaries.size > 0 || members.next !== null;

/** Behind the last op of an epoch nothing is prepared. */
export const epochEnds = <S>({ members }: Replica<S>): boolean => members.boundaries.size > 0 || members.next !== null;
