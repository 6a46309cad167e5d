import {
  decode,
  encode,
  failedTimerKeptMs,
  findTenant,
  hasDueCall,
  nextExpiry,
  query,
  stateHash,
} from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { defineFunctions, defineTable, mutation, reject, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const paid = defineTable('paid', { columns: { id: { type: 'int', generated: 'id' }, to: 'text' }, primaryKey: ['id'] });
const hourMs = 3_600_000;
const edition = { edition: '0.6' };
const insert = { type: 'Insert', table: 'paid', row: { to: 'ada' } };

class Payments extends Primary {
  ending = 'throws';

  constructor(options?) {
    super({}, [paid]);
    const functions = {
      pay: mutation(z.string(), ({ tx }, to) => {
        if (this.ending === 'throws') throw new Error('a bad release');
        if (this.ending === 'retries itself') tx.retryTimer('a');
        return this.ending === 'rejects' ? reject('No') : void tx.table(paid).insert({ to });
      }),
      set: mutation(z.any(), ({ tx }, timing) => tx.schedule('a', timing, 'pay', 'ada').dueAt),
      retry: mutation(z.any(), ({ tx }) => tx.retryTimer('a').retried),
      cancel: mutation(z.any(), ({ tx }) => void tx.cancel('a')),
    };
    this.runner.load(defineFunctions(functions, options));
  }

  set = (timing: object = { afterMs: 10 }) => this.send([call('set', timing)])[0];
  exec = (type, members) => this.send([{ type, tenantId: 1, ...members }])[0];

  pass(ms) {
    const end = this.timestamp + ms * 1000;
    for (let due = nextExpiry(this.state); due !== null && due <= end; due = nextExpiry(this.state)) {
      this.timestamp = Math.max(due, this.timestamp + 1);
      this.commit(this.dueAfter(0));
    }
    this.timestamp = end;
    expect(stateHash(decode(encode(this.state)).value)).toBe(stateHash(this.state));
  }

  get timer() {
    return this.rows('$timers')[0];
  }

  get counts() {
    const { failedTimers: failed, retryingTimers: retrying } = findTenant(this.state, 1);
    return { failed, retrying, paid: this.rows('paid').length };
  }
}

test('a failed timer keeps its input, takes no further row, and runs once when it is retried', () => {
  const node = new Payments();
  const failedDueAt = node.set();
  node.pass(hourMs);
  expect(node.timer).toMatchObject({
    state: 'failed',
    dueAt: null,
    runs: 1,
    failedDueAt,
    mutation: 'pay',
    input: '"ada"',
  });
  expect([node.counts.failed, findTenant(node.state, 1).rows]).toEqual([1, 1]);
  node.ending = 'ok';
  expect(node.send([call('retry'), call('retry')])).toEqual([true, false]);
  node.pass(10);
  expect([node.timer.input, node.counts]).toEqual([undefined, { failed: 0, retrying: 0, paid: 1 }]);
  expect(node.send([call('retry')])).toEqual([false]);
});

test.each([
  ['cancelled', (node) => node.send([call('cancel')])],
  ['replaced', (node) => node.set()],
  ['skipped', (node) => node.exec('SkipTimer', { timer: 'a', dueAt: node.timer.failedDueAt })],
  ['a week old', (node) => node.pass(failedTimerKeptMs)],
])('a failed timer no longer counts once it is %s', (_, end) => {
  const node = new Payments();
  node.set();
  node.pass(20);
  node.exec('SkipTimer', { timer: 'a', dueAt: 1 });
  node.exec('Transaction', {
    commands: [
      { type: 'Cancel', timer: 'a' },
      { ...insert, table: 'missing' },
    ],
  });
  expect(node.counts.failed).toBe(1);
  end(node);
  expect(node.counts).toEqual({ failed: 0, retrying: 0, paid: 0 });
});

test.each(['quotaBytes', 'quotaRows'])('fixed writes are kept and retried while %s is exceeded', (quota) => {
  const node = new Payments();
  node.exec('Schedule', { timer: 'a', afterMs: 1, commands: [insert] });
  node.exec('SetQuota', { [quota]: 1 });
  node.pass(10);
  expect(JSON.parse(node.timer.input).commands).toMatchObject([insert]);
  node.exec('RetryTimer', { timer: 'a' });
  node.exec('SetQuota', { [quota]: null });
  node.pass(10);
  expect(node.counts).toEqual({ failed: 0, retrying: 0, paid: 1 });
});

test('a precondition that does not hold is kept, but not counted', () => {
  const node = new Payments();
  const guard = { table: 'paid', key: { id: 1 } };
  node.exec('Insert', insert);
  node.exec('Schedule', { timer: 'a', afterMs: 1, if: [{ ...guard, exists: false }], commands: [insert] });
  node.exec('Schedule', { timer: 'b', afterMs: 1, if: [{ ...guard, where: { to: 'bob' } }], commands: [insert] });
  node.pass(10);
  const [{ input }] = query(node.state, { tenantId: 1, table: '$timers', select: ['input'] }).value.rows;
  expect([input, node.counts.failed]).toEqual([expect.stringContaining('ada'), 0]);
});

test('a repeating timer keeps its schedule through a retry, and a success clears its failure', () => {
  const node = new Payments();
  const first = node.set({ everyMs: hourMs });
  node.pass(hourMs + 10);
  node.ending = 'ok';
  node.send([call('retry')]);
  node.pass(10);
  expect([node.timer.dueAt, node.counts.paid]).toEqual([first + hourMs * 1000, 1]);
  node.ending = 'throws';
  node.pass(2 * hourMs);
  expect(node.counts.failed).toBe(1);
  node.ending = 'retries itself';
  node.pass(hourMs);
  expect(node.counts).toEqual({ failed: 0, retrying: 0, paid: 2 });
});

test.each(['throws', 'ok'])('the edition retries a mutation that ends as "%s" over a full quota', (ending) => {
  const node = Object.assign(new Payments(edition), { ending });
  const dueAt = node.set();
  node.exec('SetQuota', { quotaRows: 1 });
  node.pass(60_000);
  expect(node.timer).toMatchObject({ state: 'pending', dueAt, failures: 11 });
  expect(node.counts).toEqual({ failed: 0, retrying: 1, paid: 0 });
  node.ending = 'ok';
  node.exec('SetQuota', { quotaRows: 2 });
  node.pass(30_000);
  expect(node.counts).toEqual({ failed: 0, retrying: 0, paid: 1 });
});

test.each([
  ['at a rejection', 'rejects', { afterMs: 1 }, 10],
  ['after a day', 'throws', { afterMs: 1 }, 24 * hourMs + 10],
  ['before the next due time', 'throws', { everyMs: 10_000 }, 19_000],
])("the edition's retries end %s", (_, ending, timing, ms) => {
  const node = Object.assign(new Payments(edition), { ending });
  node.set(timing);
  node.pass(ms);
  expect(node.counts).toEqual({ failed: 1, retrying: 0, paid: 0 });
});

test('without the edition, a rejection is neither counted nor listed, and can still be retried', () => {
  const node = Object.assign(new Payments(), { ending: 'rejects' });
  node.set();
  const columns = Object.keys(node.timer);
  node.pass(20);
  expect([node.timer.state, Object.keys(node.timer), node.counts.failed]).toEqual(['failed', columns, 0]);
  node.exec('Schedule', { timer: 'b', afterMs: 1, commands: [{ type: 'Delete', table: 'paid', key: { id: 9 } }] });
  node.pass(10);
  expect([node.counts.failed, node.timer.input]).toEqual([1, null]);
  expect(query(node.state, { tenantId: 1, table: '$timers', select: ['input'] }).value.rows[0].input).toBe('"ada"');
  node.ending = 'ok';
  expect(node.send([call('retry')])).toEqual([true]);
  node.pass(10);
  expect(node.counts).toEqual({ failed: 1, retrying: 0, paid: 1 });
});

test.each([
  ['rejection', { call: { name: 'pay', input: '"ada"' } }],
  ['precondition', { if: [{ table: 'paid', key: { id: 9 }, exists: true }], commands: [insert] }],
])('a timer that a %s stops can be retried, although rows use most of the quota', (_, work) => {
  const node = Object.assign(new Payments(), { ending: 'rejects' });
  node.exec('SetQuota', { quotaBytes: 100_000 });
  expect(node.exec('Insert', { ...insert, row: { to: 'x'.repeat(70_000) } })?.code).toBeUndefined();
  node.exec('Schedule', { timer: 't', afterMs: 1, ...work });
  node.pass(10);
  expect(node.rows('$timers')[0].state).toBe('failed');
  node.exec('RetryTimer', { timer: 't' });
  expect(node.rows('$timers')[0].state).toBe('pending');
});

test('the inputs of rejected timers do not fill a quota', () => {
  const work = { call: { name: 'pay', input: JSON.stringify('x'.repeat(4_000)) } };
  const node = Object.assign(new Payments(), { ending: 'rejects' });
  node.exec('SetQuota', { quotaBytes: 100_000 });
  for (let i = 0; i < 50; i++) {
    expect(node.exec('Schedule', { timer: `t${i}`, afterMs: 1, ...work })?.code).toBeUndefined();
    node.pass(10);
  }
  expect(node.rows('$timers').map(({ state }) => state)).toEqual(Array(50).fill('failed'));
  node.pass(failedTimerKeptMs);
  expect([node.rows('$timers'), node.counts.failed]).toEqual([[], 0]);
});

test('a rejection of protocol version 6 counts until its timer runs again', () => {
  const node = Object.assign(new Payments(), { ending: 'rejects', version: 6 });
  node.set({ everyMs: 1_000 });
  node.pass(1_500);
  node.version = 7;
  expect(node.counts.failed).toBe(1);
  node.pass(1_000);
  expect([node.timer.failures, node.counts.failed]).toEqual([2, 0]);
});

test('protocol version 5 neither keeps nor retries a failed timer', () => {
  const node = Object.assign(new Payments(edition), { version: 5 });
  node.set();
  node.pass(hourMs);
  expect([node.timer.runs, node.timer.input, node.counts.failed]).toEqual([1, undefined, 0]);
});

test('a hold stops timers and actions until its release, while rows expire', () => {
  const node = Object.assign(new Payments(), { ending: 'ok' });
  node.exec('HoldWork', { held: true });
  node.set();
  node.exec('StartAction', { name: 'mail', input: '', afterMs: 5 });
  node.exec('InsertMany', { table: 'paid', rows: Array(1_000).fill(insert.row), ttlMs: 20 });
  node.pass(hourMs);
  expect([node.counts.paid, node.kernel.actions.heldUntil(node.state, 1)]).toEqual([0, Infinity]);
  node.exec('HoldWork', { held: false });
  node.pass(10);
  expect([node.counts.paid, node.kernel.actions.tenants(node.state)]).toEqual([1, [1]]);
});

test("a held timer does not make the expiry of its tenant's rows wait for functions", () => {
  const node = new Payments();
  node.exec('HoldWork', { held: true });
  node.set();
  node.exec('Insert', { ...insert, ttlMs: 20 });
  expect(hasDueCall(node.state, node.timestamp + 30_000)).toBe(false);
});

test('an imported repeating timer keeps its schedule if its due time was moved before its failure', () => {
  const node = new Payments();
  const failed = { dueAt: node.timestamp + hourMs * 1000, error: 'QuotaExceeded' };
  node.exec('Schedule', { timer: 'a', at: node.timestamp + 1, everyMs: 1_000, commands: [insert], failed });
  node.pass(1_500);
  expect(node.counts).toEqual({ failed: 0, retrying: 0, paid: 2 });
});
