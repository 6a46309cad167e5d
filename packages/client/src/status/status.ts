import type { ClusterId } from '@kimberlite/base';
import { clusterHealth, type StatusRow } from '@kimberlite/wire/client';
import { type Access, type AccessOptions, openAccess } from '../access/access.ts';
import { acquire } from '../access/token-source.ts';
import { unauthenticatedPrefix } from './status-request.ts';
import { isUnauthenticated, type Survey, survey } from './status-survey.ts';

/** Why a node gave no status. */
interface Trouble {
  /** A human-readable description. */
  readonly trouble: string;
  /** Present if the node refused the token, or the token function failed. */
  readonly code?: 'Unauthenticated';
}

/**
 * The status of one replica, as in `kimberlite status`. An unreachable replica has only the fields that its peers
 * report.
 */
export type ReplicaStatus =
  | (Omit<StatusRow, 'members' | 'memberZones' | 'memberPeers'> & {
      readonly reachable: true;
      /** The endpoint through which it answered: its own, another node's or a balancer's. */
      readonly via?: string;
      /** Its peer address. Present if another member is connected to it there, without a proxy. */
      readonly peerAddress?: string;
    })
  | (Trouble & {
      readonly replica: number;
      readonly reachable: false;
      readonly endpoint: string | null;
      readonly adminUrl: string | null;
      /** Present if a peer remembers it. */
      readonly zone?: string;
      readonly role: null;
      readonly status: null;
    });

/** The status of a cluster. `cluster`, `view` and `primary` are null if no node answered. */
export interface ClusterStatus {
  /** The id of the cluster. */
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
  readonly unanswered: readonly (Trouble & { readonly endpoint: string })[];
}

/**
 * Discovers the replicas through these endpoints and returns their status. Nodes that are unreachable or refuse the
 * token are listed in the result.
 * @throws `TypeError` for an invalid `token` or `tls` option.
 * @param options `timeoutMs` is the time allowed for each endpoint, 1000 ms by default. It excludes waiting for DNS.
 */
export async function clusterStatus(
  endpoints: readonly string[],
  options: AccessOptions & { readonly timeoutMs?: number } = {},
): Promise<ClusterStatus> {
  const access = await openAccess('clusterStatus', endpoints, options);
  try {
    return await statusWith(access, endpoints, options.timeoutMs);
  } finally {
    access.tokens.close();
  }
}

/** Repeats the survey once if a node refuses a token that can be refreshed. */
export async function statusWith(
  access: Access,
  endpoints: readonly string[],
  timeoutMs = 1_000,
): Promise<ClusterStatus> {
  const { tokens } = access;
  const first = await acquire(tokens);
  if (!first.ok) {
    const unanswered = endpoints.map((endpoint) => ({ endpoint, trouble: unauthenticatedPrefix + first.error }));
    return summarise({ rows: [], troubles: new Map(), unanswered });
  }
  const status = summarise(await survey(access, first.value, endpoints, timeoutMs));
  const refusal = [...status.unanswered, ...status.replicas.filter((row) => !row.reachable)].find(({ code }) => code);
  if (refusal === undefined || !tokens.canRefresh) return status;
  if (status.cluster !== null) tokens.accepted(first.value);
  tokens.refused(first.value, refusal.trouble);
  const second = await acquire(tokens);
  if (!second.ok || second.value === first.value) return status;
  return summarise(await survey(access, second.value, endpoints, timeoutMs));
}

const troubleOf = (trouble: string): Trouble =>
  isUnauthenticated(trouble)
    ? { trouble: trouble.slice(unauthenticatedPrefix.length), code: 'Unauthenticated' }
    : { trouble };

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
      const { members: _members, memberZones: _memberZones, memberPeers: _memberPeers, ...rest } = row;
      const seen = rows.flatMap((other) => other.memberPeers ?? []).find((m) => m.replica === replica);
      replicas.push({ ...rest, reachable: true, ...(seen !== undefined && { peerAddress: seen.address }) });
      continue;
    }
    const member = rows.flatMap((other) => other.members).find((m) => m.replica === replica && m.endpoint !== null);
    const endpoint = member?.endpoint ?? null;
    const adminUrl = member?.adminUrl ?? null;
    const zone = rows.flatMap((other) => other.memberZones ?? []).find((m) => m.replica === replica)?.zone;
    replicas.push({
      replica,
      reachable: false,
      endpoint,
      adminUrl,
      ...(zone !== undefined && { zone }),
      role: null,
      status: null,
      ...troubleOf(troubles.get(replica) ?? 'its endpoint is unknown'),
    });
  }
  const listed = new Set(replicas.map((row) => row.endpoint));
  return {
    cluster: newest?.cluster ?? null,
    view: newest?.view ?? null,
    primary: newest?.primary ?? null,
    canLose: clusterHealth(replicas.filter((row) => row.reachable)).canLose,
    replicas,
    unanswered: unanswered
      .filter(({ endpoint }) => !listed.has(endpoint))
      .map(({ endpoint, trouble }) => ({ endpoint, ...troubleOf(trouble) })),
  };
}
