import type { PrepareMessage } from '../protocol/message.ts';
import type { ReplicaSet } from '../protocol/replica-set.ts';
import type { Sent } from '../retransmission/policy.ts';

export interface ReplicationState {
  /** Primary: the voters that acknowledged each op in this view. The primary counts only after its own write. */
  acks: Map<number, ReplicaSet>;
  /** Primary: the transmission history of each uncommitted op. */
  sent: Map<number, Sent>;
  /** Primary: the head when its view started. */
  inherited: number;
  /** Primary: the highest op whose commit a backup wants announced. */
  commitWanted: number;
  /** Primary: the commit number that it last sent early because of `commitWanted`. */
  commitAnnounced: number;
  /** Prepares of the current view that arrived before their predecessors. At most twice `pipelineMax`. */
  stash: Map<number, PrepareMessage>;
}

export const createReplicationState = (): ReplicationState => ({
  acks: new Map(),
  sent: new Map(),
  inherited: 0,
  commitWanted: 0,
  commitAnnounced: 0,
  stash: new Map(),
});

export const cloneReplicationState = (replication: ReplicationState): ReplicationState => ({
  ...replication,
  acks: new Map(replication.acks),
  sent: new Map(replication.sent),
  stash: new Map(replication.stash),
});
