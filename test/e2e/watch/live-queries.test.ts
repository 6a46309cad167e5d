import { randomChance, randomInt, seedRandom } from '@kimberlite/base';
import { connect, type Database, defineTable, type TableQuery } from '@kimberlite/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { observe } from './observe.ts';

let cluster: TestCluster;
let db: Database;
let tenants = 0;

beforeAll(async () => {
  cluster = await startCluster({ settings: { logLevel: 'warn' } });
  db = await cluster.connect({ timeoutMs: 90_000 });
}, 240_000);
afterAll(() => cluster?.destroy());

async function createItems() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
  const tenant = db.tenant(tenantId);
  const columns = { id: 'int', kind: 'int?', score: 'int?', note: 'text?' } as const;
  await tenant.createTable('items', { columns, primaryKey: ['id'] });
  return { tenant, items: tenant.table('items') };
}

async function otherClient(): Promise<Database> {
  const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 90_000 });
  onTestFinished(() => client.close());
  return client;
}

const perKind = { groupBy: ['kind'], aggregates: { n: 'count', total: { sum: 'score' } } } as const;
const queries: readonly TableQuery[] = [
  {},
  { where: { kind: 1 }, select: ['id', '$version'] },
  { where: { or: [{ kind: null }, { score: { gte: 7 } }] }, orderBy: ['score'], limit: 4 },
  { orderBy: [{ column: 'score', direction: 'desc' }], limit: 3, select: ['score'] },
  { where: { not: { kind: 2 } }, aggregates: { n: 'count', best: { max: 'score' } } },
  perKind,
];

test('every result equals a plain query at its position, under random transactions', async () => {
  const random = seedRandom(Number(process.env['PROPERTY_SEED'] ?? 1));
  const { tenant, items } = await createItems();
  await tenant.createProjection('per_kind', { table: 'items', ...perKind });
  const reader = (await otherClient()).tenant(tenant.tenantId);
  const cases = [
    ...queries.map((query) => ({ query, ...observe(reader.table('items').live(query)) })),
    { query: perKind, ...observe(reader.table('per_kind').live()) },
  ];
  const present = new Set<number>();
  const value = (max: number): number | null => (randomChance(random, 0.15) ? null : randomInt(random, 0, max));
  const write = () =>
    tenant.transaction((tx) => {
      for (let writes = randomInt(random, 1, 4); writes > 0; writes--) {
        const id = randomInt(random, 1, 12);
        if (randomChance(random, 0.3) && present.delete(id)) tx.table('items').delete({ id });
        else {
          present.add(id);
          tx.table('items').upsert({ id, kind: value(3), score: value(9) });
        }
      }
    });
  for (let round = 0; round < 20; round++) {
    for (let writes = randomInt(random, 1, 10); writes > 0; writes--) await write();
    for (const { query, shows } of cases) await shows((await items.query(query)).rows);
  }
  for (const { query, results } of cases) {
    expect(results.length).toBeGreaterThan(5);
    const plain = await Promise.all(results.map(({ position }) => items.query({ ...query, at: position })));
    expect(results.map(({ rows, more }) => [rows, more])).toEqual(
      plain.map(({ rows, cursor }) => [rows, cursor !== undefined]),
    );
    const positions = results.map(({ position }) => position);
    expect(positions).toEqual([...new Set(positions)].sort((a, b) => a - b));
  }
});

test('a typed table gives Dates, keeps unchanged rows and follows SQL null rules', async () => {
  const { tenant } = await createItems();
  const columns = { id: 'int', due: 'timestamp?', meta: 'json?' } as const;
  const Tasks = defineTable('tasks', { columns, primaryKey: ['id'] });
  await tenant.migrate([Tasks]);
  const tasks = tenant.table(Tasks);
  const [early, late] = [new Date('2030-01-01'), new Date('2031-01-01')];
  const first = { id: 1, due: early, meta: { tag: 'a' } };
  await tasks.insertMany([first, { id: 2, meta: { tag: 'a' } }]);
  const { results, shows } = observe(tasks.live({ where: { due: { lt: late }, 'meta.tag': 'a' } }));
  await shows([first]);
  await tasks.updateWhere({ due: null }, { due: early });
  await shows([first, { ...first, id: 2 }]);
  expect(results[1]?.rows[0]).toBe(results[0]?.rows[0]);
  await tasks.update({ id: 1 }, { due: null });
  await shows([{ ...first, id: 2 }]);
});

test('a row leaves the result when it expires', async () => {
  const { items } = await createItems();
  await items.insert({ id: 1 });
  const { shows } = observe(items.live({ select: ['id'] }));
  await shows([{ id: 1 }]);
  await items.update({ id: 1 }, { score: 1 }, { ttlMs: 200 });
  await shows([]);
});

test('dropping a table, a projection or a tenant, and altering a table, reach a live query', async () => {
  const [dropped, altered, deleted] = [await createItems(), await createItems(), await createItems()];
  await altered.items.insert({ id: 1 });
  await altered.tenant.createProjection('counted', { table: 'items', aggregates: { n: 'count' } });
  const table = observe(dropped.items.live());
  const tenant = observe(deleted.items.live());
  const projection = observe(altered.tenant.table('counted').live());
  const filtered = observe(altered.items.live({ where: { note: 'a' } }));
  const columns = observe(altered.items.live());
  await Promise.all([table.shows([]), tenant.shows([]), filtered.shows([]), projection.shows([{ n: 1 }])]);
  await columns.shows([{ id: 1, kind: null, score: null, note: null }]);

  await dropped.tenant.dropTable('items');
  await db.deleteTenant(deleted.tenant.tenantId);
  await altered.tenant.dropProjection('counted');
  await altered.tenant.alterTable('items', { drop: ['kind', 'score', 'note'] });
  await table.shows('TableNotFound');
  await tenant.shows('TenantNotFound');
  await projection.shows('TableNotFound');
  await filtered.shows('ColumnNotFound');
  await columns.shows([{ id: 1 }]);
});

test('a result that does not fit in a page is an error', async () => {
  const { items } = await createItems();
  await Promise.all([1, 2, 3, 4, 5, 6].map((id) => items.insert({ id, note: 'x'.repeat(200_000) })));
  await expect(items.live()[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    code: 'QueryTooExpensive',
    message: expect.stringContaining('lower its limit'),
  });
});

test('closing the client ends a loop', async () => {
  const { tenant } = await createItems();
  const client = await otherClient();
  const live = client.tenant(tenant.tenantId).table('items').live();
  const results = [];
  for await (const { rows } of live) {
    results.push(rows);
    await client.close();
  }
  expect(results).toEqual([[]]);
});

test('a live query continues through trimmed history and the death of the primary', async () => {
  const { tenant, items } = await createItems();
  await db.exec({ type: 'SetRetention', tenantId: tenant.tenantId, retainBytes: 65_536 });
  const client = await otherClient();
  const followed = client.tenant(tenant.tenantId).table('items');
  const { results, shows } = observe(followed.live({ where: { id: { lte: 2 } }, select: ['score'] }));
  await shows([]);
  // One request writes more than the history retains, so the node never sees the change to the first rows.
  await Promise.all([
    items.insertMany([1, 2].map((id) => ({ id, score: 0 }))),
    ...[3, 4, 5, 6, 7, 8].map((id) => items.insert({ id, note: 'x'.repeat(60_000) })),
  ]);
  await shows([{ score: 0 }, { score: 0 }]);

  for (let score = 1; score <= 40; score++) {
    if (score === 20) await cluster.signal(await cluster.primary(), 'SIGKILL');
    await tenant.transaction((tx) => {
      tx.table('items').upsert({ id: 1, score }).upsert({ id: 2, score });
    });
    if (score % 10 === 0) await shows([{ score }, { score }]);
  }
  const scores = results.slice(1).map(({ rows }) => rows.map((row) => Number(row['score'])));
  const increasing = [...new Set(scores.flat())].sort((a, b) => a - b);
  expect(scores).toEqual(increasing.map((score) => [score, score]));
});
