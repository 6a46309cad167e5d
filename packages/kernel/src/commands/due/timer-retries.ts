import { assert } from '@kimberlite/base';
import { timerRetries, timerWork } from '@kimberlite/language';
import { keyPart, namedKey } from '@kimberlite/language/packed';
import { showRow } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { dueTenants } from '../../draft/expiry.ts';
import { spend } from '../../draft/write-limits.ts';
import { retriesTable, retryColumns, timersTable } from '../../rows/internal-tables.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import { addInternalRow, postponeExpiry, removeRow } from '../rows/write-row.ts';
import { addTable } from '../schema/apply-schema.ts';
import { callOf, readTimer, timerKey, type TimerRow } from './timer-row.ts';

// A timer whose mutation is missing or was terminated waits in a queue for that mutation. Only the first of a queue is
// tried again, so the cost of an outage does not grow with the number of timers. When it leaves the queue, the next one
// is due at once. A timer that never reaches the front still gets one last try when its retry period ends.

/** Why a run is worth another try. */
export type RetryCause = keyof typeof timerRetries.backoffUsMax;

/** A row of `$retries`. */
type RetryRow = {
  readonly function: string;
  readonly place: number;
  readonly timer: string;
  /** The time of the first failed try for this due time. */
  readonly since: number;
};

/** A timer's entry in its queue. */
export interface Retry extends RetryRow {
  readonly key: string;
}

const queueKey = (name: string): string => keyPart('text', false, name);
const entryKey = (name: string, place: number, timer: string): string =>
  queueKey(name) + keyPart('timestamp', false, place) + timerKey(timer);

function readRetry(table: TableState, key: string): Retry | undefined {
  const row = table.rows.get(key);
  return row && { key, ...(showRow(retryColumns, row) as RetryRow) };
}

/**
 * The timer's entry in its retry queue, if it has one. A timer that has not run since it became due needs no lookup.
 */
export function findRetry(draft: Draft, tenantId: number, timer: TimerRow | undefined): Retry | undefined {
  if (timer?.dueAt == null || timer.lastRunAt == null || timer.lastRunAt < timer.dueAt) return undefined;
  const table = draft.table(tenantId, retriesTable);
  const call = callOf(timer.transaction);
  if (table === undefined || call === undefined) return undefined;
  const at = (place: number): Retry | undefined => readRetry(table, entryKey(call.name, place, timer.timer));
  return at(timer.dueAt) ?? at(timer.lastRunAt);
}

/** When the timer's retry period ends, or undefined if it has already ended, so that this failure is final. */
export function retriedUntil({ timestamp }: Draft, retry: Retry | undefined): number | undefined {
  const until = (retry?.since ?? timestamp) + timerRetries.forUs;
  return timestamp < until ? until : undefined;
}

function remove(draft: Draft, tenantId: number, { key }: Retry): void {
  const table = draft.table(tenantId, retriesTable);
  const row = table?.rows.get(key);
  if (table !== undefined && row !== undefined) removeRow(draft, table, key, row);
}

/** Makes the first timer of a queue due by the time that `timeOf` gives. */
function wakeFirst(
  draft: Draft,
  tenantId: number,
  name: string,
  timeOf: (first: Retry, row: TimerRow) => number,
): void {
  const [queues, timers] = [draft.table(tenantId, retriesTable), draft.table(tenantId, timersTable)];
  const key = queues?.rows.ascend(queueKey(name)).key;
  const first = queues === undefined || key === undefined ? undefined : readRetry(queues, key);
  if (timers === undefined || first?.function !== name) return;
  const rowKey = timerKey(first.timer);
  const row = readTimer(timers, rowKey);
  // A queued timer's row can be missing only if memory is corrupt. Ignore it here; comparing state with the other
  // replicas detects that.
  if (row === undefined) return;
  const at = timeOf(first, row);
  if (at < (timers.rows.get(rowKey)?.expiresAt ?? 0)) postponeExpiry(draft, timers, rowKey, at);
}

/** Removes a timer from its retry queue. The queue's new first timer becomes due again at its original due time. */
export function leaveQueue(draft: Draft, tenantId: number, retry: Retry): void {
  spend(draft, timerWork.timer);
  remove(draft, tenantId, retry);
  wakeFirst(draft, tenantId, retry.function, (_, { dueAt, scheduledAt }) => Math.max(dueAt ?? 0, scheduledAt));
}

/** A timer whose run has just failed, and whose row has been updated. */
export interface FailedAttempt {
  readonly tenantId: number;
  readonly timer: string;
  readonly dueAt: number;
  readonly name: string;
  readonly cause: RetryCause;
}

/**
 * Puts a timer into its mutation's retry queue, replacing its entry `before`. If the mutation is missing, timers stay
 * in the order of their due times. A timer whose run was terminated goes to the back, because its own input may be the
 * cause.
 */
export function joinQueue(draft: Draft, failed: FailedAttempt, before: Retry | undefined): void {
  const { tenantId, timer, dueAt, name, cause } = failed;
  const { timestamp } = draft;
  spend(draft, timerWork.timer);
  if (before !== undefined) remove(draft, tenantId, before);
  const parts = { tenantId, name: retriesTable, columns: retryColumns, keyPlaces: [0, 1, 2] };
  const table = draft.table(tenantId, retriesTable) ?? addTable(draft, parts, true);
  assert(!('code' in table), 'no quota applies to the table of retries');
  const place = cause === 'missing' ? dueAt : timestamp;
  const row: RetryRow = { function: name, place, timer, since: before?.since ?? timestamp };
  addInternalRow(draft, table, entryKey(name, place, timer), row);
  wakeFirst(draft, tenantId, name, ({ since }) => {
    const backoffUs = Math.max(timerRetries.backoffUsMin, Math.floor((timestamp - since) / 2));
    return timestamp + Math.min(backoffUs, timerRetries.backoffUsMax[cause]);
  });
}

/** The timers that wait for another try, and a mutation that one of them waits for. */
export interface RetryingTimers {
  readonly count: number;
  readonly example: { readonly tenantId: number; readonly function: string };
}

/**
 * Caches the function name in the first row of each version of `$retries`, so that repeated calls of `retryingTimers`
 * read nothing from disk.
 */
const firstFunctions = new WeakMap<object, string | undefined>();

/**
 * Counts the timers that wait for a retry, or returns null if there are none. A tenant with such a timer always has
 * work due within `dueWithinUs`, so other tenants are skipped.
 */
export function retryingTimers(state: KernelState): RetryingTimers | null {
  let count = 0;
  let example: RetryingTimers['example'] | undefined;
  for (const tenantId of dueTenants(state, state.timestamp + timerRetries.dueWithinUs, Number.POSITIVE_INFINITY)) {
    const table = state.tables.get(namedKey(tenantId, retriesTable));
    if (table === undefined || table.rows.size === 0) continue;
    count += table.rows.size;
    if (example !== undefined && example.tenantId < tenantId) continue;
    const first = firstFunctions.get(table) ?? readRetry(table, table.rows.ascend().key ?? '')?.function;
    firstFunctions.set(table, first);
    example = first === undefined ? undefined : { tenantId, function: first };
  }
  return example === undefined ? null : { count, example };
}
