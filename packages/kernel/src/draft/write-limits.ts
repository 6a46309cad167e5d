import type { KernelError } from '@kimberlite/language';
import { bulkWork, bulkWorkMax, opReturnedBytesMax, returnedBytesMax, searchSurcharge } from '@kimberlite/language';
import { batchLimitReached, resultTooLarge, transactionTooExpensive } from '../rejections/reject-write.ts';
import { type KernelState, noWrites, type TableState, type WritesSpent } from '../state/state.ts';
import type { Draft } from './draft.ts';

// A short command can write or return many rows, so the size of an op bounds neither. Both are counted here, also for
// commands that are then rejected. A command that exceeds a limit alone is rejected permanently; otherwise it may be
// sent again.
//
// For example, if two writes of one request each return 600 KiB of rows, the second exceeds the request's 1 MiB and can
// be sent again. A single write that returns 2 MiB never succeeds.

/** What has been spent, with the counts of an earlier session or command reset. */
export function spentNow(draft: Draft): WritesSpent {
  const { session, position } = draft;
  const { writes } = draft.spentInOp;
  if (writes.position === position) return writes;
  const { opWork, opBytes, opSurcharge } = writes;
  const sessionBytes = writes.session === session ? writes.sessionBytes : 0;
  return {
    opWork,
    opBytes,
    session,
    sessionBytes,
    position,
    commandWork: 0,
    commandBytes: 0,
    opSurcharge,
    commandSurcharge: 0,
  };
}

function setWrites(draft: Draft, writes: WritesSpent): void {
  const spent = draft.spentInOp;
  draft.counters.spent = {
    op: spent.op,
    examined: spent.examined,
    answerBytes: spent.answerBytes,
    filled: spent.filled,
    reclaimed: spent.reclaimed,
    changeBytes: spent.changeBytes,
    uuidCounts: spent.uuidCounts,
    lastRunPosition: spent.lastRunPosition,
    writes,
    tenantId: spent.tenantId,
    isRenewed: spent.isRenewed,
  };
}

/**
 * Resets the count of returned bytes at the start of a request. The limit applies to each request's reply, even if a
 * session has several requests in one op.
 */
export function beforeRequest(state: KernelState): KernelState {
  const { spent } = state;
  if (spent.writes.sessionBytes === 0) return state;
  return { ...state, spent: { ...spent, writes: { ...spent.writes, sessionBytes: 0 } } };
}

/**
 * Resets the counts of a command and its reply. Timers that fire together share a position, but each has its own
 * limits.
 */
export function beginCommand(draft: Draft): void {
  const writes = { ...spentNow(draft), sessionBytes: 0, commandWork: 0, commandBytes: 0, commandSurcharge: 0 };
  setWrites(draft, writes);
}

/**
 * Starts a command of a tenant, from protocol version 3. If other tenants have used much of the op's limits, the counts
 * start again, so that this one is not rejected for their work. That happens once per op, which keeps the op bounded.
 */
export function beginTenant(draft: Draft, tenantId: number): void {
  if (draft.counters.spent.op === draft.op && draft.counters.spent.tenantId === tenantId) return;
  const spent = draft.spentInOp;
  const { opWork, opBytes, opSurcharge, session, sessionBytes } = spent.writes;
  const usedShare = Math.max(opWork / bulkWorkMax, opBytes / opReturnedBytesMax, opSurcharge / searchSurcharge.opMax);
  const renews = !spent.isRenewed && usedShare > 1 / 2;
  draft.counters.spent = renews
    ? { ...spent, tenantId, isRenewed: true, writes: { ...noWrites, session, sessionBytes } }
    : { ...spent, tenantId };
}

const constraintsWork = ({ references, rules, alteration }: TableState): number =>
  bulkWork.reference * references.length + (rules?.work ?? 0) + (alteration?.target.rules?.work ?? 0);

/** The work of writing or deleting rows of a table that have this many bytes together. */
export const rowsWork = (table: TableState, rows: number, bytes: number): number =>
  rows *
    (bulkWork.row + bulkWork.derived * (table.indexes.length + table.projections.length) + constraintsWork(table)) +
  Math.ceil(bytes * bulkWork.byte);

/**
 * Counts the work of searches and text indexes. This work has its own limit, and does not count towards a transaction's
 * `bulkWorkMax`.
 */
export function surcharge(draft: Draft, work: number): void {
  draft.counters.work += work;
  const before = spentNow(draft);
  const writes = {
    ...before,
    opSurcharge: before.opSurcharge + work,
    commandSurcharge: before.commandSurcharge + work,
  };
  setWrites(draft, writes);
}

export function spend(draft: Draft, work: number, returnedBytes = 0): void {
  draft.counters.work += work;
  const before = spentNow(draft);
  const writes = {
    opWork: before.opWork + work,
    opBytes: before.opBytes + returnedBytes,
    session: before.session,
    sessionBytes: before.sessionBytes + returnedBytes,
    position: before.position,
    commandWork: before.commandWork + work,
    commandBytes: before.commandBytes + returnedBytes,
    opSurcharge: before.opSurcharge,
    commandSurcharge: before.commandSurcharge,
  };
  setWrites(draft, writes);
}

export const isCommandSpent = (draft: Draft): boolean => spentNow(draft).commandWork > bulkWorkMax;

/**
 * The rejection if too much work has been done to start a costly step, such as a multi-row command, a cascade, or a
 * condition that decodes whole values. A `small` step may start until the op's earlier commands have used twice
 * `bulkWorkMax`, so large ones cannot crowd it out.
 */
export function workProblem(draft: Draft, size: 'small' | 'large' = 'large'): KernelError | undefined {
  const { opWork, commandWork, opSurcharge, commandSurcharge } = spentNow(draft);
  if (commandWork > bulkWorkMax) return transactionTooExpensive();
  const isFull = opWork - commandWork > (size === 'small' ? 2 : 1) * bulkWorkMax;
  return isFull || opSurcharge - commandSurcharge > searchSurcharge.opMax ? batchLimitReached('work') : undefined;
}

/** Why returned rows of this size would not fit. */
export function returnedProblem(draft: Draft, bytes: number): KernelError | undefined {
  const { opBytes, sessionBytes, commandBytes } = spentNow(draft);
  if (commandBytes + bytes > returnedBytesMax) return resultTooLarge(returnedBytesMax);
  if (sessionBytes + bytes > returnedBytesMax || opBytes + bytes > opReturnedBytesMax)
    return batchLimitReached('returned');
  return undefined;
}

/**
 * Counts bytes of returned rows, or returns why they do not fit. A write is refused rather than its result cut from the
 * reply.
 */
export function reserveReturned(draft: Draft, bytes: number): KernelError | undefined {
  const problem = returnedProblem(draft, bytes);
  if (problem === undefined) spend(draft, 0, bytes);
  return problem;
}
