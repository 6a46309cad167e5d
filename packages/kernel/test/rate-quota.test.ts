import { beforeEach, expect, test } from 'vitest';
import { decode, encode, recomputeStateHash, stateHash } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const second = 1_000_000;
const begun = 1_700_000_000 * second;
const limit = 10;
const columns = { id: 'int' } as const;
const insert = (id: number, tenantId = 1) => ({ type: 'Insert', tenantId, table: 't', row: { id } }) as const;

let kernel: Kernel;
beforeEach(() => {
  kernel = new Kernel();
  kernel.timestamp = begun;
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'bounded', quotaCommandsPerSecond: limit });
  kernel.run({ type: 'CreateTenant', tenantId: 2, name: 'free' });
  for (const tenantId of [1, 2]) kernel.run({ type: 'CreateTable', tenantId, table: 't', columns, primaryKey: ['id'] });
  kernel.timestamp += second;
});

/** Sends `count` inserts and returns how many succeeded. */
const flood = (from: number, count: number, tenantId = 1): number =>
  Array.from({ length: count }, (_, i) => kernel.run(insert(from + i, tenantId))).filter(({ ok }) => ok).length;

test('limits the commands per second of one tenant without affecting others', () => {
  expect([flood(0, 15), flood(0, 15, 2)]).toEqual([limit, 15]);
  kernel.timestamp += 250_000;
  expect(kernel.error(insert(50))).toMatchObject({
    code: 'QuotaExceeded',
    retryable: true,
    scope: 'rate',
    commandsPerSecond: limit,
    retryAfterMs: 750,
  });
  expect(kernel.rows({ tenantId: 1, table: 't' })).toHaveLength(limit);
  kernel.timestamp += 750_000;
  expect(flood(100, 15)).toBe(limit);
});

test('a rejected command does not count, and a rate-limited one can be retried with its idempotency id', () => {
  kernel.run(insert(0));
  for (let i = 0; i < 20; i++) expect(kernel.error(insert(0)).code).toBe('DuplicateKey');
  expect(flood(1, 15)).toBe(limit - 1);
  const once = { ...insert(90), idempotencyId: 'once' };
  expect(kernel.error(once).code).toBe('QuotaExceeded');
  kernel.timestamp += second;
  expect(kernel.run(once)).toMatchObject({ ok: true, isReplay: false });
});

test('each command of a transaction counts, and a transaction that starts within the quota runs in full', () => {
  const commands = Array.from({ length: limit + 5 }, (_, id) => ({ type: 'Insert', table: 't', row: { id } }) as const);
  expect(kernel.run({ type: 'Transaction', tenantId: 1, commands })).toMatchObject({ ok: true });
  expect(flood(100, 1)).toBe(0);
});

test('alerts at 90% of the rate quota, once a minute', () => {
  const alerts = (from: number): readonly number[] =>
    Array.from({ length: limit }, (_, i) => {
      kernel.run(insert(from + i));
      return kernel.effects.filter(({ type }) => type === 'TriggerAlert').length;
    });
  expect(alerts(0)).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 1, 0]);
  kernel.timestamp += 59 * second;
  expect(alerts(100)).toEqual(Array(limit).fill(0));
  kernel.timestamp += second;
  expect(alerts(200)).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 1, 0]);
});

test('the count is replicated, so a replica restored from a checkpoint decides the same', () => {
  flood(0, 7);
  const read = decode(encode(kernel.state));
  if (!read.ok) throw new Error('a state');
  expect([stateHash(read.value), recomputeStateHash(kernel.state)]).toEqual(Array(2).fill(stateHash(kernel.state)));
  kernel.state = read.value;
  expect(flood(100, 7)).toBe(limit - 7);
  const shown = kernel.rows({ tenantId: 0, table: '$tenants', select: ['tenantId', 'quotaCommandsPerSecond'] });
  expect(shown).toEqual([
    { tenantId: 1, quotaCommandsPerSecond: limit },
    { tenantId: 2, quotaCommandsPerSecond: null },
  ]);
});
