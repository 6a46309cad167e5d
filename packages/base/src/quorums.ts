import { assert } from './assert.ts';

/** The number of distinct replicas, including this one, that each decision needs. Count replicas, never messages. */
export interface Quorums {
  /** The replicas needed to commit an op, to confirm a read, or to count a checkpoint as durable. */
  readonly replication: number;
  readonly viewChange: number;
  /** n - replication + 1. If this many replicas never acknowledged an op, it was not committed. */
  readonly nack: number;
  /** More than half of the replicas. This many must agree when clocks or state hashes are compared. */
  readonly majority: number;
}

const table: readonly Quorums[] = [
  { replication: 1, viewChange: 1, nack: 1, majority: 1 },
  { replication: 2, viewChange: 2, nack: 1, majority: 2 },
  { replication: 2, viewChange: 2, nack: 2, majority: 2 },
  { replication: 2, viewChange: 3, nack: 3, majority: 3 },
  { replication: 3, viewChange: 3, nack: 3, majority: 3 },
  { replication: 3, viewChange: 4, nack: 4, majority: 4 },
];

export function quorumsOf(replicaCount: number): Quorums {
  const quorums = table[replicaCount - 1];
  assert(quorums !== undefined, () => `a cluster has 1 to ${table.length} replicas, got ${replicaCount}`);
  return quorums;
}
