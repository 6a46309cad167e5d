import { type Checksum, op as toOp } from '@kimberlite/base';
import type { StateReport } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { reportAt } from './reports.ts';

// Comparing replicas cannot detect code that has changed on all of them. A replay is therefore also compared with the
// reports that the replica made before its restart.

/**
 * The state hash after one prepare, recorded so that a later replay can be checked. The prepare's id identifies the
 * whole log up to it, so a mark stays valid even if the op never commits: it then matches no applied op.
 */
export interface StateMark extends StateReport {
  readonly id: Checksum;
}

/** A replay has produced another state than the same log did before. */
export class ReplayMismatch extends Error {
  override readonly name = 'ReplayMismatch';
  readonly mark: StateMark;
  /** Which hash differs. `sessions` means that the state machine's state is equal, but a stored reply is not. */
  readonly differs: 'state' | 'sessions';

  constructor(mark: StateMark, differs: 'state' | 'sessions') {
    super(`the replay of op ${mark.op} does not reproduce the recorded ${differs}`);
    this.mark = mark;
    this.differs = differs;
  }
}

export const markOfApplied = <S>(r: Replica<S>): StateMark => ({
  id: r.execution.appliedId,
  ...reportAt(r, toOp(r.applied)),
});

/**
 * Runs after each applied op. Throws a `ReplayMismatch` if a different state hash was recorded for this op before the
 * restart.
 */
export function checkMarks<S>(r: Replica<S>): void {
  const { marks } = r.audit;
  if ((marks[0]?.op ?? Number.POSITIVE_INFINITY) > r.applied) return;
  r.audit.marks = marks.filter(({ op }) => op > r.applied);
  const mark = marks.find(({ id }) => id === r.execution.appliedId);
  if (mark === undefined) return;
  const { hash, sessions } = markOfApplied(r);
  if (hash !== mark.hash) throw new ReplayMismatch(mark, 'state');
  if (sessions !== mark.sessions) throw new ReplayMismatch(mark, 'sessions');
}
