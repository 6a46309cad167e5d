import type { KernelError } from '../error.ts';
import { bulkWorkMax, opReturnedBytesMax, returnedBytesMax } from '../limits.ts';
import { batchLimitReached, resultTooLarge, transactionTooExpensive } from '../rejections/reject-write.ts';
import type { Draft } from '../state/draft.ts';
import { type KernelState, spentIn, type WritesSpent } from '../state/state.ts';

// A short command can write or return many rows, so the size of an op bounds neither. Both are counted here, also for commands
// that are then rejected. A command that exceeds a limit alone is rejected for good; otherwise it may be sent again.

/** What has been spent, with the counts of an earlier session or command reset. */
function spentNow(draft: Draft): WritesSpent {
  const { session, position } = draft;
  const { writes } = spentIn(draft, draft.op);
  if (writes.position === position) return writes;
  const { opWork, opBytes } = writes;
  const sessionBytes = writes.session === session ? writes.sessionBytes : 0;
  return { opWork, opBytes, session, sessionBytes, position, commandWork: 0, commandBytes: 0 };
}

/** The state in which a request starts. Each has a reply of its own, even if its session has several requests in one op. */
export function beforeRequest(state: KernelState): KernelState {
  const { spent } = state;
  if (spent.writes.sessionBytes === 0) return state;
  return { ...state, spent: { ...spent, writes: { ...spent.writes, sessionBytes: 0 } } };
}

/** Resets the counts of a command and its reply. Timers that fire together share a position, but each has its own limits. */
export function beginCommand(draft: Draft): void {
  const writes = { ...spentNow(draft), sessionBytes: 0, commandWork: 0, commandBytes: 0 };
  draft.spent = { ...spentIn(draft, draft.op), writes };
}

export function spend(draft: Draft, work: number, returnedBytes = 0): void {
  const before = spentNow(draft);
  const writes = {
    opWork: before.opWork + work,
    opBytes: before.opBytes + returnedBytes,
    session: before.session,
    sessionBytes: before.sessionBytes + returnedBytes,
    position: before.position,
    commandWork: before.commandWork + work,
    commandBytes: before.commandBytes + returnedBytes,
  };
  draft.spent = { ...spentIn(draft, draft.op), writes };
}

/** Why a command for several rows, or a costly guard, cannot start. Small ones have a reserve that large ones cannot use. */
export function workProblem(draft: Draft, size: 'small' | 'large' = 'large'): KernelError | undefined {
  const { opWork, commandWork } = spentNow(draft);
  if (commandWork > bulkWorkMax) return transactionTooExpensive();
  return opWork - commandWork > (size === 'small' ? 2 : 1) * bulkWorkMax ? batchLimitReached('work') : undefined;
}

/** Counts bytes of returned rows, or returns why they do not fit. A write is refused rather than its result cut from the reply. */
export function reserveReturned(draft: Draft, bytes: number): KernelError | undefined {
  const { opBytes, sessionBytes, commandBytes } = spentNow(draft);
  if (commandBytes + bytes > returnedBytesMax) return resultTooLarge(returnedBytesMax);
  if (sessionBytes + bytes > returnedBytesMax || opBytes + bytes > opReturnedBytesMax)
    return batchLimitReached('returned');
  spend(draft, 0, bytes);
  return undefined;
}
