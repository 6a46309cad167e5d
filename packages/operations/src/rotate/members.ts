import type { ReplicaStatus } from '@kimberlite/client';
import type { LoadedCredentials } from '@kimberlite/node';
import { type DirectoryLogin, isRefused } from '../directory/directory-login.ts';

/** What one member has loaded. */
export interface Member extends LoadedCredentials {
  readonly host: string;
}

export interface Survey {
  readonly members: readonly Member[];
  /** A sentence for each member that did not report. */
  readonly problems: readonly string[];
  /** Whether the nodes accept none of the tokens at hand. */
  readonly isLockedOut: boolean;
}

export const nameOf = ({ replica, host }: Pick<Member, 'replica' | 'host'>): string => `Replica ${replica} (${host})`;

const fixForDown = 'Start it, or recover or remove it.';
/** Advice for each HTTP status with which a node may refuse. */
const fixForRefusal: Readonly<Record<number, string>> = {
  401: 'Check its authKeys and its clock.',
  403: 'Use an admin token for all tenants.',
  503: 'Wait until it has caught up.',
};

async function askMember(
  login: DirectoryLogin,
  cluster: string,
  row: ReplicaStatus,
  members: number,
): Promise<Member | string> {
  const { replica, adminUrl } = row;
  if (adminUrl === null) return `Replica ${replica} is unreachable, and no node knows its address. ${fixForDown}`;
  const host = new URL(adminUrl).hostname;
  const name = nameOf({ replica, host });
  const asked = await login.ask(adminUrl, 'credentials', row.reachable ? { row, members } : undefined);
  if ('value' in asked) {
    const loaded = asked.value as LoadedCredentials | null;
    if (loaded?.cluster === cluster && loaded.replica === replica) return { ...loaded, host };
    return `${name} advertises ${adminUrl}, where another node answers. Correct its advertisedAdmin.`;
  }
  if (asked.status === 404) {
    return `${name} runs a release before 0.3.0, which cannot report its certificates and keys. Upgrade it first.`;
  }
  if (asked.status !== undefined) {
    const fix = fixForRefusal[asked.status] ?? 'Check `kimberlite status`.';
    return `${name} refused the request: ${asked.problem}. ${fix}`;
  }
  const fix = row.reachable ? 'Let this machine reach its admin port.' : fixForDown;
  return `${name} is unreachable at ${adminUrl} (${asked.problem}). ${fix}`;
}

/** Asks every voter and standby. */
export async function surveyMembers(login: DirectoryLogin): Promise<Survey> {
  const status = await login.status();
  const { cluster, replicas, unanswered } = status;
  if (cluster === null) {
    const problems = unanswered.map(({ endpoint, trouble }) => `${endpoint} gave no status: ${trouble}.`);
    return { members: [], problems, isLockedOut: isRefused(status) };
  }
  const answers = await Promise.all(replicas.map((row) => askMember(login, cluster, row, replicas.length)));
  return {
    members: answers.filter((answer) => typeof answer !== 'string'),
    problems: answers.filter((answer) => typeof answer === 'string'),
    isLockedOut: false,
  };
}
