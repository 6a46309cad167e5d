import { formatView } from '@kimberlite/base';
import { describeAgreement, stateAgreement, type StatusRow } from '@kimberlite/wire';

/**
 * The CSS class that colours a status text. The text itself must also state the status, so that colour is never the
 * only signal.
 */
export type Tone = 'good' | 'wait' | 'bad';

export interface Verdict {
  readonly tone: Tone;
  /** Whether the cluster can commit writes. Null if the nodes that answer this browser cannot tell. */
  readonly canCommit: boolean | null;
  /** How many more voters may fail while writes go on. Null unless writes are known to commit. */
  readonly canLose: number | null;
  readonly text: string;
}

/**
 * A replica's condition for display. Its status is not enough, because an isolated or lagging replica is still `normal`
 * in the protocol.
 */
export function conditionOf({ status, health }: StatusRow): readonly [tone: Tone, text: string] {
  if (status !== 'normal') return [status === 'quarantined' ? 'bad' : 'wait', status];
  if (health?.hasQuorum === false) return ['bad', 'no quorum'];
  return health?.isCaughtUp === false ? ['wait', 'catching up'] : ['good', status];
}

const unknown = (tone: Tone, text: string): Verdict => ({ tone, canCommit: null, canLose: null, text });
const stopped = (text: string): Verdict => ({ tone: 'bad', canCommit: false, canLose: null, text });

const minority = 'less than a majority: writes wait, unless this browser cannot reach some running nodes';
const majorityOf = (voters: number): number => Math.floor(voters / 2) + 1;
const latest = (rows: readonly StatusRow[]): StatusRow | undefined => rows.toSorted((a, b) => b.view - a.view)[0];

/**
 * The verdict when no primary has answered. An admin port is often closed to the browser while its node works, so a
 * silent primary proves little.
 */
function withoutPrimary(rows: readonly StatusRow[], normal: readonly StatusRow[], voters: number): Verdict {
  const backup = latest(normal);
  if (backup === undefined || rows.some(({ replica }) => replica === backup.primary)) {
    return stopped('No primary: writes cannot commit.');
  }
  const silent = `Replica ${backup.primary} should be primary in ${formatView(backup.view)}, but does not answer this browser`;
  return normal.length < majorityOf(voters)
    ? unknown('wait', `${silent}; ${normal.length} of ${voters} are normal, ${minority}.`)
    : unknown('wait', `${silent}: it is down, or its admin port cannot be reached from here.`);
}

function withPrimary({ replica, view, health }: StatusRow, normal: number, voters: number): Verdict {
  // A primary of protocol version 1 does not report whether writes can commit.
  const writes = health?.writes;
  if (writes?.problem) return stopped(`Writes cannot commit: ${writes.problem}.`);
  const spare = normal - majorityOf(voters);
  const canLose = writes ? Math.min(writes.canLose, Math.max(0, spare)) : spare;
  const facts = `Replica ${replica} is primary in ${formatView(view)}; ${normal} of ${voters} are normal`;
  if (canLose < 0) return unknown('wait', `${facts}, ${minority}.`);
  const margin =
    ['writes will stop if another node fails', 'one more node can fail'][canLose] ?? `${canLose} more nodes can fail`;
  return {
    tone: canLose === 0 && voters > 1 ? 'wait' : 'good',
    canCommit: true,
    canLose,
    text: `${facts}, ${margin}.`,
  };
}

/** Judges the cluster from each voter's row, which is null if the voter did not answer. */
export function verdictOf(voters: readonly (StatusRow | null)[]): Verdict {
  const rows = voters.filter((row) => row !== null);
  // Leave quarantined replicas out of the comparison. They are already known to have diverged, and the cluster goes on
  // without them.
  const states = stateAgreement(rows.filter(({ status }) => status !== 'quarantined'));
  if (states.verdict === 'differ') {
    const advice = 'If no replica is quarantined within seconds, stop writing and check the logs.';
    return unknown('bad', `${describeAgreement(states)} ${advice}`);
  }
  if (rows.length === 0) return unknown('bad', 'No node answers this browser.');
  const normal = rows.filter((row) => conditionOf(row)[0] === 'good' && row.diskRoom !== 'none');
  const primary = latest(rows.filter((row) => row.status === 'normal' && row.role === 'primary'));
  return primary === undefined || normal.some((row) => row.view > primary.view)
    ? withoutPrimary(rows, normal, voters.length)
    : withPrimary(primary, normal.length, voters.length);
}
