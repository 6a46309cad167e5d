import type { RequestGrowth } from '@kimberlite/adapter';
import { isInForce } from '@kimberlite/base';
import type { ClientRequest, Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';

/**
 * Compares the state's use of one resource with the smallest limit in the group. All replicas hold the same state, so
 * the primary's own use also stands for a member that lags or is down.
 */
export interface Meter<State> {
  /** The refusal reason for a request that does not fit this resource. */
  readonly reason: 'heap-full' | 'disk-full';
  /** Whether growth is stopped, as of the last `read`. */
  readonly isFull: boolean;
  /** The use at which growth stops. */
  readonly fullBytes: number;
  /** Use plus admitted requests stays below this. Infinite if the resource needs no guard. */
  readonly ceilingBytes: number;
  /** An upper bound on the use. */
  readonly read: (replica: Replica<State>) => number;
  /** The use without garbage. Null: a measurement is under way. */
  readonly measured: (replica: Replica<State>) => number | null;
  /** Starts to lower the bound that `read` returns, if garbage raises it. */
  readonly collect?: (replica: Replica<State>) => void;
  readonly growth: (state: State, request: ClientRequest) => RequestGrowth;
  readonly describeShortage: (neededBytes: number) => string;
  readonly warnings: (replica: Replica<State>) => readonly StatusWarning[];
}

/** The limits in bytes that the other members last reported, by replica. */
export type PeerLimits<State> = (replica: Replica<State>) => Iterable<readonly [number, number]>;

export interface MemberLimit {
  readonly replica: number;
  readonly bytes: number;
}

export function smallestLimit<State>(replica: Replica<State>, ownBytes: number, peers: PeerLimits<State>): MemberLimit {
  let smallest: MemberLimit = { replica: replica.self, bytes: ownBytes };
  for (const [peer, bytes] of peers(replica)) if (bytes < smallest.bytes) smallest = { replica: peer, bytes };
  return smallest;
}

/**
 * Whether the state's data budget is current. While a replica replays its log, a later op may still change the budget.
 */
export const knowsBudget = <State>({ execution, applied }: Replica<State>): boolean =>
  execution.stateLoaded && applied >= execution.replayUntil;

/** Whether the data is on disk, and only a cache of it in memory. */
export const isPaged = <State>({ machine, versions }: Replica<State>): boolean =>
  machine.segmented !== undefined && isInForce('segments', versions.inForce);

export const mebibyte = 1_048_576;

/**
 * Exempts mutation calls from the refusal of growth when a resource is full. A mutation might only delete data, so the
 * primary decides after it has run.
 */
export const admittingCalls = ({ bytes, keepsSize, isCall }: RequestGrowth): RequestGrowth => ({
  bytes,
  keepsSize: (index) => isCall?.(index) === true || keepsSize(index),
});
