import {
  dueWork,
  overtakingWork,
  type TimerFired,
  timersWorkMax,
  timerWork,
  turnsPerOpMax,
} from '@kimberlite/language';
import { crowdedTurnWorkMax } from '@kimberlite/language';
import { intOfKey } from '@kimberlite/language/packed';
import { parseCommand } from '@kimberlite/language/shapes';
import { calledTransaction, transactionOf } from '../apply/run-scheduled.ts';
import { isCall, readTimer } from '../commands/due/timer-row.ts';
import { dueTenants, firstTable, overdueTables } from '../draft/expiry.ts';
import { timersTable } from '../rows/internal-tables.ts';
import type { KernelState } from '../state/state.ts';
import { rulesIn } from '../versions/rules.ts';
import { commandSteps } from './command-steps.ts';
import { mayMiss, mayTenantMiss } from './paged-tables.ts';
import { noSteps, type Rehearsal, type Step } from './rehearsal.ts';

// Finds the rows and timers that the next TimerFired will probably handle.

/**
 * The most expiring rows that one prefetch step lists. Timers, and rows whose deletion can cascade, are listed one at a
 * time, because a single one can use up the tenant's share of work.
 */
const listedMax = 256;

/**
 * The steps that prefetch a table's due rows, starting at the key `from` of `table.expiries`, until the estimated work
 * reaches `workEnd`.
 */
function dueRows(rehearsal: Rehearsal, state: KernelState, tableKey: string, from: string, workEnd: number): Step[] {
  const table = state.tables.get(tableKey);
  const steps: Step[] = [];
  if (table === undefined || (table.name !== timersTable && !mayMiss(state, table))) return steps;
  const timestamp = rehearsal.timestamp();
  const countMax = table.name === timersTable || table.referrers.length > 0 ? 1 : listedMax;
  for (const at = table.expiries.ascend(from); rehearsal.work < workEnd && !rehearsal.isSpent; at.next()) {
    const { key } = at;
    if (key === undefined) break;
    const isDue = intOfKey(key) <= timestamp;
    if (!isDue && steps.length === 0) break;
    // Continue in a later step even if the next row is not due yet. It may fall due while the listed rows are read.
    if (!isDue || steps.length >= countMax)
      return [...steps, { kind: 'serial', run: (later) => dueRows(rehearsal, later, tableKey, key, workEnd) }];
    rehearsal.work += dueWork.expiry;
    rehearsal.countRows(table, 1);
    steps.push(rehearsal.removal(table, at.value, new Set()));
    if (table.name === timersTable) steps.push(timerStep(rehearsal, tableKey, at.value));
  }
  return steps;
}

const timerStep = (rehearsal: Rehearsal, tableKey: string, key: string): Step => ({
  kind: 'lookup',
  run: (state) => {
    const table = state.tables.get(tableKey);
    const timer = readTimer(table, key);
    const packed = timer?.state === 'pending' ? timer.transaction : null;
    if (table === undefined || packed == null) return noSteps;
    rehearsal.work += timerWork.timer + Math.ceil(packed.length * timerWork.byte);
    const stored = isCall(packed) ? undefined : transactionOf(rehearsal, table.tenantId, packed);
    return stored === undefined ? noSteps : commandSteps(rehearsal, state, parseCommand(stored));
  },
});

function turnSteps(rehearsal: Rehearsal, state: KernelState, tenantId: number, share: number): readonly Step[] {
  const first = firstTable(state, tenantId)?.key;
  if (first === undefined || !mayTenantMiss(state, tenantId)) return noSteps;
  const overdue = overdueTables(state, tenantId, rehearsal.timestamp(), overtakingWork.turn / dueWork.expiry);
  return [...new Set([first, ...overdue])].map((key) => {
    const work = key === first ? share : share / overdue.length;
    return { kind: 'serial', run: (later) => dueRows(rehearsal, later, key, '', rehearsal.work + work) };
  });
}

export function dueSteps(rehearsal: Rehearsal, state: KernelState, { runs = [] }: TimerFired): readonly Step[] {
  const tenantIds = dueTenants(state, rehearsal.timestamp(), turnsPerOpMax);
  const shareMax = state.turns.size > 1 ? crowdedTurnWorkMax : timersWorkMax;
  const workEnd = rehearsal.work + timersWorkMax;
  const turns = tenantIds.map((tenantId, i): Step => {
    const share = (): number => Math.min(shareMax, (workEnd - rehearsal.work) / (tenantIds.length - i));
    return { kind: 'lookup', run: (later) => turnSteps(rehearsal, later, tenantId, share()) };
  });
  const called = runs.flatMap((run) => calledTransaction({ rules: rulesIn(rehearsal.version) }, run) ?? []);
  return [...turns, ...called.flatMap((transaction) => commandSteps(rehearsal, state, parseCommand(transaction)))];
}
