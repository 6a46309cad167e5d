import type { Checksum, PrepareHeader } from '@kimberlite/base';
import type { DurableState } from '../protocol/durable-state.ts';

export interface ExecutionState {
  /** False while the checkpoint for the applied op is being read or fetched. Nothing is applied or served meanwhile. */
  stateLoaded: boolean;
  /** Id and timestamp of the applied op: the next one must link to it. */
  appliedId: Checksum;
  appliedTimestamp: number;
  /** Ops up to here were committed before this boot. */
  replayUntil: number;
}

export const createExecutionState = (from: PrepareHeader, durable: DurableState): ExecutionState => ({
  stateLoaded: durable.checkpoints.length === 0 && !durable.replaced && durable.quarantined === 0,
  appliedId: from.id,
  appliedTimestamp: from.timestamp,
  replayUntil: 0,
});

export const cloneExecutionState = (execution: ExecutionState): ExecutionState => ({ ...execution });
