import { quorumsOf } from '@kimberlite/base';
import type { StatusRow } from './client-message.ts';
import { lagOpsMax } from '../limits.ts';

type Row = Omit<StatusRow, 'members'>;

export interface ClusterHealth {
  /** Whether a primary is in contact with enough voters to commit. */
  readonly hasQuorum: boolean;
  /** Why writes cannot commit; null if they can. */
  readonly problem: string | null;
  /** How many more voters may fail while writes go on; 0 if writes have stopped. */
  readonly canLose: number;
}

/**
 * The row of the serving primary, or undefined if some replica is in normal status in a later view. A replica that is
 * still in a view change does not count, because that view may never start.
 */
export function primaryRow<R extends Row>(rows: readonly R[]): R | undefined {
  const view = Math.max(...rows.filter((row) => row.role !== null).map((row) => row.view));
  return rows.find((row) => row.role === 'primary' && row.status === 'normal' && row.view === view);
}

/** The first reason why a replica could not stand in for a failed voter now, or null if it could. */
export function impairmentOf(row: Row, primary: Row): 'status' | 'view' | 'contact' | 'disk' | 'lag' | 'clock' | null {
  const reaches = (from: Row, to: Row): boolean => from === to || (from.health?.contacts.includes(to.replica) ?? true);
  if (row.status !== 'normal') return 'status';
  if (row.view !== primary.view) return 'view';
  if (!reaches(row, primary) || !reaches(primary, row)) return 'contact';
  if (row.diskRoom === 'none') return 'disk';
  if (!(row.health?.isCaughtUp ?? primary.commit - row.commit <= lagOpsMax)) return 'lag';
  return row.clockOffsetUs === null ? 'clock' : null;
}

/** Combines the rows of the replicas that answered. A replica that did not answer is not counted as a spare. */
export function clusterHealth(rows: readonly Row[]): ClusterHealth {
  const primary = primaryRow(rows);
  if (primary === undefined)
    return { hasQuorum: false, problem: 'no node that answered is a serving primary', canLose: 0 };
  const { voters, health } = primary;
  const quorums = quorumsOf(voters.length);
  const impairments = rows.filter((row) => voters.includes(row.replica)).map((row) => impairmentOf(row, primary));
  const following = impairments.filter((each) => each !== 'status' && each !== 'view' && each !== 'contact');
  const storing = following.filter((each) => each !== 'disk');
  const current = storing.filter((each) => each === null);
  const spare = Math.max(0, current.length - quorums.viewChange);
  if (health?.writes) {
    const { problem, canLose } = health.writes;
    return { hasQuorum: health.hasQuorum, problem, canLose: Math.min(spare, canLose) };
  }
  const problem = inferProblem(primary, following.length, storing.length);
  return { hasQuorum: following.length >= quorums.replication, problem, canLose: problem === null ? spare : 0 };
}

/** Works out why writes cannot commit under a primary of protocol version 1, which does not report its health. */
function inferProblem(primary: Row, following: number, storing: number): string | null {
  const { length } = primary.voters;
  const needed = quorumsOf(length).replication;
  if (following < needed) return `the primary reaches ${following} of ${length} voters and needs ${needed}`;
  if (primary.diskRoom === 'none') return "the primary's disk is full";
  if (storing < needed) return `${storing} of ${length} voters have free disk space and ${needed} must`;
  // Clock samples expire, so this also reveals a lost quorum when every node supports only version 1.
  return primary.clockOffsetUs === null ? 'the primary reaches no majority whose clocks agree with its own' : null;
}
