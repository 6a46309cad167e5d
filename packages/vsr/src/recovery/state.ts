import type { RecoveredLog } from '@kimberlite/base';
import { emptyLogHistory, type LogHistory } from '../protocol/log-summary.ts';

export interface RecoveryState {
  recovered: RecoveredLog;
  /** Highest op found by the boot's recovery. */
  readonly foundHead: number;
  /**
   * The facts by which old copies of a disk are recognised. The object is replaced on every change, which tells the
   * host to save it.
   */
  history: LogHistory;
  /** The view of the last applied op that was added to the history, or -1. */
  appliedView: number;
  /**
   * The op that a replica started from an old copy of its disk must reach to count as recovered. It is the head that
   * the primary of `view` reported after this boot.
   */
  target: { readonly view: number; readonly op: number } | null;
  /** The peers whose committed logs conflict with this one, each with an op at which they do. */
  readonly conflicts: Map<number, number>;
}

/**
 * Cuts the history down to the log. The history is saved apart from the log, so it may name committed ops that the log
 * on disk does not have.
 */
function within(history: LogHistory, logView: number, head: number): LogHistory {
  const spans = history.spans.filter(({ view, first }) => view <= logView && first <= head);
  return { ...history, spans: spans.map((span) => ({ ...span, last: Math.min(span.last, head) })) };
}

export const createRecoveryState = (
  recovered: RecoveredLog,
  logView: number,
  history: LogHistory = emptyLogHistory,
): RecoveryState => ({
  recovered,
  foundHead: recovered.head,
  history: within(history, logView, recovered.head),
  appliedView: -1,
  target: null,
  conflicts: new Map(),
});

export const cloneRecoveryState = (recovery: RecoveryState): RecoveryState => ({
  ...recovery,
  conflicts: new Map(recovery.conflicts),
});
