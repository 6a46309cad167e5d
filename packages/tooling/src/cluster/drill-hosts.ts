import type { Endpoints } from './connect.ts';

// What a drill needs from a cluster's hosts. The drill package chooses the faults, and the operations package causes
// them.

/** A fault of the node's process. `stop` is an orderly stop, in which a primary hands over. */
export type ProcessFault = 'kill' | 'pause' | 'stop';

/**
 * `partition` drops the traffic with other nodes, and `one-way` only what they send. `silence` also drops the traffic
 * with clients. Nodes that get a fault together still reach each other.
 */
export type NetworkFault = 'partition' | 'one-way' | 'silence';

export type HostFault = ProcessFault | NetworkFault;

export const isNetworkFault = (fault: HostFault): fault is NetworkFault =>
  fault === 'partition' || fault === 'one-way' || fault === 'silence';

/** A host ends a fault after this long without a heartbeat from the drill. */
export const faultLeaseSeconds = 10;
/** A host ends a fault after this long in any case, so that a failover that never comes causes only a short outage. */
export const faultSecondsMax = 60;

/** A fault that is prepared but not yet injected. Its hosts are already set up to undo it, even if the drill dies. */
export interface ArmedFault {
  /** Causes the fault over connections that are already open, so that it reaches all of its hosts at once. */
  strike(): Promise<void>;
  /** Undoes the fault. Resolves to the number of dropped packets, or to null if a host had already ended it. */
  end(): Promise<number | null>;
}

/** Has a drill's tenants deleted if the drill dies. */
export interface TenantCustody {
  add(tenantId: number): Promise<void>;
  /** Call it once the tenant is deleted, or is to be kept. It never rejects. */
  release(tenantId: number): Promise<void>;
}

export interface DrillNode {
  readonly replica: number;
  readonly host: string;
  readonly zone: string | undefined;
}

/**
 * The prefix of the message which says that the replicas' states differ. A drill must fail on this problem instead of
 * waiting for it to clear, because a diverged node rebuilds its state, which would hide the divergence.
 */
export const statesTrouble = 'a comparison of states has failed';

export interface DrillHosts {
  /** The voters, ordered by replica. */
  readonly nodes: readonly DrillNode[];
  readonly endpoints: Endpoints;
  /** Whether the endpoints are tunnels through ssh. */
  readonly isTunnelled: boolean;
  readonly custody: TenantCustody;
  /** Why the cluster is not fit for a fault now. Empty if it is healthy. */
  troubles(): Promise<readonly string[]>;
  arm(fault: HostFault, replicas: readonly number[]): Promise<ArmedFault>;
  /** Releases the lock and the connections, which ends any fault. */
  close(): Promise<void>;
}
