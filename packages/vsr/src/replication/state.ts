import type { PrepareMessage } from '../protocol/message.ts';
import type { ReplicaSet } from '../protocol/replica-set.ts';
import type { Sent } from '../retransmission/policy.ts';

export interface ReplicationState {
  /** Replicas whose ack of this view counts for the op; self only after the own write (pitfall 20). */
  acks: Map<number, ReplicaSet>;
  /** When each uncommitted op was sent, and to whom again. */
  sent: Map<number, Sent>;
  /** Head of the own start_view. */
  inherited: number;
  /** Prepares of the current view that arrived before their predecessors. At most 2P. */
  stash: Map<number, PrepareMessage>;
}

export const createReplicationState = (): ReplicationState => ({
  acks: new Map(),
  sent: new Map(),
  inherited: 0,
  stash: new Map(),
});

export const cloneReplicationState = (replication: ReplicationState): ReplicationState => ({
  ...replication,
  acks: new Map(replication.acks),
  sent: new Map(replication.sent),
  stash: new Map(replication.stash),
});
