import { readdirSync, readlinkSync, realpathSync } from 'node:fs';
import { clusterStatus, type ErrorCode, KimberliteError, type ReplicaStatus } from '@kimberlite/client';
import { statusTimeoutMs, waitFor } from '@kimberlite/tooling';
import { type ClusterAccess, dialledUrl } from './cluster-access.ts';
import { compareHashes, type HashesAtOp, SeenHashes } from './hashes.ts';
import { askStatus, type NodeStatus, primaryAmong } from './node-status.ts';
import type { FaultSignal, StruckCluster } from './struck-cluster.ts';
import { Waker } from './waker.ts';

export interface RunningClusterOptions {
  /** Client endpoints of one or more of the cluster's nodes. */
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  readonly nodesMin: number;
  /** Aborts all waits. */
  readonly signal?: AbortSignal;
}

interface RunningNode {
  readonly replica: number;
  readonly endpoint: string;
  readonly adminUrl: string;
  readonly dataDir: string;
  /** The node's process id, which changes with each restart. */
  pid: number;
}

/** How long to wait for a killed node to return. Its supervisor may delay restarting a node that keeps exiting. */
const restartMsMax = 120_000;
/**
 * How long to look for an op at which all nodes show a hash, before skipping the comparison. Nodes of the first
 * releases show only their current hash, so there may be none while other clients write.
 */
const othersWriteMs = 5_000;

/**
 * A cluster that is already running on this machine. Faults are signals to its processes. Whatever started them
 * (`kimberlite dev`, systemd or an operator) must restart them.
 */
export class RunningCluster implements StruckCluster {
  readonly members: readonly RunningNode[];
  readonly access: ClusterAccess;
  private readonly abort: AbortSignal | undefined;
  private readonly waker = new Waker();
  private readonly stopped = new Set<RunningNode>();
  private closed = false;

  private constructor(members: readonly RunningNode[], access: ClusterAccess, abort: AbortSignal | undefined) {
    this.members = members;
    this.access = access;
    this.abort = abort;
  }

  /** Rejects with a readable reason if a drill on this cluster would be meaningless or impossible. */
  static async find(options: RunningClusterOptions): Promise<RunningCluster> {
    const { voters, access } = await findVoters(options);
    const members = voters.map((row) => strikable(row, access));
    // Nodes on one machine cannot share a process id or a data directory. If they do, they run on other machines or in
    // containers.
    if (new Set(members.map(({ pid }) => pid)).size < members.length)
      throw new Error(notHere('they share a process id'));
    if (new Set(members.map(({ dataDir }) => dataDir)).size < members.length) {
      throw new Error(notHere('they share a data directory'));
    }
    return new RunningCluster(members, access, options.signal);
  }

  get endpoints(): readonly string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  async signal(replica: number, signal: FaultSignal): Promise<void> {
    const node = this.node(replica);
    // Refresh an outdated pid. Something other than the drill may have killed the node, and it may have restarted
    // since.
    if (!isNode(node)) node.pid = (await askStatus(node.adminUrl, this.access))?.pid ?? node.pid;
    const { pid } = node;
    if (!isNode(node)) throw new Error(`node ${replica} is no longer running as process ${pid}`);
    if (this.closed) throw new Error('the drill is over');
    if (signal === 'SIGSTOP') {
      this.waker.add(pid);
      this.stopped.add(node);
    }
    process.kill(pid, signal);
    if (signal === 'SIGSTOP') return;
    this.waker.delete(pid);
    this.stopped.delete(node);
    if (signal === 'SIGKILL') await waitFor(`node ${replica} to exit`, async () => !isNode(node) || undefined);
  }

  async restart(replicas: readonly number[]): Promise<void> {
    await Promise.all(replicas.map((replica) => this.restarted(this.node(replica))));
  }

  async statuses(): Promise<(NodeStatus | undefined)[]> {
    return Promise.all(this.members.map(({ adminUrl }) => askStatus(adminUrl, this.access)));
  }

  primary(timeoutMs = 30_000): Promise<number> {
    return awaitPrimary(this, this.waitOptions(timeoutMs));
  }

  settled(timeoutMs = 60_000): Promise<HashesAtOp> {
    return awaitSettled(this, this.waitOptions(timeoutMs));
  }

  async close(): Promise<void> {
    this.closed = true;
    for (const node of this.stopped) if (isNode(node)) process.kill(node.pid, 'SIGCONT');
    this.stopped.clear();
    this.waker.close();
  }

  private async restarted(node: RunningNode): Promise<void> {
    const again = async (): Promise<number | undefined> => {
      const row = await askStatus(node.adminUrl, this.access);
      return row === undefined || row.pid === node.pid ? undefined : row.pid;
    };
    const what = `node ${node.replica} to be restarted by its supervisor or by you`;
    node.pid = await waitFor(what, again, this.waitOptions(restartMsMax));
  }

  private waitOptions(timeoutMs: number): { timeoutMs: number; signal?: AbortSignal } {
    return this.abort === undefined ? { timeoutMs } : { timeoutMs, signal: this.abort };
  }

  private node(replica: number): RunningNode {
    const node = this.members.find((member) => member.replica === replica);
    if (node === undefined) throw new Error(`there is no node ${replica}`);
    return node;
  }
}

type Surveyed = Pick<StruckCluster, 'statuses'>;
type WaitOptions = Parameters<typeof waitFor>[2];

/** Finds the voters through client endpoints. Rejects unless there are `nodesMin` and all are in normal status. */
export async function findVoters({
  endpoints,
  access: given = {},
  nodesMin,
}: RunningClusterOptions): Promise<{ readonly voters: readonly Reachable[]; readonly access: ClusterAccess }> {
  const isTokenOverTls = given.token !== undefined && endpoints.some((endpoint) => /^wss:/i.test(endpoint));
  const access = isTokenOverTls ? { ...given, tls: given.tls ?? {} } : given;
  const { cluster, replicas, unanswered } = await clusterStatus(endpoints, { ...access, timeoutMs: statusTimeoutMs });
  for (const { code, trouble } of unanswered) if (code !== undefined) throw refused(code, trouble);
  if (cluster === null) {
    throw new Error(
      `no node answers at ${unanswered.map(({ endpoint, trouble }) => `${endpoint} (${trouble})`).join(', ')}`,
    );
  }
  // Standbys do not vote, so the drill injects no faults into them.
  const voters = replicas.filter(({ role }) => role !== 'standby').map(well);
  // A node reports its pid as 0 if the token may not read the whole cluster's status.
  if (voters.some(({ pid }) => pid === 0)) {
    throw refused('PermissionDenied', 'a drill needs an admin token for all tenants');
  }
  if (voters.length < nodesMin) {
    throw new Error(
      `the cluster has ${voters.length} voting nodes, but this scenario needs at least ${nodesMin} to keep a quorum`,
    );
  }
  return { voters, access };
}

export function awaitPrimary(cluster: Surveyed, options: WaitOptions): Promise<number> {
  const find = async (): Promise<number | undefined> => {
    const rows = await cluster.statuses();
    return rows[primaryAmong(rows) ?? -1]?.replica;
  };
  return waitFor('a primary in normal status', find, options);
}

/**
 * Waits until every node is normal and has caught up, and returns their hashes at an op that includes all earlier
 * writes.
 */
export async function awaitSettled(cluster: Surveyed, options: WaitOptions): Promise<HashesAtOp> {
  const before = await cluster.statuses();
  const committed = Math.max(...before.map((row) => row?.commit ?? 0));
  const seen = new SeenHashes(committed);
  let caughtUpAt: number | null = null;
  const look = async (): Promise<HashesAtOp | undefined> => {
    const rows = await cluster.statuses();
    const found = compareHashes(rows);
    if (found !== undefined) return found;
    if (!rows.every((row): row is NodeStatus => row?.status === 'normal' && row.commit >= committed)) return undefined;
    const common = seen.add(rows);
    if (common !== undefined || rows.every(({ recentHashes }) => recentHashes !== undefined)) return common;
    caughtUpAt ??= performance.now();
    return performance.now() - caughtUpAt < othersWriteMs ? undefined : { op: committed, hashes: [] };
  };
  return waitFor('all nodes to be normal and caught up', look, options);
}

const refused = (code: ErrorCode, message: string): KimberliteError =>
  new KimberliteError({ code, message, outcome: 'not-applied', retryable: false });

const notHere = (why: string): string =>
  `cannot send signals to all nodes (${why}); run the drill on the Linux machine that hosts them all, outside containers, as the nodes' user, or use the scenario transfer or observe`;

type Reachable = Extract<ReplicaStatus, { reachable: true }>;

function well(row: ReplicaStatus): Reachable {
  const { replica } = row;
  if (!row.reachable) {
    throw new Error(`node ${replica} does not answer (${row.trouble}); start all nodes before the drill`);
  }
  if (row.status === 'normal') return row;
  throw new Error(`node ${replica} is in status ${row.status}; wait until all nodes are normal`);
}

function strikable({ replica, endpoint, adminUrl, dataDir, pid }: Reachable, access: ClusterAccess): RunningNode {
  if (endpoint === null || adminUrl === null) {
    throw new Error(`node ${replica} must advertise both a client and an admin port`);
  }
  const node = {
    replica,
    endpoint: dialledUrl(endpoint, access),
    adminUrl: dialledUrl(adminUrl, access),
    dataDir,
    pid,
  };
  if (isNode(node)) return node;
  throw new Error(notHere(`process ${pid} has no open file in ${dataDir}`));
}

/**
 * Whether the local process is that node, rather than an unrelated process with the same pid. The node has the files
 * of its data directory open.
 */
function isNode({ pid, dataDir }: Pick<RunningNode, 'pid' | 'dataDir'>): boolean {
  const directory = `/proc/${pid}/fd`;
  try {
    const below = `${realpathSync(dataDir)}/`;
    return readdirSync(directory).some((name) => linkOf(`${directory}/${name}`).startsWith(below));
  } catch {
    return false;
  }
}

/** Returns a symbolic link's target, or '' if the link is gone, as when the process has closed that file descriptor. */
function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}
