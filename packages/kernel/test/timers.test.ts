import { concatBytes, nestingMax } from '@kimberlite/base';
import { expect, test } from 'vitest';
import {
  decode,
  doneTimerKeptMs,
  encode,
  failedTimerKeptMs,
  nextExpiry,
  recomputeStateHash,
  stateHash,
  validate,
  validateInVersion,
} from '../src/index.ts';
import { counters, DeliveryKernel, increment, schedule, start } from './delivery-kernel.ts';

const cancel = (timer: string) => ({ type: 'Cancel', tenantId: 1, timer }) as const;
const missingRow = { type: 'Delete', table: 'counters', key: { id: 9 } } as const;

test('a timer runs once, never early, and its outcome is kept for a while', () => {
  const kernel = new DeliveryKernel();
  expect(kernel.timers).toEqual([]);
  expect(kernel.run(schedule('a', { afterMs: 5 }))).toMatchObject({ result: { dueAt: start + 5000 } });
  expect(kernel.effects).toContainEqual({ type: 'SetTimer', name: 'expiry', due: start + 5000 });
  kernel.fire(4.999);
  expect([kernel.count, kernel.timers[0]?.['state']]).toEqual([0, 'pending']);
  expect(kernel.timers[0]).not.toHaveProperty('transaction');
  kernel.fire(5);
  const lastPosition = kernel.state.position;
  kernel.fire(6);
  expect(kernel.count).toBe(1);
  expect(kernel.timers).toMatchObject([{ state: 'done', dueAt: null, runs: 1, lastPosition, lastError: null }]);
  kernel.fire(5 + doneTimerKeptMs);
  expect([kernel.count, kernel.timers]).toEqual([1, []]);
  expect(kernel.effects).toContainEqual({ type: 'CancelTimer', name: 'expiry' });
});

test('a rejected transaction changes nothing, is shown, and does not affect the timers beside it', () => {
  const kernel = new DeliveryKernel();
  const twice = { afterMs: 1, commands: [increment, increment] };
  kernel.run(
    schedule('a', twice),
    schedule('b', { afterMs: 1, commands: [increment, missingRow] }),
    schedule('c', twice),
  );
  kernel.fire(1);
  expect(kernel.count).toBe(4);
  expect(kernel.effects.filter(({ type }) => type === 'WriteToLog')).toHaveLength(4);
  kernel.fire(failedTimerKeptMs);
  expect(kernel.timers).toMatchObject([
    { timer: 'b', state: 'failed', lastError: 'RowNotFound', lastErrorPart: 'commands[1]' },
  ]);
});

test('after an outage a repeating timer runs once and keeps its schedule', () => {
  const kernel = new DeliveryKernel();
  kernel.run(schedule('a', { everyMs: 100 }));
  kernel.fireAll(130);
  kernel.fireAll(750);
  expect(kernel.count).toBe(2);
  expect(kernel.timers).toMatchObject([{ state: 'pending', dueAt: start + 800_000, runs: 2, missed: 5 }]);
});

test('a timer is replaced, kept or cancelled by name, also by itself', () => {
  const kernel = new DeliveryKernel();
  kernel.run(schedule('a', { afterMs: 1 }), schedule('a', { afterMs: 9 }));
  expect(kernel.run(schedule('a', { afterMs: 2, ifNotExists: true }))).toMatchObject({
    result: { dueAt: start + 9000, skipped: true },
  });
  expect(kernel.run(cancel('a'))).toMatchObject({ result: { cancelled: true } });
  expect(kernel.run(cancel('a'))).toMatchObject({ result: { cancelled: false } });
  kernel.run(schedule('b', { everyMs: 10, commands: [increment, cancel('b')] }));
  kernel.fireAll(100);
  expect([kernel.count, kernel.timers, nextExpiry(kernel.state)]).toEqual([1, [], null]);
});

test('a rejected command or transaction sets and cancels no timer', () => {
  const kernel = new DeliveryKernel();
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaRows: 1 });
  const { digest } = kernel.state;
  expect(kernel.error(schedule('a', { afterMs: 1 }))).toMatchObject({ code: 'QuotaExceeded', scope: 'rows' });
  expect(kernel.state.digest).toEqual(digest);
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaRows: null }, schedule('a', { afterMs: 1 }));
  const commands = [cancel('a'), schedule('b', { afterMs: 1 }), missingRow];
  expect(kernel.error({ type: 'Transaction', tenantId: 1, commands } as never).at).toBe('commands[2]');
  expect(kernel.timers).toMatchObject([{ timer: 'a' }]);
});

test('a full tenant still records the outcome', () => {
  const kernel = new DeliveryKernel();
  kernel.run(schedule('a', { everyMs: 10, commands: [{ type: 'Insert', table: 'counters', row: { id: 2, n: 0 } }] }));
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaBytes: 1 });
  kernel.fire(10);
  expect(kernel.timers).toMatchObject([{ state: 'pending', failures: 1, lastError: 'QuotaExceeded' }]);
});

test('the rate quota delays timers without losing them, and never refuses a Cancel', () => {
  const kernel = new DeliveryKernel();
  kernel.run(...['a', 'b', 'c', 'd'].map((timer) => schedule(timer, { afterMs: 1 })));
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond: 2 });
  kernel.fireAll(1);
  expect(kernel.count).toBe(2);
  expect(kernel.run(cancel('d'))).toMatchObject({ ok: true });
  kernel.fireAll(1000);
  expect(kernel.count).toBe(3);
});

test('many due timers, or a few that rewrite large rows, are spread over ops', () => {
  const kernel = new DeliveryKernel();
  kernel.run(...Array.from({ length: 500 }, (_, i) => schedule(`t${i}`, { afterMs: 1 })));
  expect(kernel.fireAll(1)).toBeGreaterThan(3);
  expect(kernel.count).toBe(500);
  kernel.run({ type: 'Update', ...counters, key: { id: 1 }, set: { text: 'x'.repeat(200_000) } });
  kernel.run(...Array.from({ length: 20 }, (_, i) => schedule(`t${i}`, { afterMs: 1 })));
  expect(kernel.fireAll(2)).toBeGreaterThan(3);
  expect(kernel.count).toBe(520);
});

test('timers survive a checkpoint, stay out of catalogues and watches, and are deleted with their tenant', () => {
  const kernel = new DeliveryKernel();
  kernel.run(schedule('secret-name', { everyMs: 10 }));
  const decoded = decode(encode(kernel.state));
  if (!decoded.ok) throw new Error(String(decoded.error));
  expect(stateHash(decoded.value)).toBe(recomputeStateHash(kernel.state));
  kernel.state = decoded.value;
  kernel.fire(10);
  expect(kernel.rows({ tenantId: 1, table: '$tables' })).toMatchObject([{ table: 'counters' }]);
  expect(kernel.rows({ tenantId: 1, table: '$tenants' })).toMatchObject([{ tables: 1, rows: 2 }]);
  expect(kernel.read({})).toMatchObject({ changes: [{ table: 'counters' }, { table: 'counters', session: 0 }] });
  kernel.run({ type: 'DeleteTenant', tenantId: 1 });
  expect([nextExpiry(kernel.state), kernel.state.usedBytes]).toEqual([null, 0]);
  expect(Buffer.from(concatBytes(encode(kernel.state))).includes('secret-name')).toBe(false);
});

test('a scheduled transaction keeps large ints, bytes and the deepest JSON', () => {
  const kernel = new DeliveryKernel();
  const columns = { id: 'int', data: 'bytes', doc: 'json' } as const;
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 'kinds', columns, primaryKey: ['id'] });
  const doc = JSON.parse(`${'['.repeat(nestingMax)}1${']'.repeat(nestingMax)}`);
  const rows = [{ id: 2n ** 62n, data: Uint8Array.of(0, 255), doc }];
  const commands = [schedule('a', { afterMs: 1, commands: [{ type: 'InsertMany', table: 'kinds', rows }] })];
  kernel.run({ type: 'Transaction', tenantId: 1, commands, idempotencyId: 'once' } as never);
  kernel.fire(1);
  expect(kernel.rows({ tenantId: 1, table: 'kinds' })).toEqual(rows);
});

test.each([
  [{}, 'at'],
  [{ at: start, afterMs: 1 }, 'at'],
  [{ at: start / 1000 }, 'at'],
  [{ everyMs: 1 }, 'everyMs'],
  [{ afterMs: 1, timer: '' }, 'timer'],
  [{ afterMs: 1, commands: [schedule('b', { afterMs: 1 })] }, 'type'],
  [{ afterMs: 1, commands: [{ ...increment, returning: true }] }, 'returning'],
  [{ afterMs: 1, commands: [{ ...missingRow, table: '$timers' }] }, 'table'],
])('a Schedule with %j is invalid at %s', (rest, path) => {
  expect(validate(schedule('a', rest))).toMatchObject({ ok: false, error: { code: 'InvalidCommand', path } });
});

test('protocol version 1 has neither the commands nor $timers', () => {
  const asked = { type: 'Query', tenantId: 1, table: '$timers' };
  for (const command of [
    schedule('a', { afterMs: 1 }),
    { type: 'Transaction', tenantId: 1, commands: [cancel('a')] },
    asked,
  ]) {
    expect([validateInVersion(command, 1).ok, validateInVersion(command, 2).ok]).toEqual([false, true]);
  }
});

test.each([{}, { ttlMs: 60_000 }])('a scheduled Delete of a row with %j is a delete, not an expiry', (expiry) => {
  const kernel = new DeliveryKernel();
  kernel.run(
    { type: 'Upsert', ...counters, row: { id: 2, n: 0 }, ...expiry },
    { type: 'Upsert', ...counters, row: { id: 3, n: 0 }, ttlMs: 2 },
  );
  kernel.run(schedule('a', { afterMs: 1, commands: [{ type: 'Delete', table: 'counters', key: { id: 2 } }] }));
  kernel.fire(2);
  expect(
    kernel
      .read({})
      .changes.slice(-2)
      .map(({ change }) => change),
  ).toEqual(['delete', 'expire']);
});
