import { epochOf, replicaId, type ReplicaId, viewsPerEpoch } from '@kimberlite/base';
import { primaryIn } from '../protocol/group.ts';
import type { Replica } from '../replica.ts';

// Queries about a replica's role in its group and view.

/** The primary of `view`. A view of an earlier epoch maps to the first primary of the current epoch. */
export const primaryOf = <S>(r: Replica<S>, view: number): ReplicaId =>
  replicaId(primaryIn(r.group, epochOf(view) < r.group.epoch ? r.group.epoch * viewsPerEpoch : view));

export const isVoter = <S>(r: Replica<S>, replica: number = r.self): boolean => r.group.voters.includes(replica);

export const isMember = <S>(r: Replica<S>, replica: number = r.self): boolean =>
  isVoter(r, replica) || r.group.standbys.includes(replica);

/** Whether this replica is the only voter. It may still have standbys. */
export const isSoleVoter = <S>(r: Replica<S>): boolean => isVoter(r) && r.group.voters.length === 1;

export const isPrimary = <S>(r: Replica<S>): boolean => primaryOf(r, r.view) === r.self;

export const isNormalPrimary = <S>(r: Replica<S>): boolean => r.status === 'normal' && isPrimary(r);

export const isNormalBackup = <S>(r: Replica<S>): boolean => r.status === 'normal' && !isPrimary(r);

/** Whether the log of the current view is installed. */
export const isSettled = <S>(r: Replica<S>): boolean => r.logView === r.view;

/** The other members, including standbys. */
export function otherReplicas<S>(r: Replica<S>): readonly ReplicaId[] {
  const others: ReplicaId[] = [];
  for (const voter of r.group.voters) if (voter !== r.self) others.push(replicaId(voter));
  for (const standby of r.group.standbys) if (standby !== r.self) others.push(replicaId(standby));
  return others;
}

export const hasPeers = <S>(r: Replica<S>): boolean =>
  r.group.voters.length + r.group.standbys.length > (isMember(r) ? 1 : 0);
