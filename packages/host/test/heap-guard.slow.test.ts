import { expect, test } from 'vitest';
import { type Commands, Hosts } from './hosts.ts';

const mebibyte = 1_048_576;
const limitBytes = 10_000_000;
const table = { tenantId: 1, table: 't' };
const insert = (id: number) => ({ type: 'Insert', ...table, row: { id, v: 'abc' } }) as const;
const update = (v: string) => ({ type: 'Update', ...table, key: { id: 0 }, set: { v }, ttlMs: 60_000 }) as const;
const remove = (id: number) => ({ type: 'Delete', ...table, key: { id } }) as const;
const inserts = (from: number, length: number) => Array.from({ length }, (_, i) => insert(from + i));

/** Three hosts whose heap use the test sets, as shares of replica 2's limit. The other heaps are far larger. */
function start(memoryLimit = (_replica: number) => 0x100_0000_0000, versionMax = 4) {
  const heap = { live: 0, garbage: 0, collections: 0 };
  const hosts = new Hosts({
    versionMax,
    heap: (replica, later) => ({
      limitBytes: replica === 2 ? limitBytes : 1000 * limitBytes,
      memoryLimitBytes: memoryLimit(replica),
      usedBytes: () => Math.round((heap.live + heap.garbage) * limitBytes),
      collect: (done) =>
        later(() => {
          Object.assign(heap, { garbage: 0, collections: heap.collections + 1 });
          done(Math.round(heap.live * limitBytes));
        }),
    }),
  });
  const results = () =>
    hosts
      .replies()
      .map((reply) => (reply.type === 'refused' ? (reply.refusal.heap?.commands ?? reply.refusal.reason) : reply.type));
  /** Gives `outcome` or the refused indexes. Retries once, as a client does while the heap is measured. */
  const exec = (commands: Commands) => {
    const number = hosts.send(commands);
    const [first] = results();
    if (first !== 'overloaded') return first;
    hosts.send(commands, number);
    return results()[0];
  };
  const fill = (): void => {
    heap.live = 0.7;
    hosts.run(500);
  };
  exec([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', v: 'text', j: 'json?' }, primaryKey: ['id'] },
    { ...insert(0), idempotencyId: 'first' },
    ...inserts(1, 9),
  ]);
  expect(hosts.primary).not.toBe(2);
  return { hosts, heap, exec, results, fill };
}

test('a full backup heap stops only the commands that grow, until deletes free it', () => {
  const { hosts, heap, exec, fill } = start();
  fill();
  const transaction = (...commands: ReturnType<typeof insert | typeof remove>[]) =>
    ({ type: 'Transaction', tenantId: 1, commands }) as const;
  const harmless = [remove(1), update('xyz'), { ...insert(0), idempotencyId: 'first' }, transaction(remove(2))];
  expect(exec([insert(10), update('longer'), ...harmless, transaction(remove(3), insert(11))])).toEqual([0, 1, 6]);
  expect(hosts.host().statusRow()).toMatchObject({
    warnings: [{ code: 'heap-full', message: expect.stringContaining('replica 2') }],
    health: { hasQuorum: true, writes: { problem: expect.stringContaining('heap') } },
  });
  Object.assign(heap, { live: 0.5, garbage: 0.2 });
  expect(exec(harmless)).toBe('outcome');
  expect(exec([insert(10)])).toBe('outcome');
  expect(hosts.host().statusRow().warnings).toEqual([]);
});

test('a new primary protects a smaller member that is unreachable', () => {
  const { hosts, fill } = start();
  hosts.drops = (from, to) => from === 2 || to === 2;
  hosts.host().transfer();
  hosts.run(3_000);
  fill();
  expect(hosts.host(1 - hosts.primary).statusRow().warnings).toMatchObject([{ code: 'heap-full' }]);
});

test('garbage delays a write and never fails it', () => {
  const { heap, exec } = start();
  Object.assign(heap, { live: 0.6, garbage: 0.3 });
  expect(exec([insert(10)])).toBe('outcome');
  expect(heap.collections).toBe(1);
});

test('a request that is in the log or applied is never refused', () => {
  const { hosts, results, fill } = start();
  hosts.drops = (_from, _to, type) => type === 'prepare-ok';
  const number = hosts.send([insert(10)]);
  hosts.run(10);
  fill();
  hosts.send([insert(10)], number);
  expect(results()).toEqual([]);
  hosts.drops = () => false;
  hosts.run(2_000);
  hosts.send([insert(10)], number);
  expect(results()).toEqual(['outcome', 'outcome']);
});

test('a burst is admitted as far as it fits, and in order', () => {
  const { hosts, heap, results } = start();
  const tenants = (from: number) =>
    Array.from({ length: 50 }, (_, i) => ({ type: 'CreateTenant', tenantId: from + i, name: `t${from + i}` }) as const);
  heap.live = 0.495;
  const first = hosts.send(tenants(1000));
  const rest = [tenants(2000), tenants(3000), [remove(3000)]];
  for (const [i, commands] of rest.entries()) hosts.send(commands, first + 1 + i, first);
  expect(results()).toEqual(['overloaded', 'overloaded', 'outcome', 'outcome']);
  for (const [i, commands] of rest.slice(1).entries()) hosts.send(commands, first + 2 + i, first + 2);
  expect(results()).toEqual(['outcome', 'outcome']);
});

test('indexes and projections need no heap for their data', () => {
  const { heap, exec } = start();
  exec([{ type: 'SetRetention', tenantId: 1, retainBytes: 0 }]);
  for (let from = 10; from < 4_000; from += 500) exec(inserts(from, 500));
  const index = (column: string) => ({ type: 'CreateIndex', ...table, index: column, columns: [column] }) as const;
  const count = (by: string) =>
    ({ type: 'CreateProjection', ...table, projection: by, groupBy: [by], aggregates: { n: 'count' } }) as const;
  heap.live = 0.63;
  expect(exec([index('v'), count('id'), count('v'), index('j'), index('missing'), count('j')])).toBe('outcome');
});

test('a version 1 client gets a refusal that it can parse', () => {
  const { hosts, fill } = start();
  fill();
  hosts.connect(1);
  hosts.send([insert(10)]);
  const [reply] = hosts.replies();
  expect(reply).toMatchObject({ refusal: { reason: 'invalid', message: expect.stringMatching(/^QuotaExceeded: /) } });
  expect(reply).not.toHaveProperty('refusal.heap');
});

test('a budget that a heap cannot hold is a warning until it is lowered', () => {
  const { hosts, exec } = start();
  expect(hosts.rows().map((row) => row.warnings?.map(({ code }) => code))).toEqual([[], [], ['budget-exceeds-heap']]);
  exec([{ type: 'SetBudget', budgetBytes: limitBytes * 4 }]);
  hosts.run(500);
  expect(hosts.logged).toEqual(['2 warn budget-exceeds-heap', '2 info budget-exceeds-heap']);
});

/** Replica 2's memory holds a budget of `capacityBytes`. */
const smallMemory = (replica: number): number => (replica === 2 ? 32 : 1_000_000) * mebibyte;
const capacityBytes = 2 * mebibyte;
const large = (id: number) => ({ ...insert(id), row: { id, v: 'v'.repeat(15_000) } });
const usedBytes = (hosts: Hosts): number => hosts.host().inspect()?.state.usedBytes ?? 0;
const warningCodes = (hosts: Hosts) => hosts.rows().map((row) => row.warnings?.map(({ code }) => code));

test('growth stops at what the smallest memory holds, until deletes free it', () => {
  const { hosts, exec } = start(smallMemory, 3);
  exec([{ type: 'SetRetention', tenantId: 1, retainBytes: 0 }]);
  let next = 10;
  while (next < 1_000 && exec([large(next)]) === 'outcome') next++;
  expect(usedBytes(hosts) / capacityBytes).toBeCloseTo(1, 1);
  hosts.run(1_500);
  expect(exec([insert(5_000), update('longer'), update('xyz'), remove(1)])).toEqual([0, 1]);
  expect(hosts.host().statusRow()).toMatchObject({
    warnings: [{ code: 'memory-full', message: expect.stringContaining('replica 2') }],
    health: { writes: { problem: expect.stringContaining('memory') } },
  });
  expect(exec([update('xyz'), ...Array.from({ length: 20 }, (_, i) => remove(10 + i))])).toBe('outcome');
  expect(exec([insert(5_000)])).toBe('outcome');
});

test('memory does not limit a paged state, and its warning is about the cache', () => {
  const { hosts, exec } = start(smallMemory);
  for (let id = 10; id < 310; id += 30)
    expect(exec(Array.from({ length: 30 }, (_, i) => large(id + i)))).toBe('outcome');
  expect(usedBytes(hosts)).toBeGreaterThan(2 * capacityBytes);
  exec([{ type: 'SetBudget', budgetBytes: 2 ** 40 }]);
  expect(warningCodes(hosts).slice(0, 2)).toEqual([[], []]);
  expect(hosts.rows()[2]?.warnings?.[0]?.message).toContain('give the node 656 MiB or lower cacheBytes');
});

test('history above the base amount is reclaimed before the smallest memory refuses a write', () => {
  const { hosts, exec } = start(smallMemory, 3);
  exec([{ type: 'SetRetention', tenantId: 1, retainBytes: 1_024 * mebibyte }]);
  exec([{ ...large(10), row: { id: 10, v: 'v'.repeat(250_000) } }]);
  const rewrites = Array.from(
    { length: 20 },
    (_, j) => ({ type: 'Update', ...table, key: { id: 10 }, set: { j } }) as const,
  );
  for (let i = 0; i < 7; i++) expect(exec(rewrites)).toBe('outcome');
  expect(exec([insert(11)])).toBe('outcome');
  expect(usedBytes(hosts)).toBeLessThan(mebibyte);
  expect(hosts.host().inspect()?.state.changeBytes).toBeLessThan(65 * mebibyte);
});

test('an index is refused if its entries would not fit into the smallest memory', () => {
  const { exec } = start(smallMemory, 3);
  exec([{ type: 'SetRetention', tenantId: 1, retainBytes: 0 }]);
  const rows = (from: number) =>
    inserts(from, 100).map((each) => ({ ...each, row: { ...each.row, v: 'v'.repeat(900) } }));
  for (let from = 10; from < 1_400; from += 100) expect(exec(rows(from))).toBe('outcome');
  const index = (column: string) => ({ type: 'CreateIndex', ...table, index: column, columns: [column] }) as const;
  expect(exec([index('id'), index('v'), index('missing')])).toEqual([1]);
});

test('a budget that a memory cannot hold is a warning until it is lowered', () => {
  const { hosts, exec } = start((replica) => (replica === 2 ? 230 : 1_000_000) * mebibyte, 3);
  expect(warningCodes(hosts)).toEqual([[], [], ['budget-exceeds-memory', 'budget-exceeds-heap']]);
  exec([{ type: 'SetBudget', budgetBytes: 20 * mebibyte + 1 }]);
  hosts.run(500);
  expect(warningCodes(hosts)[2]).toEqual(['budget-exceeds-memory']);
  exec([{ type: 'SetBudget', budgetBytes: 20 * mebibyte }]);
  hosts.run(500);
  expect(warningCodes(hosts)).toEqual([[], [], []]);
});

test('the memory warning asks for what updates need, and appears once a budget that lacks it is mostly used', () => {
  const { hosts, exec } = start((replica) => (replica === 2 ? 230 : 1_000_000) * mebibyte, 3);
  const message = () => hosts.rows()[2]?.warnings?.find(({ code }) => code === 'budget-exceeds-memory')?.message;
  expect(message()).toContain('give the node 2298 MiB');
  exec([
    { type: 'SetRetention', tenantId: 1, retainBytes: 0 },
    { type: 'SetBudget', budgetBytes: 2 * mebibyte },
  ]);
  hosts.run(500);
  expect(message()).toBeUndefined();
  for (let id = 10; id < 1_000 && usedBytes(hosts) < 1.6 * mebibyte; id++) exec([large(id)]);
  hosts.run(500);
  expect(message()).toMatch(/sustained updates.*give the node 254 MiB/);
});
