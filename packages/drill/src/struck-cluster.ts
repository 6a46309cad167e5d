import type { ClusterAccess } from './cluster-access.ts';
import type { HashesAtOp } from './hashes.ts';
import type { NodeStatus } from './node-status.ts';

export type FaultSignal = 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';

/** What a drill needs of a cluster: to see how its nodes are, and to strike them from outside. */
export interface StruckCluster {
  /** The voters; `endpoints` and `statuses()` are in the same order. */
  readonly members: readonly { readonly replica: number }[];
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  /** After SIGKILL it resolves when the process is gone. */
  signal(replica: number, signal: FaultSignal): Promise<void>;
  /** Nodes that were killed run again, by whoever has that task. */
  restart(replicas: readonly number[]): Promise<void>;
  /** Undefined: that node does not answer. */
  statuses(): Promise<(NodeStatus | undefined)[]>;
  /** Waits for a primary in normal status. */
  primary(timeoutMs?: number): Promise<number>;
  /** Waits until every node is normal and has caught up. No hashes: others keep writing, so that no op is the last. */
  settled(timeoutMs?: number): Promise<HashesAtOp>;
  /** Leaves no process standing still. */
  close(): Promise<void>;
}
