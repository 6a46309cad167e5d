import { quorumsOf, unreachable } from '@kimberlite/base';
import { toleratedLosses } from '@kimberlite/host';
import type { AnsweredRow, StatusDocument } from '@kimberlite/tooling';
import { impairmentOf, primaryRow } from '@kimberlite/wire';

/**
 * A voter that is too unhealthy to count towards a quorum now. `problem` is worded to follow "Replica N" in a sentence.
 */
export interface ImpairedVoter {
  readonly replica: number;
  readonly problem: string;
}

export interface Tolerance {
  /** How many more voters may fail now without stopping writes. */
  readonly canLoseNow: number;
  /** Why writes cannot commit; null if they can. */
  readonly problem: string | null;
  readonly impaired: readonly ImpairedVoter[];
}

function problemOf(row: AnsweredRow, primary: AnsweredRow): string | null {
  const impairment = impairmentOf(row, primary);
  switch (impairment) {
    case null:
      return null;
    case 'status':
      return row.status === 'view-change' ? 'is in a view change' : `is ${row.status}`;
    case 'view':
      return "is not in the primary's view";
    case 'contact':
      return 'has no contact with the primary';
    case 'disk':
      return 'has a full disk';
    case 'lag':
      return 'has not caught up';
    case 'clock':
      return 'has a clock that agrees with no majority';
    default:
      return unreachable(impairment);
  }
}

const answeredOf = ({ replicas }: StatusDocument): readonly AnsweredRow[] => replicas.filter((row) => row.reachable);

function impairedAmong(status: StatusDocument, voters: readonly number[]): readonly ImpairedVoter[] {
  const answered = answeredOf(status);
  const primary = primaryRow(answered);
  return voters
    .toSorted((a, b) => a - b)
    .flatMap((replica) => {
      const row = answered.find((each) => each.replica === replica);
      const problem = row === undefined ? 'does not answer' : primary === undefined ? null : problemOf(row, primary);
      return problem === null ? [] : [{ replica, problem }];
    });
}

/** What the cluster tolerates with its current `voters`. */
export const currentTolerance = (status: StatusDocument, voters: readonly number[]): Tolerance => ({
  canLoseNow: status.canLose,
  problem: status.problem,
  impaired: impairedAmong(status, voters),
});

/** What the cluster would tolerate if these members, in their current condition, were the voters. */
export function expectedTolerance(status: StatusDocument, voters: readonly number[]): Tolerance {
  const impaired = impairedAmong(status, voters);
  const working = voters.filter((voter) => !impaired.some(({ replica }) => replica === voter));
  const contacts = new Map<number, readonly number[] | undefined>(
    answeredOf(status).map(({ replica, health }) => [replica, health?.contacts]),
  );
  const reaches = (a: number, b: number): boolean => contacts.get(a)?.includes(b) ?? true;
  const losses = toleratedLosses(
    working,
    quorumsOf(voters.length).viewChange,
    (a, b) => reaches(a, b) && reaches(b, a),
  );
  return { canLoseNow: status.canCommit ? losses : 0, problem: status.problem, impaired };
}

const failures = (count: number): string => `${count === 0 ? 'no' : count} voter failure${count > 1 ? 's' : ''}`;

/** States what a group of `voters` tolerates and, if that is less than it could, why. */
export function describeTolerance(
  { canLoseNow, problem, impaired }: Tolerance,
  voters: number,
  verb: 'tolerates' | 'would tolerate' = 'tolerates',
): readonly string[] {
  const reasons = impaired.map((each) => `Replica ${each.replica} ${each.problem}.`);
  if (problem !== null) return [`Writes cannot commit: ${problem}.`, ...reasons];
  const atBest = voters - quorumsOf(voters).viewChange;
  if (canLoseNow >= atBest) return [`The cluster ${verb} ${failures(canLoseNow)}.`, ...reasons];
  return [
    `The cluster ${verb} ${failures(canLoseNow)} now, and ${atBest} once all voters are healthy.`,
    ...(reasons.length > 0 ? reasons : ['Not all voters are in contact with each other; see `kimberlite status`.']),
  ];
}
