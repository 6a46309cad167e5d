import type { SessionState } from './session-state.ts';
import type { Notice } from './session-types.ts';

const code = 'PositionWentBack';

/**
 * Reports a primary whose reply reflects `op`, although the client had already seen the later `seenOp`. Calls continue,
 * because an operator may have rolled the cluster back on purpose. It compares ops, because a restore skips positions.
 */
export function noticeRollback(state: SessionState, seenOp: number, op: number, position: number): void {
  if (op >= seenOp || seenOp <= state.rolledBackOp) return;
  state.rolledBackOp = state.flight.seenOp;
  const message = `the cluster went back from op ${seenOp} to ${op} and may have lost acknowledged writes; it was restored, or started from old copies`;
  state.emit({ type: 'notice', notice: { position, code, message } });
}

export const isRollbackNotice = (notice: Notice): boolean => notice.code === code;
