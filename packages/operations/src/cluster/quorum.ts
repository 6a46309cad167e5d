import { quorumsOf } from '@kimberlite/base';
import type { AnsweredRow, StatusDocument } from '@kimberlite/tooling';
import { impairmentOf, type StatusWarning } from '@kimberlite/wire';
import { newestOf } from '../operate.ts';

export const rowOf = (status: StatusDocument | null, replica: number | null): AnsweredRow | undefined =>
  status?.replicas.filter((row) => row.reachable).find((row) => row.replica === replica);

/**
 * The warnings of a node that has refused changed files. It runs on with the earlier ones, but might not start again.
 */
export const failedReloads = (status: StatusDocument | null, replica: number): readonly StatusWarning[] =>
  (rowOf(status, replica)?.warnings ?? []).filter(({ code }) => code.endsWith('-reload-failed'));

export const votersOf = (status: StatusDocument): readonly number[] =>
  status.replicas.some(({ reachable }) => reachable) ? newestOf(status.replicas).voters : [];

const impairments = {
  status: 'is not in normal operation',
  view: "is not in the primary's view",
  contact: 'has no contact with the primary',
  disk: 'has a full disk',
  lag: 'has not caught up',
  clock: 'has a clock that agrees with no majority',
};

/**
 * Why a replica could not stand in for a failed voter, worded to follow the replica's name in a sentence. Null if it
 * could.
 */
export function troubleOf(status: StatusDocument | null, replica: number): string | null {
  const [row, primary] = [rowOf(status, replica), rowOf(status, status?.primary ?? null)];
  if (row === undefined) return 'does not answer';
  if (primary === undefined) return 'has no primary';
  const impairment = impairmentOf(row, primary);
  return impairment && impairments[impairment];
}

export const isQuorum = (count: number, voters: number): boolean => voters > 0 && count >= quorumsOf(voters).viewChange;

/** Whether writes go on without this replica. */
export function mayStop(status: StatusDocument | null, replica: number): boolean {
  if (status === null || !status.canCommit) return false;
  const voters = votersOf(status);
  const working = voters.filter((voter) => troubleOf(status, voter) === null);
  if (working.includes(replica) && status.canLose === 0) return false;
  return isQuorum(working.filter((voter) => voter !== replica).length, voters.length);
}
