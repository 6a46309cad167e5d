import { clusterStatus } from '@kimberlite/client';
import { statusTimeoutMs } from '@kimberlite/tooling';
import type { ClusterAccess } from '../cluster-access.ts';
import type { HashesAtOp } from '../hashes.ts';
import type { NodeStatus } from '../node-status.ts';
import { awaitPrimary, awaitSettled, findVoters, type RunningClusterOptions } from '../running-cluster.ts';
import type { StruckCluster } from '../struck-cluster.ts';

export interface RemoteClusterOptions extends RunningClusterOptions, Pick<StruckCluster, 'custody'> {
  /** Whether `settled` ignores nodes that do not answer, because the operator may leave them down. */
  readonly mayLoseNodes?: boolean;
}

/** How long the nodes may take to catch up. The drill has not started them, so they have only a backlog to apply. */
const settleMsMax = 60_000;
/** The time for a node's answer in a quick survey. Other surveys wait as long as `kimberlite status` does. */
const quickTimeoutMs = 1000;

/** A cluster of which only client endpoints are reachable, possibly one balancer. The drill cannot signal its nodes. */
export class RemoteCluster implements StruckCluster {
  readonly members: readonly { readonly replica: number }[];
  /** The address through which each member answered. Behind a balancer they are all the same. */
  readonly endpoints: readonly string[];
  readonly access: ClusterAccess;
  readonly custody: StruckCluster['custody'];
  private readonly options: RemoteClusterOptions;
  /** Whether the link is too slow for a quick survey, in which healthy nodes would then seem unreachable. */
  private isDistant = false;

  private constructor({ voters, access }: Awaited<ReturnType<typeof findVoters>>, options: RemoteClusterOptions) {
    this.members = voters.map(({ replica }) => ({ replica }));
    this.endpoints = voters.map(({ via }) => via ?? options.endpoints[0] ?? '');
    this.access = access;
    this.custody = options.custody;
    this.options = options;
  }

  /** Rejects unless every voter answers and is in normal status. */
  static async find(options: RemoteClusterOptions): Promise<RemoteCluster> {
    const cluster = new RemoteCluster(await findVoters(options), options);
    cluster.isDistant = (await cluster.statuses({ isQuick: true })).includes(undefined);
    return cluster;
  }

  async statuses({ isQuick = false } = {}): Promise<(NodeStatus | undefined)[]> {
    const { replicas } = await clusterStatus([...this.endpoints, ...this.options.endpoints].filter(isFirst), {
      ...this.access,
      timeoutMs: isQuick && !this.isDistant ? quickTimeoutMs : statusTimeoutMs,
    });
    return this.members.map(({ replica }) => {
      const row = replicas.find((each) => each.replica === replica);
      return row?.reachable === true ? { ...row, adminUrl: row.adminUrl ?? '', members: [] } : undefined;
    });
  }

  primary(timeoutMs = 30_000): Promise<number> {
    return awaitPrimary(this, this.waitOptions(timeoutMs));
  }

  settled(timeoutMs = settleMsMax): Promise<HashesAtOp> {
    const statuses = async (): Promise<(NodeStatus | undefined)[]> => {
      const rows = await this.statuses();
      const answered = rows.filter((row) => row !== undefined);
      return this.options.mayLoseNodes === true && answered.length > 0 ? answered : rows;
    };
    return awaitSettled({ statuses }, this.waitOptions(Math.min(timeoutMs, settleMsMax)));
  }

  async signal(): Promise<void> {
    throw new Error('a drill cannot signal the nodes of a remote cluster');
  }

  async restart(): Promise<void> {
    throw new Error('a drill cannot restart the nodes of a remote cluster');
  }

  /** There is nothing to close, because no connection stays open between calls. */
  async close(): Promise<void> {}

  /**
   * Options for polling the nodes' statuses. It polls less often than on a local cluster, because each poll opens a
   * connection to every node.
   */
  private waitOptions(timeoutMs: number): { timeoutMs: number; everyMs: number; signal?: AbortSignal } {
    const { signal } = this.options;
    return { timeoutMs, everyMs: 100, ...(signal && { signal }) };
  }
}

const isFirst = (value: string, index: number, all: readonly string[]): boolean => all.indexOf(value) === index;
