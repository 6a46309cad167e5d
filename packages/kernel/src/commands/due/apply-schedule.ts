import { assert } from '@kimberlite/base';
import {
  type Cancel,
  failedTimerKeptMs,
  type KernelError,
  type Schedule,
  scheduledBytesMax,
} from '@kimberlite/language';
import { within } from '@kimberlite/language/commands';
import { pack, type PackedFields, type Plain } from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { scheduledTooLarge } from '../../rejections/reject-delivery.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { timerColumns, timersTable } from '../../rows/internal-tables.ts';
import { insertRow } from '../rows/apply-row.ts';
import { addTable } from '../schema/apply-schema.ts';
import { countFailure, failureOf, finalFailure, removeTimer } from './failed-timers.ts';
import { completeOrigin, defaultOrigin } from './run-ids.ts';
import { notesOf, withNotes } from '../../rows/timer-notes.ts';
import { findRetry, leaveQueue } from './timer-retries.ts';
import { readTimer, timerKey, type TimerRow } from './timer-row.ts';

type Failure = KernelError | undefined;

/**
 * Rejects a Schedule that names a missing table. If the check waited until the timer fires, the caller would not see
 * the error.
 */
function tableProblem(draft: Draft, { tenantId, if: conditions, commands }: Schedule<PackedFields>): Failure {
  for (const [list, parts] of [
    ['if', conditions],
    ['commands', commands],
  ] as const) {
    for (const [i, part] of parts.entries()) {
      if (!('table' in part) || draft.table(tenantId, part.table) !== undefined) continue;
      return within(`${list}[${i}]`, draft.missingTable(tenantId, part.table));
    }
  }
  return undefined;
}

/**
 * The old timer's origin if the new timer should keep it, or else undefined. The origin determines the ids of the
 * actions that a timer starts (see `run-ids.ts`). It is kept if the timer is set again with the same work and due time,
 * as an application may do at each start. A backup that holds the earlier timer then gives the same ids.
 */
function keptOrigin(draft: Draft, old: TimerRow | undefined, dueAt: number, work: Uint8Array): string | undefined {
  if (!draft.rules.hasStableRunIds || old?.dueAt !== dueAt || old.transaction === null) return undefined;
  if (old.timer === draft.context.runningTimer?.name) return undefined;
  const before = withNotes(old.transaction, {});
  const isSame = before.length === work.length && before.every((byte, i) => byte === work[i]);
  return isSame ? (notesOf(old.transaction).origin ?? defaultOrigin(old)) : undefined;
}

/** The row of a new timer, in place of `old`. */
function firstRow(
  draft: Draft,
  command: Schedule<PackedFields>,
  dueAt: number,
  work: Uint8Array,
  old: TimerRow | undefined,
): TimerRow {
  const { timer, everyMs = null, failed } = command;
  const isCron = command.call?.cron !== undefined;
  // A cron timer's origin has the base 0 instead of its first due time, because its due times are the same whenever it
  // was set.
  const origin =
    keptOrigin(draft, old, dueAt, work) ?? (command.origin && completeOrigin(command.origin, isCron ? 0 : dueAt));
  const failure = failed && finalFailure(failed.dueAt, failed.error, failed.part);
  const row: TimerRow = {
    timer,
    state: 'pending',
    dueAt,
    everyMs,
    scheduledAt: command.scheduledAt ?? draft.timestamp,
    session: draft.session,
    runs: 0,
    failures: 0,
    missed: 0,
    transaction: (origin ?? failure) === undefined ? work : withNotes(work, { origin, failure }),
  };
  if (failed === undefined) return row;
  const ran = { ...row, runs: 1, failures: 1, lastError: failed.error, lastErrorPart: failed.part ?? null };
  // This Schedule imports a failed timer. If the timer had no further due time, the export gave the failed due time as
  // `dueAt`, and the timer must not run again.
  const continues = (isCron || everyMs !== null) && dueAt !== failed.dueAt;
  return continues ? ran : { ...ran, state: 'failed', dueAt: null };
}

/**
 * Sets a timer in `$timers`. After a rejection the caller must roll back the draft, because that table may already have
 * been created.
 */
export function applySchedule(draft: Draft, command: Schedule<PackedFields>): Failure {
  assert(draft.canUndoWrites, 'setting a timer can be undone');
  const { tenantId, timer, at, afterMs, everyMs = null } = command;
  const { timestamp } = draft;
  const { runningTimer } = draft.context;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const found = draft.table(tenantId, timersTable);
  const old = readTimer(found, timerKey(timer));
  // `ifNotExists` does not keep a one-off timer that is running now, so that its mutation can schedule it again.
  const mayKeep = command.ifNotExists === true && (timer !== runningTimer?.name || runningTimer.repeats);
  const keptDueAt = mayKeep ? old?.dueAt : null;
  if (typeof keptDueAt === 'number') {
    draft.context.result = { dueAt: keptDueAt, skipped: true };
    return undefined;
  }
  const missing = tableProblem(draft, command);
  if (missing !== undefined) return missing;
  // Commands are plain data by definition, although their interfaces do not say so.
  const { call } = command;
  const transaction = pack(
    (call === undefined ? { if: command.if, commands: command.commands } : { call }) as unknown as Plain,
  );
  if (transaction.length > scheduledBytesMax) return scheduledTooLarge(transaction.length, scheduledBytesMax);
  const table = found ?? addTable(draft, { tenantId, name: timersTable, columns: timerColumns, keyPlaces: [0] });
  if ('code' in table) return table;
  const dueAt = at ?? timestamp + (afterMs ?? everyMs ?? 0) * 1000;
  const first = firstRow(draft, command, dueAt, transaction, old);
  const row = parseFields(timersTable, first);
  // A timer that is set by a running timer is queued no earlier than now. Timers that keep scheduling each other for
  // the past would otherwise stay ahead of all others.
  const runsAt = runningTimer === undefined ? dueAt : Math.max(dueAt, timestamp);
  const expiresAt = first.state === 'failed' ? timestamp + failedTimerKeptMs * 1000 : runsAt;
  const replaced = findRetry(draft, tenantId, old);
  const before = failureOf(old);
  const problem = insertRow(draft, table, row, { type: 'Upsert', tenantId, table: timersTable, row, expiresAt }, null);
  draft.context.result = undefined;
  if (problem !== undefined) return problem;
  if (replaced !== undefined) leaveQueue(draft, tenantId, replaced);
  countFailure(draft, tenantId, before, failureOf(first));
  draft.context.result = { dueAt, skipped: false };
  return undefined;
}

export function applyCancel(draft: Draft, { tenantId, timer }: Cancel): Failure {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const cancelled = readTimer(draft.table(tenantId, timersTable), timerKey(timer));
  draft.context.result = { cancelled: cancelled?.state === 'pending' };
  if (cancelled !== undefined) removeTimer(draft, tenantId, cancelled);
  return undefined;
}
