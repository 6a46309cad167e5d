import { assert } from '@kimberlite/base';
import { unpack } from '../codec/packed.ts';
import type { Transaction } from '../command.ts';
import type { KernelError } from '../error.ts';
import { doneTimerKeptMs, failedTimerKeptMs, fairSharesVersion, timerBackoffUsMax, timerWork } from '../limits.ts';
import { invalidInLog } from '../rejections/reject-request.ts';
import type { Draft } from '../state/draft.ts';
import { timersTable } from '../state/internal-tables.ts';
import { checkTransaction } from '../validation/validate-transaction.ts';
import { isRecord } from '../values/canonical-json.ts';
import type { Row } from '../values/value.ts';
import { rewriteRow } from './apply-row.ts';
import { readTimer, type TimerRow } from './apply-schedule.ts';
import { pauseTimers } from './pause.ts';
import { alertOfWork } from './quota-alerts.ts';
import { countCommand, rateWaitUs, timerWaitUs } from './rate-quota.ts';
import { applyTransaction } from './transaction.ts';
import { beginCommand, spend } from './write-limits.ts';

/** Undefined only if memory is damaged, which must not stop the replica before the comparison with its peers. */
function transactionOf(draft: Draft, tenantId: number, packed: Uint8Array): Transaction | undefined {
  const stored = unpack(packed);
  if (!stored.ok || !isRecord(stored.value)) return undefined;
  const checked = checkTransaction({ tenantId, ...stored.value }, {}, draft.version);
  return checked.ok ? checked.value : undefined;
}

function run(draft: Draft, tenantId: number, packed: Uint8Array): KernelError | undefined {
  const transaction = transactionOf(draft, tenantId, packed);
  if (transaction === undefined) return invalidInLog('commands');
  beginCommand(draft);
  const error = applyTransaction(draft, transaction);
  if (error !== undefined) draft.result = undefined;
  if (error === undefined || draft.version >= fairSharesVersion) countCommand(draft, transaction);
  draft.result = undefined;
  spend(draft, timerWork.part * (transaction.if.length + transaction.commands.length));
  return error;
}

/** The timer's new columns after a run, and its row's next expiry. */
function afterRun(draft: Draft, timer: TimerRow, dueAt: number, error: KernelError | undefined): [Row, number] {
  const { timestamp, position } = draft;
  const outcome = {
    runs: timer.runs + 1,
    failures: timer.failures + (error === undefined ? 0 : 1),
    lastRunAt: timestamp,
    lastPosition: position,
    // Replicated state holds no error messages.
    lastError: error?.code ?? null,
    lastErrorPart: error?.at ?? null,
  };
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

function update(draft: Draft, tenantId: number, key: string, set: Row, expiresAt: number): void {
  const table = draft.table(tenantId, timersTable);
  assert(table !== undefined, 'the table of timers lasts as long as its tenant');
  const old = table.rows.get(key);
  // The transaction may have cancelled its own timer.
  if (old !== undefined) rewriteRow(draft, table, { key, old }, set, expiresAt);
}

/** Postpones a timer that has been due since `dueAt` if its tenant's rate quota does not admit it, and returns whether it did. */
function waitsForQuota(draft: Draft, tenantId: number, key: string, dueAt: number): boolean {
  const { timestamp } = draft;
  const isShared = draft.version >= fairSharesVersion;
  const waitUs = isShared ? timerWaitUs(draft, tenantId, dueAt) : rateWaitUs(draft, tenantId);
  if (waitUs === 0) return false;
  if (isShared) pauseTimers(draft, tenantId, timestamp + waitUs);
  // Version 2 moves each timer. The delay doubles, or a long backlog would be rewritten every second.
  else update(draft, tenantId, key, {}, timestamp + Math.max(waitUs, Math.min(timestamp - dueAt, timerBackoffUsMax)));
  return true;
}

/**
 * Runs the transaction of a timer whose row has reached its expiry, and records the outcome in the same command. Returns
 * false if the timer has finished, so that its row is to be removed.
 */
export function runScheduled(draft: Draft, tenantId: number, key: string): boolean {
  const timer = readTimer(draft.table(tenantId, timersTable), key);
  assert(timer !== undefined, 'a due timer exists');
  const { dueAt, transaction } = timer;
  if (dueAt === null || transaction === null) return false;
  spend(draft, timerWork.timer + Math.ceil(transaction.length * timerWork.byte));
  if (waitsForQuota(draft, tenantId, key, Math.max(dueAt, timer.scheduledAt))) return true;
  alertOfWork(draft, tenantId, () => {
    const error = run(draft, tenantId, transaction);
    update(draft, tenantId, key, ...afterRun(draft, timer, dueAt, error));
  });
  return true;
}
