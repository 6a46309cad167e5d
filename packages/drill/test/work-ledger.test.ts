import { expect, test } from 'vitest';
import { hostsIn } from '../src/stage/confine-network.ts';
import type { RunEvent } from '../src/stage/repeat-preload.ts';
import { leadsOf } from '../src/stage/repeats.ts';
import { type ActionRow, type Insight, type TimerRow, WorkLedger } from '../src/stage/work-ledger.ts';

const action: ActionRow = { runId: 'a', action: 'mail', state: 'pending', startedAt: 1, dueAt: 1, lastError: null };
const timer: TimerRow = {
  timer: 'close:7',
  state: 'pending',
  dueAt: 5,
  runs: 0,
  failures: 0,
  lastRunAt: null,
  lastError: null,
  lastErrorPart: null,
};
const run = { name: 'mail', runId: 'a', startedAt: 1, attempt: 1, atMs: 0 };
const cancelsNothing: Insight = { runs: [], mayCancel: { action: false, timer: false } };
const nowUs = 10;

/** Each reading has one row, or none. */
function problemsOf(
  readings: readonly (ActionRow | TimerRow | null)[],
  insight: Insight | null = cancelsNothing,
): string {
  const ledger = new WorkLedger();
  for (const row of readings)
    ledger.observe(row && 'runId' in row ? [row] : [], row && 'timer' in row ? [row] : [], nowUs);
  return ledger.record(nowUs, insight).problems.join('\n');
}

test('due work that has not ended is stuck, even if its next try is far ahead', () => {
  expect(problemsOf([{ ...action, state: 'running' }])).toMatch(/"mail" did not finish.* still running/);
  expect(problemsOf([{ ...action, dueAt: 99, lastError: 'no provider' }])).toContain('retried after: no provider');
  expect(problemsOf([action, { ...action, dueAt: 99 }])).toContain('still pending');
  expect(problemsOf([{ ...timer, lastRunAt: 6, lastError: 'FunctionNotFound' }])).toMatch(
    /close:7.* retried after: FunctionNotFound/,
  );
});

test('work that is due later, postponed or declined is no problem', () => {
  expect(problemsOf([{ ...action, dueAt: 99 }])).toBe('');
  expect(problemsOf([timer, { ...timer, dueAt: 99 }])).toBe('');
  expect(problemsOf([{ ...timer, state: 'failed', lastError: 'PreconditionFailed', lastErrorPart: 'if[0]' }])).toBe('');
});

test('a later success does not hide the failed run of a repeating timer', () => {
  const failed = { ...timer, runs: 1, failures: 1, lastRunAt: 5, dueAt: 8, lastError: 'FunctionRejected' };
  expect(problemsOf([failed, { ...failed, runs: 2, lastRunAt: 8, dueAt: 11, lastError: null }])).toContain(
    'FunctionRejected',
  );
});

test.each([action, timer])('work that disappears is lost, unless it may have been cancelled', (row) => {
  expect(problemsOf([row, null])).toContain('disappeared before finishing');
  expect(problemsOf([row, null], { runs: [], mayCancel: { action: true, timer: true } })).toBe('');
  expect(problemsOf([row, null], null)).toBe('');
});

test('finished work may disappear', () => {
  expect(problemsOf([action, null], { ...cancelsNothing, runs: [[{ ...run, type: 'finished' }]] })).toBe('');
  expect(problemsOf([{ ...timer, state: 'done' }, null])).toBe('');
});

test.each([
  { keys: [[null, null]], leads: 0 },
  { keys: [['a'], ['a', 'b'], ['b', 'a']], leads: 0 },
  { keys: [['a'], ['a', 'b'], ['a', 'c']], leads: 1 },
  { keys: [[null], [null], [null]], leads: 1 },
])('attempts that send the keys $keys give $leads lead(s)', ({ keys, leads }) => {
  const events = keys.flatMap((sent, attempt) =>
    sent.map((key): RunEvent => ({ ...run, type: 'sent', request: 'POST /', attempt, key })),
  );
  expect(leadsOf([events])).toHaveLength(leads);
});

test("only URLs in the workload's env allow a host", () => {
  const env = { KEY: 'sk:1', NAME: 'a.example', MAIL: 'smtp://user:word@Mail.example:25', PAY: 'http://[fd00::1]/pay' };
  expect(hostsIn(env)).toEqual(['mail.example', 'fd00::1']);
});

test('the count of finished actions is a lower bound where they are only polled', () => {
  const ledger = new WorkLedger();
  ledger.observe([action], [timer], nowUs);
  const bounded = (insight: Insight | null) =>
    ledger.record(nowUs, insight).totals.flatMap(({ kind, isLowerBound }) => (isLowerBound ? kind : []));
  expect(bounded(null)).toEqual(['action']);
  expect(bounded(cancelsNothing)).toEqual([]);
});
