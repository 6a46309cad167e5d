import { protocolVersion } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { TimerRun } from '../../language/src/commands/command.ts';
import { readInternal } from '../src/apply/internal-commands.ts';
import {
  applyBatch,
  decode,
  type DueCall,
  encode,
  Fork,
  recomputeStateHash,
  retryingTimers,
  stateHash,
  timerRetries,
} from '../src/index.ts';
import { nextExpiry } from '../src/draft/expiry.ts';
import { Kernel } from './kernel.ts';

type Ending = 'ok' | 'missing' | 'terminated' | 'throws' | 'conflict';

const tenantId = 1;
const hourMs = 3_600_000;
const cronUs = 60_000_000;
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** A kernel whose primary ends the run of each timer as `endings` says for the timer, or else for its function. */
class Timers extends Kernel {
  endings: Record<string, Ending> = {};
  /** The timers that were tried, and those whose run committed, in order. */
  tried: string[] = [];
  readonly committed: string[] = [];

  constructor(version = protocolVersion) {
    super();
    this.version = version;
    this.run({ type: 'CreateTenant', tenantId, name: 'one' });
  }

  schedule(timer: string, name: string, timing: object = { afterMs: 10 }, cron?: string): void {
    const call = { name, input: '', ...(cron && { cron }) };
    expect(this.run({ type: 'Schedule', tenantId, timer, call, ...timing }).ok).toBe(true);
  }

  private runOf({ timer, scheduledAt, dueAt, call }: DueCall): TimerRun {
    const ending = this.endings[timer] ?? this.endings[call.name] ?? 'ok';
    const failures = { missing: 'FunctionNotFound', conflict: 'Conflict' } as const;
    const failure = ending === 'missing' || ending === 'conflict' ? failures[ending] : 'FunctionFailed';
    this.tried.push(timer);
    if (ending === 'ok') this.committed.push(timer);
    return {
      timer,
      scheduledAt,
      dueAt,
      transaction: {
        type: 'Transaction',
        tenantId,
        if: [],
        commands: [],
        result: '',
        ...(ending !== 'ok' && { failure }),
      },
      nextAt: call.cron === undefined ? null : (Math.floor(this.timestamp / cronUs) + 1) * cronUs,
      ...(ending === 'terminated' && { isTerminated: true }),
    };
  }

  /** Lets time pass, and fires the timers whenever the kernel asks for it. */
  pass(ms: number): void {
    const end = this.timestamp + ms * 1000;
    for (let due = nextExpiry(this.state); due !== null && due <= end; due = nextExpiry(this.state)) {
      this.timestamp = Math.max(due, this.timestamp + 1);
      const when = { op: this.state.op + 1, timestamp: this.timestamp, version: this.version };
      const runs: TimerRun[] = [];
      new Fork(this.state, when).fireTimers((call) => runs[runs.push(this.runOf(call)) - 1]);
      const command = readInternal({ type: 'TimerFired', runs });
      if (!command.ok) throw new Error(command.error.message);
      const entry = { ...when, position: this.state.position + 1, session: 0, command: command.value };
      this.state = applyBatch(this.state, [entry]).state;
    }
    this.timestamp = Math.max(end, this.timestamp);
  }

  /** Lets time pass while the cluster is down. */
  skip(ms: number): void {
    this.timestamp += ms * 1000;
  }

  restart(): void {
    const decoded = decode(encode(this.state));
    if (!decoded.ok) throw new Error(decoded.error);
    expect([stateHash(decoded.value), recomputeStateHash(this.state)]).toEqual(Array(2).fill(stateHash(this.state)));
    this.state = decoded.value;
  }

  row(timer: string) {
    return this.rows({ tenantId, table: '$timers', where: { timer } })[0];
  }

  get retrying(): number {
    return retryingTimers(this.state)?.count ?? 0;
  }
}

test.each([
  ['missing', 'FunctionNotFound', 5_000],
  ['terminated', 'FunctionFailed', 30_000],
] as const)(
  'a timer whose function is %s stays pending, and runs once after the fix',
  (ending, lastError, withinMs) => {
    const timers = new Timers();
    timers.endings = { f: ending };
    timers.schedule('a', 'f');
    const { dueAt } = timers.row('a');
    timers.pass(hourMs);
    expect(timers.row('a')).toMatchObject({ state: 'pending', dueAt, lastError, failures: timers.tried.length });
    expect(timers.tried.length).toBeLessThan(hourMs / withinMs + 20);
    timers.restart();
    expect(retryingTimers(timers.state)).toEqual({ count: 1, example: { tenantId, function: 'f' } });
    timers.endings = {};
    timers.pass(withinMs);
    expect(timers.row('a')).toMatchObject({ state: 'done', lastError: null });
    timers.pass(48 * hourMs);
    expect([timers.committed, timers.retrying]).toEqual([['a'], 0]);
  },
);

test.each([
  ['a handler that throws', 'throws', protocolVersion],
  ['a missing function before protocol version 4', 'missing', 3],
  ['a termination before protocol version 4', 'terminated', 3],
] as const)('%s is not retried', (_, ending, version) => {
  const timers = new Timers(version);
  timers.endings = { f: ending };
  timers.schedule('a', 'f');
  timers.pass(hourMs);
  expect([timers.tried, timers.row('a').state, timers.retrying]).toEqual([['a'], 'failed', 0]);
});

test('the retries end a day after the first try, however late that was', () => {
  const timers = new Timers();
  timers.endings = { f: 'terminated' };
  for (const timer of ['a', 'b']) timers.schedule(timer, 'f');
  timers.skip(48 * hourMs);
  timers.pass(timerRetries.forUs / 1000 - 1);
  expect(timers.retrying).toBe(2);
  timers.pass(2);
  expect(['a', 'b'].map((timer) => timers.row(timer).state)).toEqual(['failed', 'failed']);
  expect(timers.retrying).toBe(0);
});

test('timers get a last try if the cluster was down when their retries ended', () => {
  const timers = new Timers();
  timers.endings = { f: 'missing' };
  for (const timer of ['a', 'b']) timers.schedule(timer, 'f');
  timers.pass(1000);
  timers.skip(48 * hourMs);
  timers.endings = {};
  timers.pass(1000);
  expect(timers.committed).toEqual(['a', 'b']);
});

test('a repeating timer runs once for the due times of its retries, and keeps its schedule', () => {
  const timers = new Timers();
  timers.endings = { f: 'missing' };
  const start = Date.UTC(2030, 0, 1) * 1000;
  timers.timestamp = start;
  timers.schedule('every', 'f', { everyMs: 60_000 });
  timers.schedule('cron', 'f', { at: start + cronUs }, '* * * * *');
  timers.pass(210_000);
  timers.endings = {};
  timers.pass(5_000);
  expect(timers.committed).toEqual(['cron', 'every']);
  const dueAt = start + 4 * cronUs;
  expect(timers.row('every')).toMatchObject({ state: 'pending', dueAt, missed: 2, lastError: null });
  expect(timers.row('cron')).toMatchObject({ state: 'pending', dueAt, lastError: null });
  timers.pass(60_000);
  expect([timers.committed.length, timers.retrying]).toEqual([4, 0]);
});

test('thousands of waiting timers cost as much as one, hold up no other, and then run in order', () => {
  const timers = new Timers();
  const names = range(2000).map((i) => `t${i}`);
  timers.endings = { f: 'missing', g: 'missing' };
  for (const [i, timer] of names.entries()) timers.schedule(timer, 'f', { afterMs: i });
  timers.schedule('fixed first', 'g', { afterMs: 5_000 });
  timers.pass(60_000);
  expect(timers.retrying).toBe(names.length + 1);
  timers.tried = [];
  timers.endings = { f: 'missing' };
  timers.schedule('healthy', 'h');
  timers.pass(60_000);
  expect(timers.committed.toSorted()).toEqual(['fixed first', 'healthy']);
  expect(timers.tried.length).toBe(2 + 60 / 5);
  timers.endings = {};
  timers.pass(6_000);
  expect([timers.committed.slice(2), timers.retrying]).toEqual([names, 0]);
});

test('a timer that is terminated every time does not hold up others of its function', () => {
  const timers = new Timers();
  timers.endings = { f: 'terminated' };
  for (const timer of ['a', 'b', 'c']) timers.schedule(timer, 'f');
  timers.pass(20);
  timers.endings = { a: 'terminated' };
  timers.pass(1000);
  expect([timers.committed, timers.retrying]).toEqual([['b', 'c'], 1]);
});

test('a full quota loses no retry, and the queue is not a table of the tenant', () => {
  const timers = new Timers();
  timers.endings = { f: 'missing' };
  timers.schedule('a', 'f');
  timers.run({ type: 'SetQuota', tenantId, quotaRows: 1, quotaBytes: 1, quotaTables: 1 });
  timers.pass(1000);
  timers.restart();
  expect([timers.retrying, timers.rows({ tenantId, table: '$tables' })]).toEqual([1, []]);
  timers.endings = {};
  timers.pass(1000);
  expect(timers.committed).toEqual(['a']);
  expect(timers.run({ type: 'DeleteTenant', tenantId }).ok).toBe(true);
  expect(timers.state.usedBytes).toBe(0);
});

test('through cancels, replacements, conflicts and restarts, each pending timer runs exactly once', () => {
  const timer = fc.constantFrom('a', 'b', 'c', 'd', 'e');
  const name = fc.constantFrom('f', 'ff');
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.record({ do: fc.constant('schedule'), timer, name, ms: fc.nat(300) }) },
    { weight: 4, arbitrary: fc.record({ do: fc.constant('pass'), ms: fc.nat(2000) }) },
    { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('missing', 'terminated', 'conflict', 'ok'), name }) },
    { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('cancel', 'undone cancel', 'restart'), timer }) },
  );
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const timers = new Timers();
    timers.endings = { f: 'missing', ff: 'terminated' };
    const pending = new Set<string>();
    const pass = (ms: number): void => {
      timers.pass(ms);
      for (const ran of timers.committed.splice(0)) expect(pending.delete(ran), ran).toBe(true);
    };
    for (const each of steps) {
      const cancel = { type: 'Cancel', timer: each.timer };
      if (each.do === 'pass') pass(each.ms);
      else if (each.do === 'restart') timers.restart();
      else if (each.do === 'schedule') {
        timers.schedule(each.timer, each.name, { afterMs: each.ms });
        pending.add(each.timer);
      } else if (each.do === 'cancel') {
        expect(timers.run({ tenantId, ...cancel }).result).toEqual({ cancelled: pending.delete(each.timer) });
      } else if (each.do === 'undone cancel') {
        timers.error({
          type: 'Transaction',
          tenantId,
          commands: [cancel, { type: 'Delete', table: 'no', key: { id: 1 } }],
        });
      } else timers.endings[each.name] = each.do;
    }
    timers.endings = {};
    pass(timerRetries.dueWithinUs / 1000);
    expect([...pending]).toEqual([]);
    // Nothing is left in a queue.
    expect(timers.state.tenants.ascend().value.rows).toBe(timers.rows({ tenantId, table: '$timers' }).length);
  });
  fc.assert(property, { numRuns: 60 });
});
