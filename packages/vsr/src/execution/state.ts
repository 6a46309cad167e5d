import type { Checksum, PrepareHeader } from '@kimberlite/base';
import type { DurableState } from '../protocol/durable-state.ts';

/** The progress within one op. */
export interface OpProgress<E = unknown> {
  /** The index of the next request. */
  next: number;
  readonly effects: E[];
  readonly versionBefore: number;
  changedBytes: number;
  replayUs: number;
  /**
   * Set by a `limit` system op in this prepare. In the requests after it, work that may end early stops after about
   * this many rows.
   */
  rowsMax?: number;
  wantsCheckpoint: boolean;
  /** Set once the rest of the op has had a prefetch. */
  isPrefetched?: boolean;
}

export interface ExecutionState<S, E = unknown> {
  /**
   * The op after the applied one, if a lost segment or a prefetch has interrupted it. The sessions include its finished
   * requests. The replica's state does not, so that no reader sees part of an op.
   */
  partial: Readonly<OpProgress<E> & { state: S }> | null;
  /** False while the checkpoint for the applied op is being read or fetched. Nothing is applied or served meanwhile. */
  stateLoaded: boolean;
  /** Id and timestamp of the applied op: the next one must link to it. */
  appliedId: Checksum;
  appliedTimestamp: number;
  /** Ops up to here were committed before this boot. */
  replayUntil: number;
}

export const createExecutionState = <S, E>(from: PrepareHeader, durable: DurableState): ExecutionState<S, E> => ({
  partial: null,
  stateLoaded: durable.checkpoints.length === 0 && !durable.replaced && durable.quarantined === 0,
  appliedId: from.id,
  appliedTimestamp: from.timestamp,
  replayUntil: 0,
});

export const cloneExecutionState = <S, E>(execution: ExecutionState<S, E>): ExecutionState<S, E> => ({ ...execution });
