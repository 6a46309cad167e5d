import type { ClusterId } from '@kimberlite/base';
import { clusterHealth, type StatusRow } from '@kimberlite/wire/client';
import { platform } from '../transport/socket.ts';
import { type Survey, survey } from './status-survey.ts';

/**
 * The status of one replica, as in `kimberlite status`. An unreachable replica has only the fields that its peers
 * report.
 */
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

/** The status of a cluster. `cluster`, `view` and `primary` are null if no node answered. */
export interface ClusterStatus {
  readonly cluster: ClusterId | null;
  /** The highest view that a replica reported. */
  readonly view: number | null;
  /** The id of that view's primary. */
  readonly primary: number | null;
  /** How many more replicas can fail without stopping writes. */
  readonly canLose: number;
  /** Every voter and standby, ordered by id. */
  readonly replicas: readonly ReplicaStatus[];
  /** Endpoints that did not answer and belong to no known replica. */
  readonly unanswered: readonly { readonly endpoint: string; readonly trouble: string }[];
}

/**
 * Discovers the replicas through these endpoints and returns their status. Never rejects: unreachable nodes are listed
 * in the result.
 * @param options `timeoutMs` is the time allowed for each endpoint, 1000 ms by default. It excludes waiting for DNS.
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
