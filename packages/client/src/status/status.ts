import type { ClusterId } from '@kimberlite/base';
import { clusterHealth, type StatusRow } from '@kimberlite/wire/client';
import { platform } from '../transport/socket.ts';
import { type Survey, survey } from './status-survey.ts';

/** One replica, as `kimberlite status` prints it. Of one that did not answer, only what others know is there. */
export type ReplicaStatus =
  | (Omit<StatusRow, 'members'> & {
      readonly reachable: true;
      /** The endpoint through which it answered: its own, another node's or a balancer's. */
      readonly via?: string;
    })
  | {
      readonly replica: number;
      readonly reachable: false;
      readonly endpoint: string | null;
      readonly adminUrl: string | null;
      readonly role: null;
      readonly status: null;
      /** Why it did not answer. */
      readonly trouble: string;
    };

export interface ClusterStatus {
  readonly cluster: ClusterId | null;
  readonly view: number | null;
  readonly primary: number | null;
  /** How many more replicas may be lost while writes go on. */
  readonly canLose: number;
  readonly replicas: readonly ReplicaStatus[];
  /** Endpoints that did not answer and belong to no known replica. */
  readonly unanswered: readonly { readonly endpoint: string; readonly trouble: string }[];
}

/**
 * The state of every replica that can be found, starting from these endpoints. Never rejects: what does not
 * answer is part of the answer. `timeoutMs` is per endpoint, default 1000, and excludes waiting for DNS.
 */
export async function clusterStatus(
  endpoints: readonly string[],
  options: { readonly timeoutMs?: number } = {},
): Promise<ClusterStatus> {
  return summarise(await survey(await platform(), endpoints, options.timeoutMs ?? 1_000));
}

function summarise({ rows, troubles, unanswered }: Survey): ClusterStatus {
  const newest = rows.reduce<StatusRow | null>(
    (best, row) => (best === null || row.view > best.view ? row : best),
    null,
  );
  const replicas: ReplicaStatus[] = [];
  const voters = newest?.voters ?? [];
  const members = [...voters, ...(newest?.standbys ?? [])].sort((a, b) => a - b);
  for (const replica of members) {
    const row = rows.find((candidate) => candidate.replica === replica);
    if (row !== undefined) {
      const { members: _members, ...rest } = row;
      replicas.push({ ...rest, reachable: true });
      continue;
    }
    const member = rows.flatMap((other) => other.members).find((m) => m.replica === replica && m.endpoint !== null);
    const endpoint = member?.endpoint ?? null;
    const adminUrl = member?.adminUrl ?? null;
    replicas.push({
      replica,
      reachable: false,
      endpoint,
      adminUrl,
      role: null,
      status: null,
      trouble: troubles.get(replica) ?? 'its endpoint is unknown',
    });
  }
  const listed = new Set(replicas.map((row) => row.endpoint));
  return {
    cluster: newest?.cluster ?? null,
    view: newest?.view ?? null,
    primary: newest?.primary ?? null,
    canLose: clusterHealth(replicas.filter((row) => row.reachable)).canLose,
    replicas,
    unanswered: unanswered.filter(({ endpoint }) => !listed.has(endpoint)),
  };
}
