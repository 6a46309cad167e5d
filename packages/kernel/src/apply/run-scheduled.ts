import { assert } from '@kimberlite/base';
import {
  doneTimerKeptMs,
  failedTimerKeptMs,
  isCrowdedOut,
  type KernelError,
  type Row,
  timerBackoffUsMax,
  timerRetries,
  type TimerRun,
  timerWork,
  type Transaction,
} from '@kimberlite/language';
import { guardedBy, partsOf } from '@kimberlite/language/commands';
import { decodeRun } from '@kimberlite/language/mutations';
import { unpack } from '@kimberlite/language/packed';
import { invalidInLog } from '@kimberlite/language/rejections';
import { parseCommand } from '@kimberlite/language/shapes';
import { checkTransaction } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import {
  countFailure,
  failureOf,
  finalFailure,
  keepsWork,
  nextTryAt,
  updateTimer,
} from '../commands/due/failed-timers.ts';
import { withRunIds } from '../commands/due/run-ids.ts';
import { notesOf, type TimerFailure, withNotes } from '../rows/timer-notes.ts';
import { findRetry, joinQueue, leaveQueue, retriedUntil, type RetryCause } from '../commands/due/timer-retries.ts';
import { callOf, readTimer, type StoredCall, type TimerRow } from '../commands/due/timer-row.ts';
import { postponeExpiry } from '../commands/rows/write-row.ts';
import { pauseTimers } from '../commands/tenants/pause.ts';
import { alertOfWork } from '../commands/tenants/quota-alerts.ts';
import { countCommand, rateWaitUs, timerWaitUs } from '../commands/tenants/rate-quota.ts';
import type { Draft } from '../draft/draft.ts';
import { beginCommand, spend } from '../draft/write-limits.ts';
import { tracing } from '../query/tracing.ts';
import { timersTable } from '../rows/internal-tables.ts';
import { applyTransaction } from './transaction.ts';

/**
 * Decodes a timer's stored transaction. If memory is corrupt it returns undefined instead of throwing, so that the
 * replica keeps running until the comparison with its peers finds the damage.
 */
export function transactionOf(
  draft: Pick<Draft, 'version'>,
  tenantId: number,
  packed: Uint8Array,
): Transaction | undefined {
  const stored = unpack(packed);
  if (!stored.ok || !isRecord(stored.value)) return undefined;
  const checked = checkTransaction({ tenantId, ...stored.value }, {}, draft.version);
  return checked.ok ? checked.value : undefined;
}

/** A timer that calls a mutation, at one due time. */
export interface DueCall {
  readonly tenantId: number;
  readonly timer: string;
  readonly scheduledAt: number;
  readonly dueAt: number;
  readonly call: StoredCall;
}

/**
 * Returns the result of running a due timer's mutation on the primary. If it returns undefined, the timer stays due.
 */
export type RunOf = (due: DueCall, hasConflicted: boolean) => TimerRun | undefined;

/** What the primary has decided for one TimerFired. */
export interface Firing {
  readonly runOf: RunOf;
  /** Whether a timer's stored commands may add data. */
  readonly mayGrow: boolean;
}

function run(draft: Draft, stored: Transaction | undefined, mayGrow = true): KernelError | undefined {
  if (stored === undefined) return invalidInLog('commands');
  const transaction = parseCommand(stored);
  beginCommand(draft);
  const error = applyTransaction(draft, transaction, mayGrow);
  tracing.tracer?.timerRan(error);
  if (error !== undefined) draft.context.result = undefined;
  // A `DiskFull` rejection does not count against the rate quota, which is needed for the deletes that free space.
  if (error === undefined || (draft.rules.hasFairShares && error.code !== 'DiskFull')) countCommand(draft, transaction);
  draft.context.result = undefined;
  spend(draft, timerWork.part * (transaction.if.length + partsOf(transaction).length));
  return error;
}

/** The columns that record a run. */
const outcomeOf = ({ timestamp, position }: Draft, timer: TimerRow, error: KernelError | undefined): Row => ({
  runs: timer.runs + 1,
  failures: timer.failures + (error === undefined ? 0 : 1),
  lastRunAt: timestamp,
  lastPosition: position,
  // Store only the error's code. Messages can differ between releases, so they must stay out of replicated state.
  lastError: error?.code ?? null,
  lastErrorPart: error?.at ?? null,
});

/** The timer's new columns after a run, and its row's next expiry. */
function afterRun(
  draft: Draft,
  timer: TimerRow,
  dueAt: number,
  error: KernelError | undefined,
  nextAt: number | null,
): [Row, number] {
  const { timestamp } = draft;
  const outcome = outcomeOf(draft, timer, error);
  if (nextAt !== null) return [{ dueAt: nextAt, ...outcome }, nextAt];
  if (timer.everyMs === null) {
    const [state, keptMs] = error === undefined ? ['done', doneTimerKeptMs] : ['failed', failedTimerKeptMs];
    return [{ state, dueAt: null, transaction: null, ...outcome }, timestamp + keptMs * 1000];
  }
  // One run stands for all due times that have passed, so an outage does not end in a burst.
  const everyUs = timer.everyMs * 1000;
  const missed = Math.max(0, Math.floor((timestamp - dueAt) / everyUs));
  const next = dueAt + (missed + 1) * everyUs;
  return [{ dueAt: next, missed: timer.missed + missed, ...outcome }, next];
}

/**
 * Updates a timer's row after a run, and replaces its recorded failure with `failure`. A failed timer keeps its
 * `transaction`, so that it can be retried, unless `keepsWork` forbids that.
 */
function recordRun(
  draft: Draft,
  tenantId: number,
  key: string,
  timer: TimerRow,
  [set, expiresAt]: [Row, number],
  failure: TimerFailure | undefined,
): void {
  const before = failureOf(timer);
  const { transaction: packed } = timer;
  const changesNotes = failure !== undefined || (before !== undefined && set['state'] !== 'done');
  const dropsWork = set['state'] === 'failed' && !keepsWork(draft, tenantId, failure, set['lastError']);
  const noted =
    changesNotes && !dropsWork && packed !== null && draft.rules.keepsFailedTimers
      ? { ...set, transaction: withNotes(packed, { origin: notesOf(packed).origin, failure }) }
      : set;
  if (updateTimer(draft, tenantId, key, noted, expiresAt)) countFailure(draft, tenantId, before, failure);
}

/**
 * Postpones a timer that has been due since `dueAt` if its tenant's rate quota does not admit it, and returns whether
 * it did.
 */
function waitsForQuota(draft: Draft, tenantId: number, key: string, dueAt: number): boolean {
  const { timestamp } = draft;
  const isShared = draft.rules.hasFairShares;
  const waitUs = isShared ? timerWaitUs(draft, tenantId, dueAt) : rateWaitUs(draft, tenantId);
  if (waitUs === 0) return false;
  if (isShared) pauseTimers(draft, tenantId, timestamp + waitUs);
  // Protocol version 2 postpones each timer separately. The delay doubles, or a long backlog would be rewritten every
  // second.
  else
    updateTimer(draft, tenantId, key, {}, timestamp + Math.max(waitUs, Math.min(timestamp - dueAt, timerBackoffUsMax)));
  return true;
}

/**
 * Postpones a timer for lack of disk space. It keeps its due time, and other timers run meanwhile. The delay doubles
 * with each try, so that a long backlog costs little.
 */
export function waitForSpace(
  draft: Draft,
  tenantId: number,
  key: string,
  { dueAt, scheduledAt, lastError }: TimerRow,
  delayFrom: number = draft.timestamp,
): void {
  const waitedUs = delayFrom - Math.max(dueAt ?? 0, scheduledAt);
  const retryAt = delayFrom + Math.max(timerRetries.backoffUsMin, Math.min(waitedUs, timerBackoffUsMax));
  const table = draft.table(tenantId, timersTable);
  // Update the row only on the first try. Later tries merely move its expiry, which records no change.
  if (lastError === 'DiskFull' && table !== undefined) postponeExpiry(draft, table, key, retryAt);
  else updateTimer(draft, tenantId, key, { lastError: 'DiskFull', lastErrorPart: null }, retryAt);
}

/**
 * Runs the transaction of a timer whose row has reached its expiry, and records the outcome in the same command.
 * Returns `finished` if the caller must remove the row, and `blocked` if the timer calls a mutation that the primary
 * has yet to run on this state.
 */
export function runScheduled(
  draft: Draft,
  tenantId: number,
  key: string,
  { runOf, mayGrow }: Firing,
): 'handled' | 'finished' | 'blocked' {
  const timer = readTimer(draft.table(tenantId, timersTable), key);
  assert(timer !== undefined, 'a due timer exists');
  const { dueAt, scheduledAt, transaction: packed } = timer;
  if (dueAt === null || packed === null) {
    countFailure(draft, tenantId, failureOf(timer), undefined);
    return 'finished';
  }
  spend(draft, timerWork.timer + Math.ceil(packed.length * timerWork.byte));
  if (waitsForQuota(draft, tenantId, key, Math.max(dueAt, scheduledAt))) return 'handled';
  const call = callOf(packed);
  draft.context.runningTimer = { name: timer.timer, repeats: timer.everyMs !== null || call?.cron !== undefined };
  const ended =
    call === undefined
      ? runStored(draft, key, timer, { tenantId, timer: timer.timer, scheduledAt, dueAt, packed }, mayGrow)
      : runCall(draft, key, timer, { tenantId, timer: timer.timer, scheduledAt, dueAt, call }, runOf);
  draft.context.runningTimer = undefined;
  return ended;
}

/** A timer with fixed writes, at one due time. */
type DueTransaction = Omit<DueCall, 'call'> & { readonly packed: Uint8Array };

function runStored(draft: Draft, key: string, timer: TimerRow, due: DueTransaction, mayGrow: boolean): 'handled' {
  const { tenantId, dueAt, packed } = due;
  alertOfWork(draft, tenantId, () => {
    const stored = transactionOf(draft, tenantId, packed);
    const named = stored && draft.rules.hasStableRunIds ? withRunIds(stored, due, notesOf(packed).origin) : stored;
    const error = run(draft, named, mayGrow);
    if (error?.code === 'DiskFull') return waitForSpace(draft, tenantId, key, timer);
    const failure = error && finalFailure(dueAt, error.code, error.at);
    recordRun(draft, tenantId, key, timer, afterRun(draft, timer, dueAt, error, null), failure);
  });
  return 'handled';
}

/** Undefined if the run is malformed. */
export function calledTransaction(
  { rules }: Pick<Draft, 'rules'>,
  { transaction, run: encoded }: TimerRun,
): Transaction | undefined {
  if (encoded === undefined || !rules.logsMutationChanges) return transaction;
  const decoded = decodeRun(encoded);
  return decoded && guardedBy(decoded, transaction);
}

/**
 * Runs a timer that calls a mutation. A timer is run at most once in a command, so that its name identifies its run.
 */
function runCall(draft: Draft, key: string, timer: TimerRow, due: DueCall, runOf: RunOf): 'handled' | 'blocked' {
  const { tenantId } = due;
  const isRewritten = (): boolean => draft.table(tenantId, timersTable)?.rows.get(key)?.version === draft.position;
  const called = isRewritten() ? undefined : runOf(due, timer.lastError === 'Conflict');
  if (called === undefined) return 'blocked';
  let isBlocked = false;
  alertOfWork(draft, tenantId, () => {
    const error = run(draft, calledTransaction(draft, called));
    if (error?.code === 'DiskFull') return waitForSpace(draft, tenantId, key, timer);
    isBlocked = error !== undefined && (error.code === 'Conflict' || isCrowdedOut(error));
    if (error?.code === 'Conflict') noteConflict(draft, key, timer, due);
    if (!isBlocked && !isRewritten()) recordCall(draft, key, timer, due, called, error);
  });
  return isBlocked ? 'blocked' : 'handled';
}

function retryCause(draft: Draft, called: TimerRun, error: KernelError | undefined): RetryCause | undefined {
  if (!draft.rules.retriesTimers) return undefined;
  if (error?.code === 'FunctionNotFound') return 'missing';
  return error?.code === 'FunctionFailed' && called.isTerminated === true ? 'terminated' : undefined;
}

/**
 * The note for a call that gets no further try. A rejection is a normal outcome, and counts as a failure only in a
 * module whose edition retries failures.
 */
function failureOfCall(draft: Draft, dueAt: number, called: TimerRun, { code, at }: KernelError): TimerFailure {
  const isDeclined =
    draft.rules.declinesRejectedTimers && code === 'FunctionRejected' && called.retriesFailure !== true;
  return isDeclined ? { dueAt, status: 'declined' } : finalFailure(dueAt, code, at);
}

/** Records the outcome of a call. A timer that is retried stays pending and keeps its due time. */
function recordCall(
  draft: Draft,
  key: string,
  timer: TimerRow,
  { tenantId, dueAt, call }: DueCall,
  called: TimerRun,
  error: KernelError | undefined,
): void {
  const retry = findRetry(draft, tenantId, timer);
  const cause = retryCause(draft, called, error);
  const until = retriedUntil(draft, retry);
  const before = failureOf(timer);
  const mayBackOff = called.retriesFailure === true && error !== undefined && error.code !== 'FunctionRejected';
  const isBackingOff = before?.status === 'retrying';
  // Join the mutation's retry queue only if the timer will not go on retrying with its own backoff. A timer that did
  // both would be counted twice as retrying.
  if (cause !== undefined && until !== undefined && !(mayBackOff && isBackingOff)) {
    recordRun(draft, tenantId, key, timer, [outcomeOf(draft, timer, error), until], isBackingOff ? undefined : before);
    joinQueue(draft, { tenantId, timer: timer.timer, dueAt, name: call.name, cause }, retry);
    return;
  }
  const [set, expiresAt] = afterRun(draft, timer, dueAt, error, called.nextAt);
  const since = before?.since ?? retry?.since ?? draft.timestamp;
  const tryAt = mayBackOff ? nextTryAt(draft, since) : undefined;
  // Retries end before a repeating timer's next due time, so that it keeps its schedule.
  if (tryAt !== undefined && tryAt < expiresAt) {
    recordRun(draft, tenantId, key, timer, [outcomeOf(draft, timer, error), tryAt], {
      dueAt,
      status: 'retrying',
      since,
    });
  } else {
    const missed = draft.rules.countsMissedDueTimes ? (called.missed ?? 0) : 0;
    const counted = missed === 0 ? set : { missed: timer.missed + missed, ...set };
    recordRun(draft, tenantId, key, timer, [counted, expiresAt], error && failureOfCall(draft, dueAt, called, error));
  }
  if (retry !== undefined) leaveQueue(draft, tenantId, retry);
}

/**
 * Reschedules a timer whose run met a conflict. After one conflict, the timer keeps its place among the due timers.
 * After repeated conflicts it is postponed, so that it cannot block the other timers forever.
 */
function noteConflict(draft: Draft, key: string, { lastError }: TimerRow, { tenantId, dueAt }: DueCall): void {
  const { timestamp } = draft;
  const retryAt = lastError === 'Conflict' ? timestamp + 1 + Math.min(timestamp - dueAt, timerBackoffUsMax) : dueAt;
  updateTimer(draft, tenantId, key, { lastError: 'Conflict' }, retryAt);
}
