import { assert } from '@kimberlite/base';
import {
  bulkWork,
  crowdedTurnWorkMax,
  dueWork,
  expiredRowsMax,
  overtakingWork,
  type TimerFired,
  type TimerRun,
  timersChangeBytesMax,
  timersWorkMax,
  turnsPerOpMax,
} from '@kimberlite/language';
import { intOfKey, namedKey } from '@kimberlite/language/packed';
import { expireAction } from '../commands/due/apply-actions.ts';
import { isCall, readTimer } from '../commands/due/timer-row.ts';
import { expireRow } from '../commands/rows/cascade.ts';
import { areTimersPaused, endTurn, pauseDueWork, pauseTimers } from '../commands/tenants/pause.ts';
import type { Draft } from '../draft/draft.ts';
import { dueTenants, firstTable, nextExpiry, overdueTables } from '../draft/expiry.ts';
import { rowsWork, spend } from '../draft/write-limits.ts';
import { tracing } from '../query/tracing.ts';
import { actionsTable, timersTable } from '../rows/internal-tables.ts';
import { isWorkHeld } from '../state/gates.ts';
import { findTenant, type KernelState, type TableState } from '../state/state.ts';
import { type Firing, type RunOf, runScheduled, waitForSpace } from './run-scheduled.ts';

// Time passes only in the log: a row expires when the TimerFired that removes it is applied. The state determines what
// is due, so a late, early or repeated TimerFired is harmless.

/** The one timer that the primary arms: for the first row to expire, which may be a row of `$timers`. */
const name = 'expiry';
/**
 * How long a tenant's due work is postponed if it does not fit on disk. Each try costs the primary several dry runs.
 */
const withoutSpaceUs = 10_000_000;

/** The table with this key, if its first row is due. */
function dueTable(draft: Draft, key: string): TableState | undefined {
  const table = draft.tables.get(key);
  const first = table?.expiries.ascend().key;
  if (table === undefined || first === undefined || intOfKey(first) > draft.timestamp) return undefined;
  if (table.name !== timersTable) return table;
  return areTimersPaused(draft, table.tenantId) || isWorkHeld(draft.tenant(table.tenantId)) ? undefined : table;
}

/** The table with the tenant's longest overdue row. */
function nextTable(draft: Draft, tenantId: number): TableState | undefined {
  const first = firstTable(draft, tenantId);
  return first === undefined || first.dueAt > draft.timestamp ? undefined : draft.tables.get(first.key);
}

/**
 * Expires the table's first row or runs its first timer. Returns false if that timer calls a mutation that the primary
 * has not run yet.
 */
function fireFirst(draft: Draft, table: TableState, firing: Firing): boolean {
  const key = table.expiries.ascend().value;
  if (table.name === actionsTable) {
    expireAction(draft, table.tenantId, key);
    return true;
  }
  const row = table.rows.get(key);
  assert(row !== undefined, 'an expiring row exists');
  const timer = table.name === timersTable ? runScheduled(draft, table.tenantId, key, firing) : 'finished';
  if (timer === 'finished') {
    if (draft.rules.hasFairShares) spend(draft, dueWork.expiry + rowsWork(table, 1, 0));
    expireRow(draft, table, key, row);
  }
  return timer !== 'blocked';
}

/** Before protocol version 3, the rows of all tenants are handled earliest first. */
function fireInOrder(draft: Draft): void {
  for (let fired = 0; fired < expiredRowsMax; fired++) {
    const [tenantId] = dueTenants(draft, draft.timestamp, 1);
    const table = tenantId === undefined ? undefined : nextTable(draft, tenantId);
    if (table === undefined) return;
    const { opWork } = draft.spentInOp.writes;
    const isFull = opWork > timersWorkMax || draft.counters.storedChangeBytes > timersChangeBytesMax;
    if (table.name === timersTable && isFull) return;
    fireFirst(draft, table, { runOf: () => undefined, mayGrow: true });
  }
}

/** The op's work so far, including that of rejected transactions. */
function workDone(draft: Draft): number {
  const { opWork, opSurcharge } = draft.spentInOp.writes;
  // Count changed rows rather than stored history where mutations are logged as changes. A fork keeps no history, yet
  // must end each tenant's turn at the same point as the replicas that apply the log.
  const bytes = draft.rules.logsMutationChanges ? draft.counters.changedRowBytes : draft.counters.storedChangeBytes;
  return opWork + opSurcharge + Math.ceil(bytes * bulkWork.byte);
}

/**
 * Handles a few due rows in the tables that the turn has not `served`, so that a backlog in one table does not keep the
 * tenant's locks from expiring. Timers come last, because one timer can cost any amount.
 */
function overtake(draft: Draft, tenantId: number, served: ReadonlySet<string>, firing: Firing): void {
  const serve = (key: string, workMax: number): void => {
    if (served.has(key)) return;
    const end = Math.min(workMax, workDone(draft) + overtakingWork.table);
    for (let table = dueTable(draft, key); table !== undefined && workDone(draft) < end; table = dueTable(draft, key)) {
      if (!fireFirst(draft, table, firing)) return;
    }
  };
  const timers = namedKey(tenantId, timersTable);
  const turnEnd = workDone(draft) + overtakingWork.turn;
  for (const key of overdueTables(draft, tenantId, draft.timestamp, overtakingWork.turn / dueWork.expiry)) {
    if (key !== timers) serve(key, turnEnd);
  }
  serve(timers, Number.POSITIVE_INFINITY);
}

/** Handles a tenant's due rows in order until it has used its share of work. The last one may go beyond it. */
function takeTurn(draft: Draft, tenantId: number, share: number, firing: Firing): void {
  tracing.tracer?.turnStarted(tenantId);
  const before = workDone(draft);
  const served = new Set<string>();
  let table = nextTable(draft, tenantId);
  for (; table !== undefined && workDone(draft) - before < share; table = nextTable(draft, tenantId)) {
    served.add(table.key);
    if (!fireFirst(draft, table, firing)) break;
  }
  if (table !== undefined) overtake(draft, tenantId, served, firing);
  endTurn(draft, tenantId, workDone(draft) - before, table !== undefined);
  spend(draft, dueWork.turn);
}

/**
 * The tenants with due rows take turns, the longest waiting first. Each gets an equal share of what the op has left.
 */
export function fireInTurns(draft: Draft, firing: Firing): void {
  const tenantIds = dueTenants(draft, draft.timestamp, turnsPerOpMax);
  const shareMax = draft.turns.size > 1 && draft.rules.shortensCrowdedTurns ? crowdedTurnWorkMax : timersWorkMax;
  const workMax =
    draft.context.rowsMax === undefined ? timersWorkMax : Math.min(timersWorkMax, draft.context.rowsMax * bulkWork.row);
  for (const [i, tenantId] of tenantIds.entries()) {
    const left = workMax - workDone(draft);
    if (left <= 0) return;
    takeTurn(draft, tenantId, Math.min(shareMax, Math.ceil(left / (tenantIds.length - i))), firing);
  }
}

/**
 * Postpones the first due tenant's work, when even its shortest turn does not fit on disk. If the tenant has a due
 * timer, that is the likely cause, so it moves behind the other timers. If not, the cause is an expiry that cascades. A
 * row's expiry must not change, so all of the tenant's due work is paused.
 */
function postponeFirst(draft: Draft): void {
  const [tenantId] = dueTenants(draft, draft.timestamp, 1);
  if (tenantId === undefined) return;
  const restEnd = draft.timestamp + withoutSpaceUs;
  const timers = dueTable(draft, namedKey(tenantId, timersTable));
  if (timers === undefined) return pauseDueWork(draft, tenantId, restEnd);
  const key = timers.expiries.ascend().value;
  const timer = readTimer(timers, key);
  assert(timer !== undefined, 'a due timer exists');
  if (timer.dueAt !== null) waitForSpace(draft, tenantId, key, timer, restEnd);
  pauseTimers(draft, tenantId, restEnd);
}

/** Removes expired rows and runs due timers. The primary proposes the command again while any remain due. */
export function fireTimers(draft: Draft, { runs = [], isGrowthStopped, postponesFirst }: TimerFired): undefined {
  if (postponesFirst) postponeFirst(draft);
  else if (draft.rules.hasFairShares)
    fireInTurns(draft, { runOf: loggedRuns(runs), mayGrow: isGrowthStopped !== true });
  else fireInOrder(draft);
  return undefined;
}

/**
 * Looks up a due timer's mutation result among those that the primary has logged. Each is returned at most once, and
 * only for the due time for which it was computed.
 */
function loggedRuns(runs: readonly TimerRun[]): RunOf {
  const left = new Map(runs.map((run) => [`${run.transaction.tenantId} ${run.timer}`, run]));
  return ({ tenantId, timer, scheduledAt, dueAt }) => {
    const run = left.get(`${tenantId} ${timer}`);
    left.delete(`${tenantId} ${timer}`);
    return run?.scheduledAt === scheduledAt && run.dueAt === dueAt ? run : undefined;
  };
}

/** Whether a TimerFired at this time would soon meet a timer that calls a mutation. */
export function hasDueCall(state: KernelState, timestamp: number): boolean {
  return dueTenants(state, timestamp, turnsPerOpMax).some((tenantId) => {
    if (isWorkHeld(findTenant(state, tenantId))) return false;
    const table = state.tables.get(namedKey(tenantId, timersTable));
    const first = table?.expiries.ascend();
    if (first?.key === undefined || intOfKey(first.key) > timestamp) return false;
    const packed = readTimer(table, first.value)?.transaction;
    return packed != null && isCall(packed);
  });
}

/** Reports the earliest expiry, after a command that changed it. */
export function emitTimer(draft: Draft): void {
  draft.context.timerMoved = false;
  const due = nextExpiry(draft);
  draft.emit(due === null ? { type: 'CancelTimer', name } : { type: 'SetTimer', name, due });
}
