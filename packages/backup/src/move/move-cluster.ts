import { features, isInForce } from '@kimberlite/base';
import type { MoveSide, MoveStatus } from '@kimberlite/kernel';
import {
  type AnsweredRow,
  connectTimeoutMs,
  connectTo,
  type Endpoints,
  fail,
  isAccessCode,
  pollUntil,
  reportOf,
  type StatusDocument,
  statusOf,
} from '@kimberlite/tooling';

export type Client = Awaited<ReturnType<typeof connectTo>>;

/** One of the two clusters of a move. */
export interface MoveCluster {
  readonly side: MoveSide;
  readonly id: string;
  readonly endpoints: Endpoints;
  /** The protocol version in force. */
  readonly version: number;
  readonly nodes: readonly AnsweredRow[];
  /** The origins of all members' admin ports. */
  readonly dashboards: readonly string[];
  readonly client: Client;
}

const pollMs = 250;
const flags = {
  source: { reach: '--endpoints and --ca', token: '--token-file' },
  target: { reach: '--to and --to-ca', token: '--to-token-file' },
} as const;

/**
 * Whether the cluster's only problem is that its disks or memory are nearly full. It then still commits every step of a
 * move but `receive` and `store`.
 */
const onlyGrowthIsStopped = ({ problem }: StatusDocument): boolean => problem?.endsWith('so data cannot grow') === true;

/** Returns the cluster's status once it can commit, waiting for a failover to end if necessary. */
async function writableStatus(endpoints: Endpoints): Promise<StatusDocument> {
  const isWritable = (status: StatusDocument): boolean => status.canCommit || onlyGrowthIsStopped(status);
  const timing = { timeoutMs: connectTimeoutMs, everyMs: pollMs };
  const status = await pollUntil(() => statusOf(endpoints), isWritable, timing);
  if (!isWritable(status)) throw fail('ConnectFailed', `${status.problem}.`, 'See `kimberlite status`.');
  return status;
}

/** Connects to the source or target cluster of a move. The caller must close the returned `client`. */
export async function openCluster(side: MoveSide, endpoints: Endpoints): Promise<MoveCluster> {
  try {
    const { cluster: id, replicas } = await writableStatus(endpoints);
    const nodes = replicas.filter((row) => row.reachable);
    const version = Math.max(...nodes.map(({ versionInForce }) => versionInForce));
    if (!isInForce('tenant-moves', version)) {
      const problem = `The ${side} runs protocol version ${version}, but a move needs ${features['tenant-moves']}.`;
      throw fail('UpgradeNeeded', problem, 'Finish upgrading all of its nodes.');
    }
    const dashboards = replicas.flatMap(({ adminUrl }) => (adminUrl === null ? [] : new URL(adminUrl).origin));
    return { side, id, endpoints, version, nodes, dashboards, client: await connectTo(endpoints) };
  } catch (error) {
    const { code, message } = reportOf(error);
    if (isAccessCode(code))
      throw fail(code, `The ${side} refused the token: ${message}`, `Pass its admin token as ${flags[side].token}.`);
    if (code !== 'ConnectFailed') throw error;
    const problem = message.split('\n').slice(0, -1).join('\n');
    throw fail(code, `The ${side} is unavailable: ${problem}`, `Check its nodes, ${flags[side].reach}.`);
  }
}

export async function moveRecord(
  client: Client,
  tenantId: number,
  options?: { readonly signal: AbortSignal; readonly timeoutMs: number },
): Promise<MoveStatus | null> {
  const { rows } = await client.query({ tenantId: 0, table: '$moves', where: { tenantId } }, options);
  return (rows[0] as MoveStatus | undefined) ?? null;
}

/** Returns the sizes of a tenant's data and history, or null if the cluster does not serve the tenant. */
export async function tenantSize(
  { client }: MoveCluster,
  tenantId: number,
): Promise<{ readonly usedBytes: number; readonly historyBytes: number } | null> {
  const select = ['usedBytes', 'historyBytes'];
  const [row] = (await client.query({ tenantId: 0, table: '$tenants', where: { tenantId }, select })).rows;
  return row === undefined ? null : { usedBytes: Number(row['usedBytes']), historyBytes: Number(row['historyBytes']) };
}
