import { pipelineMax } from '@kimberlite/base';
import { isMember, isVoter } from '../core/role.ts';
import { isReachable } from '../failure-detection/reachability.ts';
import type { SystemOp } from '../protocol/system-op.ts';
import { wantRound } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { whyNotServing } from '../requests/serving.ts';
import { isChanging, lowestIncarnation } from './state.ts';
import { answerReplacement } from './system-ops.ts';

/**
 * Starts replacing a replica that lost its disk (Table H.2). The primary prepares a fence that excludes the old
 * incarnation, `pipelineMax` empty ops, and a checkpoint for the new incarnation to fetch.
 */
export function onReplaceMember<S>(r: Replica<S>, replica: number, ticket: number): void {
  const { members } = r;
  const refuse = (reason: string): void => answerReplacement(r, ticket, { ok: false, reason });
  const reason = whyNotServing(r);
  if (reason !== null) return refuse(`this replica is not serving (${reason}); ask the primary`);
  if (!isMember(r, replica)) {
    return refuse(`replica ${replica} is not a member of the cluster; add it with \`kimberlite member add\``);
  }
  if (isVoter(r, replica) && r.group.voters.length < 3)
    return refuse(`the voters have no majority without replica ${replica}; restart it or restore a backup`);
  if (replica === r.self) return refuse(`replica ${replica} is the primary, so it is not lost; check the replica id`);
  if (isReachable(r, replica))
    return refuse(
      `replica ${replica} is still reachable, so it is not lost; check the replica id, or stop its node first`,
    );
  if (isChanging(r)) return refuse('another membership change is in progress; try again when it is done');
  // Require a replication quorum among the other voters. The fence op excludes the lost replica as soon as it is
  // prepared, so that replica could not help to commit it even if it came back.
  const others = r.group.voters.filter((voter) => voter !== replica && isReachable(r, voter));
  if (others.length < r.quorums.replication) {
    wantRound(r);
    return refuse(
      `the replacement needs ${r.quorums.replication} other voters, but only ${others.length} can be reached; start them first`,
    );
  }
  const incarnation = lowestIncarnation(r, replica) + 1;
  members.replacing = { ticket, replica, incarnation, lastOp: null };
  const nothing = Array.from({ length: pipelineMax }, (): SystemOp => ({ type: 'nothing' }));
  members.queue = [...members.queue, { type: 'fence', replica, incarnation }, ...nothing, { type: 'checkpoint' }];
  startPrepares(r);
}
