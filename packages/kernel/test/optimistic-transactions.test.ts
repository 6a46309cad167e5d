import { protocolVersion, randomFloat, seedRandom } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { Batch, type Caution, type CommandInput, encode, OptimisticBatch, validate } from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';
import { plainEffect } from './plain-effects.ts';

function shop(): ConstrainedKernel {
  const kernel = new ConstrainedKernel();
  kernel.version = protocolVersion;
  kernel.create('users', { n: 'int' });
  kernel.create(
    'orders',
    { n: 'int' },
    { references: { user: { columns: ['n'], table: 'users', onDelete: 'cascade' } } },
  );
  for (const table of ['users', 'orders']) kernel.fill(table, 20, (n) => ({ n }));
  return kernel;
}

function applyAll(kernel: ConstrainedKernel, batch: Batch, commands: readonly object[]) {
  const when = { op: kernel.state.op + 1, timestamp: kernel.timestamp, session: 1, version: protocolVersion };
  const outcomes = commands.map((input) => {
    const valid = validate({ tenantId: 1, ...input } as CommandInput);
    const command = valid.ok ? valid.value : expect.unreachable(valid.error.message);
    return batch.apply({ position: batch.position + 1, command, ...when });
  });
  kernel.state = batch.finish();
  const { digest, spent, metrics } = kernel.state;
  return {
    outcomes,
    effects: batch.effects.map(plainEffect),
    changedBytes: batch.changedBytes,
    digest,
    spent,
    metrics,
  };
}

test('transactions without savepoints give the results of an ordinary batch', () => {
  const random = seedRandom(81);
  const below = (count: number): number => Math.floor(randomFloat(random) * count);
  function write(): object {
    const [table, id, n] = [below(2) === 0 ? 'users' : 'orders', 1 + below(20), 1 + below(20)];
    const rare = [
      { type: 'Delete', table, key: { id } },
      { type: 'Insert', table, row: { id, n } },
      { type: 'Update', table, key: { id }, set: { n }, returning: ['n'] },
      { type: 'Increment', table, key: { id }, add: { n: 1 }, where: { n: { gte: 3 } } },
      { type: 'Upsert', table, row: { id, n }, ttlMs: 1000 * n },
      { type: 'UpdateWhere', table, where: { id }, set: { n } },
    ];
    return rare[below(20)] ?? { type: 'Upsert', table, row: { id, n } };
  }
  const command = (): object => ({
    ...(below(5) === 0 ? write() : { type: 'Transaction', commands: Array.from({ length: 1 + below(3) }, write) }),
    ...(below(4) === 0 && { idempotencyId: `k${below(500)}` }),
  });
  const [ordinary, optimistic] = [shop(), shop()];
  const codes = new Set<string>();
  for (let op = 0; op < 300; op++) {
    const commands = Array.from({ length: 1 + below(6) }, command);
    const expected = applyAll(ordinary, new Batch(ordinary.state), commands);
    const batch = new OptimisticBatch(optimistic.state, undefined, undefined, undefined, { transactions: 0 });
    expect(applyAll(optimistic, batch, commands)).toEqual(expected);
    for (const outcome of expected.outcomes) codes.add(outcome.ok ? 'ok' : outcome.error.code);
  }
  expect(codes.size).toBeGreaterThanOrEqual(5);
  expect(Buffer.concat(encode(optimistic.state)).equals(Buffer.concat(encode(ordinary.state)))).toBe(true);
  optimistic.restart();
});

test('after a rejection, transactions keep their savepoints until many have succeeded', () => {
  const kernel = shop();
  const caution = { transactions: 0 };
  const add = (id: number) => ({ type: 'Increment', table: 'users', key: { id }, add: { n: 1 } });
  const transfer = (to: number, count: number) =>
    applyAll(
      kernel,
      new OptimisticBatch(kernel.state, undefined, undefined, undefined, caution),
      Array(count).fill({ type: 'Transaction', commands: [add(1), add(to)] }),
    );
  transfer(99, 1);
  transfer(2, 200);
  expect(caution.transactions).toBeGreaterThan(0);
  transfer(2, 200);
  expect(caution.transactions).toBe(0);
});

describe('starting again repeats little work', () => {
  const rewrite = (n: number) => ({ type: 'Update', table: 'notes', key: { id: 1 }, set: { title: `title${n}` } });
  const rewrites = Array.from({ length: 40 }, (_, n) => rewrite(n));
  const missing = { ...rewrite(0), key: { id: 2 } };
  const transaction = (...commands: object[]) => ({ type: 'Transaction', commands });

  /** The text index reports each write of the wide row. Without `caution`, every transaction has its savepoint. */
  function countWrites(commands: readonly object[], caution?: Caution) {
    const kernel = shop();
    kernel.create('notes', { title: 'text', body: 'text' });
    kernel.do('CreateIndex', 'notes', { index: 'words', columns: ['title'], search: true });
    kernel.fill('notes', 1, () => ({ title: '', body: 'b'.repeat(200_000) }));
    let writes = 0;
    const batch = new OptimisticBatch(kernel.state, undefined, () => void writes++, undefined, caution);
    const results = applyAll(kernel, batch, commands);
    return { results, writes };
  }

  test.each([
    ['after large writes', [...rewrites, transaction(rewrite(0), missing)], 0],
    ['after a rejected write', [missing, transaction(rewrite(0), missing)], 0],
    ['in a large transaction that is rejected', [transaction(...rewrites, missing)], 6],
    ['in a large transaction that succeeds', [transaction(...rewrites)], 6],
  ])('%s', (_, commands, repeatsMax) => {
    const caution = { transactions: 0 };
    const [ordinary, optimistic] = [countWrites(commands), countWrites(commands, caution)];
    expect(optimistic.results).toEqual(ordinary.results);
    expect(optimistic.writes - ordinary.writes).toBeLessThanOrEqual(repeatsMax);
    expect(caution.transactions).toBeGreaterThan(0);
  });
});
