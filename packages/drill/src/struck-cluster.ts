import type { TenantCustody } from '@kimberlite/tooling';
import type { ClusterAccess } from './cluster-access.ts';
import type { HashesAtOp } from './hashes.ts';
import type { NodeStatus } from './node-status.ts';

export type FaultSignal = 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';

/** What a drill needs from a cluster: the status of its nodes, and a way to signal them. */
export interface StruckCluster {
  /** The voters; `endpoints` and `statuses()` are in the same order. */
  readonly members: readonly { readonly replica: number }[];
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  /**
   * Arranges for the drill's tenants to be deleted if the drill dies. Present only if the drill has ssh access to the
   * cluster's hosts.
   */
  readonly custody?: TenantCustody | undefined;
  /** After SIGKILL it resolves when the process is gone. */
  signal(replica: number, signal: FaultSignal): Promise<void>;
  /** Restarts killed nodes, or waits for their supervisor to do so. */
  restart(replicas: readonly number[]): Promise<void>;
  /**
   * An entry is undefined if that node does not answer. With `isQuick`, a remote cluster gives up sooner if its link
   * allows it, so that a short freeze of a node is noticed.
   */
  statuses(options?: { readonly isQuick?: boolean }): Promise<(NodeStatus | undefined)[]>;
  /** Waits for a primary in normal status. */
  primary(timeoutMs?: number): Promise<number>;
  /**
   * Waits until every node is normal and has caught up, and returns their hashes at one op, also while other clients
   * write.
   */
  settled(timeoutMs?: number): Promise<HashesAtOp>;
  /** Releases the cluster. No process that the drill paused with SIGSTOP stays paused. */
  close(): Promise<void>;
}
