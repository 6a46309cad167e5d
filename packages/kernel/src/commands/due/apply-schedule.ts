import { type Cancel, type KernelError, type Schedule, scheduledBytesMax } from '@kimberlite/language';
import { within } from '@kimberlite/language/commands';
import { pack, type PackedFields, type Plain } from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { scheduledTooLarge } from '../../rejections/reject-delivery.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { retriesTable, timerColumns, timersTable } from '../../rows/internal-tables.ts';
import { insertRow } from '../rows/apply-row.ts';
import { removeRow } from '../rows/write-row.ts';
import { addTable } from '../schema/apply-schema.ts';
import { findRetry, leaveQueue } from './timer-retries.ts';
import { readTimer, timerKey, type TimerRow } from './timer-row.ts';

type Failure = KernelError | undefined;

/** Reports a misspelt table to the caller, who would not see it when the timer fires. */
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

/** After a rejection, the caller must roll back the draft, which may have gained the table. */
export function applySchedule(draft: Draft, command: Schedule<PackedFields>): Failure {
  const { tenantId, timer, at, afterMs, everyMs = null } = command;
  const { timestamp, session } = draft;
  const { runningTimer } = draft.context;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const found = draft.table(tenantId, timersTable);
  // A timer in its only run is no longer pending, so its mutation can schedule it again.
  const mayKeep = command.ifNotExists === true && (timer !== runningTimer?.name || runningTimer.repeats);
  const keptDueAt = mayKeep ? readTimer(found, timerKey(timer))?.dueAt : null;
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
  const row = parseFields(timersTable, {
    timer,
    state: 'pending',
    dueAt,
    everyMs,
    scheduledAt: timestamp,
    session,
    runs: 0,
    failures: 0,
    missed: 0,
    transaction,
  } satisfies TimerRow);
  // Timers that keep scheduling each other for the past would otherwise stay ahead of all others.
  const expiresAt = runningTimer === undefined ? dueAt : Math.max(dueAt, timestamp);
  const mayBeQueued = draft.table(tenantId, retriesTable) !== undefined;
  const replaced = mayBeQueued ? findRetry(draft, tenantId, readTimer(table, timerKey(timer))) : undefined;
  const failure = insertRow(draft, table, row, { type: 'Upsert', tenantId, table: timersTable, row, expiresAt }, null);
  if (failure === undefined && replaced !== undefined) leaveQueue(draft, tenantId, replaced);
  draft.context.result = failure === undefined ? { dueAt, skipped: false } : undefined;
  return failure;
}

export function applyCancel(draft: Draft, { tenantId, timer }: Cancel): Failure {
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const table = draft.table(tenantId, timersTable);
  const key = timerKey(timer);
  const cancelled = readTimer(table, key);
  const retry = findRetry(draft, tenantId, cancelled);
  draft.context.result = { cancelled: cancelled?.state === 'pending' };
  const row = table?.rows.get(key);
  if (table !== undefined && row !== undefined) removeRow(draft, table, key, row);
  if (retry !== undefined) leaveQueue(draft, tenantId, retry);
  return undefined;
}
