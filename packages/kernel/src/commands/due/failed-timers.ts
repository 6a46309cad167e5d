import { assert } from '@kimberlite/base';
import {
  type KernelError,
  type RetryTimer,
  type Row,
  type SkipTimer,
  timerRetries,
  timerWork,
} from '@kimberlite/language';
import { changeTenant } from '../../draft/change-tenant.ts';
import type { Draft } from '../../draft/draft.ts';
import { spend } from '../../draft/write-limits.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { timersTable } from '../../rows/internal-tables.ts';
import { removeRow, setColumns } from '../rows/write-row.ts';
import { notesOf, type TimerFailure, withNotes } from '../../rows/timer-notes.ts';
import { findRetry, leaveQueue } from './timer-retries.ts';
import { callOf, readTimer, timerKey, type TimerRow } from './timer-row.ts';

// A timer's failure is recorded in the timer's own row, and counted in its tenant. It gets no row of its own, because
// the timer may have failed for exceeding the row quota.

/**
 * The wait before a failed mutation is tried again is half the time since its first failure, from a second to a quarter
 * of an hour.
 */
const backoffUs = { min: 1_000_000, max: 900_000_000 } as const;

/** The time of the next try, or undefined if the retries have ended. */
export function nextTryAt({ timestamp }: Draft, since: number): number | undefined {
  const until = since + timerRetries.forUs;
  const waitUs = Math.max(backoffUs.min, Math.min(Math.floor((timestamp - since) / 2), backoffUs.max));
  return timestamp < until ? Math.min(timestamp + waitUs, until) : undefined;
}

/** The note for a due time that gets no further try. `part` is the rejected part of the transaction. */
export const finalFailure = (dueAt: number, code: string, part: string | undefined): TimerFailure => ({
  dueAt,
  status: code === 'PreconditionFailed' && part?.startsWith('if[') === true ? 'declined' : 'failed',
});

/** A normal rejection keeps its input only while the tenant's timers take less than this share of its quota of bytes. */
const declinedQuotaShare = 0.1;

/**
 * Whether a timer that has ended with this failure and error code keeps its work for a retry. Without an edition a
 * rejection is a normal outcome, so a tenant may have very many, and their inputs must not use up a quota that the
 * tenant needs for its rows.
 */
export function keepsWork(draft: Draft, tenantId: number, failure: TimerFailure | undefined, code: unknown): boolean {
  if (failure?.status !== 'declined' || code !== 'FunctionRejected' || !draft.rules.declinesRejectedTimers) return true;
  const quotaBytes = draft.tenant(tenantId)?.quotaBytes ?? null;
  return quotaBytes === null || (draft.table(tenantId, timersTable)?.rowBytes ?? 0) < quotaBytes * declinedQuotaShare;
}

export const failureOf = (timer: TimerRow | undefined): TimerFailure | undefined =>
  timer === undefined || timer.failures === 0 ? undefined : notesOf(timer.transaction).failure;

/** Keeps the tenant's counts in step with a timer whose failure changes. */
export function countFailure(
  draft: Draft,
  tenantId: number,
  before: TimerFailure | undefined,
  after: TimerFailure | undefined,
): void {
  const tenant = before?.status === after?.status ? undefined : draft.tenant(tenantId);
  if (tenant === undefined || !draft.rules.keepsFailedTimers) return;
  const change = (status: TimerFailure['status']): number =>
    Number(after?.status === status) - Number(before?.status === status);
  // If a mutation is running, have it logged as its commands instead of its changed rows. The counts are not rows, so
  // replicas would otherwise miss this update.
  draft.context.mutationWriter?.abandon();
  changeTenant(draft, tenantId, {
    failedTimers: tenant.failedTimers + change('failed'),
    retryingTimers: tenant.retryingTimers + change('retrying'),
  });
}

/**
 * Sets columns of a timer's row, whatever the quotas. Returns false if the timer is gone, as when its own transaction
 * has cancelled it.
 */
export function updateTimer(draft: Draft, tenantId: number, key: string, set: Row, expiresAt: number): boolean {
  const table = draft.table(tenantId, timersTable);
  assert(table !== undefined, 'the table of timers lasts as long as its tenant');
  const old = table.rows.get(key);
  const failure = old && setColumns(draft, table, { key, old }, set, expiresAt);
  assert(failure === undefined, 'an internal row fits its table');
  return old !== undefined;
}

export function removeTimer(draft: Draft, tenantId: number, timer: TimerRow): void {
  const key = timerKey(timer.timer);
  const retry = findRetry(draft, tenantId, timer);
  countFailure(draft, tenantId, failureOf(timer), undefined);
  const table = draft.table(tenantId, timersTable);
  const row = table?.rows.get(key);
  if (table !== undefined && row !== undefined) removeRow(draft, table, key, row);
  if (retry !== undefined) leaveQueue(draft, tenantId, retry);
}

/** Makes a timer pending for this due time, without a failure or a wait for a retry. */
function reset(draft: Draft, tenantId: number, timer: TimerRow, dueAt: number): void {
  assert(timer.transaction !== null, 'a timer with a due time has its work');
  spend(draft, Math.ceil(timer.transaction.length * timerWork.byte));
  const { origin, failure } = notesOf(timer.transaction);
  const retry = findRetry(draft, tenantId, timer);
  const set = { state: 'pending', dueAt, transaction: withNotes(timer.transaction, { origin }) };
  updateTimer(draft, tenantId, timerKey(timer.timer), set, Math.max(dueAt, draft.timestamp));
  countFailure(draft, tenantId, failure, undefined);
  if (retry !== undefined) leaveQueue(draft, tenantId, retry);
}

export function applyRetryTimer(draft: Draft, { tenantId, timer: name }: RetryTimer): KernelError | undefined {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  // A running timer cannot retry itself, because it would commit twice for one due time.
  const isRunning = name === draft.context.runningTimer?.name;
  const timer = isRunning ? undefined : readTimer(draft.table(tenantId, timersTable), timerKey(name));
  const dueAt = failureOf(timer)?.dueAt ?? (findRetry(draft, tenantId, timer) && timer?.dueAt);
  const retried = timer !== undefined && typeof dueAt === 'number';
  if (retried) reset(draft, tenantId, timer, dueAt);
  draft.context.result = { retried };
  return undefined;
}

function skip(draft: Draft, timer: TimerRow, { tenantId, dueAt, nextAt }: SkipTimer): boolean {
  if (dueAt !== timer.dueAt && dueAt !== failureOf(timer)?.dueAt) return false;
  const repeats = timer.everyMs !== null || callOf(timer.transaction)?.cron !== undefined;
  const continuesAt = !repeats ? null : dueAt === timer.dueAt ? nextAt : timer.dueAt;
  if (continuesAt === undefined) return false;
  if (continuesAt === null) removeTimer(draft, tenantId, timer);
  else reset(draft, tenantId, timer, continuesAt);
  return true;
}

export function applySkipTimer(draft: Draft, command: SkipTimer): KernelError | undefined {
  const { tenantId } = command;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const timer = readTimer(draft.table(tenantId, timersTable), timerKey(command.timer));
  const cancelled = timer !== undefined && skip(draft, timer, command);
  draft.context.result = { cancelled };
  return undefined;
}
