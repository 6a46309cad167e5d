import { assert, replicaId, replicasMax } from '@kimberlite/base';
import { considerStable } from '../checkpoint/stability.ts';
import { forgetReported } from '../checkpoint/state.ts';
import { sendPings } from '../clock/handlers.ts';
import { isMember, isVoter } from '../core/role.ts';
import { forgetReports } from '../divergence/reports.ts';
import { type Group, membersOf, quorumsOfGroup } from '../protocol/group.ts';
import type { NewEpochMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { beginEpoch } from '../view-change/install-log.ts';
import { newEpoch } from './epoch-messages.ts';
import { throwIfReplaced } from './system-ops.ts';

/**
 * Enters an epoch learned from an applied op or a peer. It runs after the event's handler, when no other change is in
 * progress.
 */
export function enterNextEpoch<S>(r: Replica<S>): void {
  const { next } = r.members;
  r.members.next = null;
  if (next === null || next.group.epoch <= r.group.epoch) return;
  const { group, boundary } = next;
  assert(boundary !== null, 'every epoch after the first has a boundary op');
  assert(boundary.op >= r.commit, () => `op ${r.commit} is committed after the end of its epoch`);
  throwIfReplaced(r, r.self, group.incarnations[r.self] ?? 0);
  r.mark(isMember(r) ? 'epoch-entered' : 'left-the-group');
  const before = membersOf(r.group);
  forgetOthers(r, group);
  const told = [...new Set([...before, ...membersOf(group)])].filter((replica) => replica !== r.self);
  r.group = group;
  r.boundary = boundary;
  r.quorums = quorumsOfGroup(group);
  r.members.former = before.filter((replica) => !membersOf(group).includes(replica));
  // A non-voter's checkpoints count in no quorum.
  if (!isVoter(r)) forgetReported(r, r.self);
  beginEpoch(r, boundary);
  // A checkpoint may have a quorum now that the group is smaller.
  considerStable(r);
  // Start the pings, because a replica that had no peers has no ping timer running.
  sendPings(r);
  r.out.push({ type: 'group-changed', membership: next });
  r.out.push({ type: 'broadcast', to: told.map(replicaId), message: newEpoch(r, next) });
}

/** Drops the data about replicas that joined, left or were replaced, because it describes other machines. */
function forgetOthers<S>(r: Replica<S>, group: Group): void {
  for (let replica = 0; replica < replicasMax; replica++) {
    const isOther = (group.incarnations[replica] ?? 0) > (r.group.incarnations[replica] ?? 0);
    const isSteady = isMember(r, replica) === membersOf(group).includes(replica);
    if (replica === r.self || (isSteady && !isOther)) continue;
    forgetReports(r, replica);
    forgetReported(r, replica);
    r.clock.samples.delete(replica);
    r.repair.misses[replica] = 0;
  }
}

export function onNewEpoch<S>(r: Replica<S>, { membership }: NewEpochMessage): void {
  const { group, boundary } = membership;
  const known = r.members.next?.group.epoch ?? r.group.epoch;
  if (group.epoch <= known || boundary === null) return;
  r.mark('epoch-told-by-another');
  r.members.next = membership;
}
