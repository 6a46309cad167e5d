import { connect } from '@kimberlite/client';
import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

test('concurrent writes that each return little do not share a request that returns too much', async () => {
  const db = await startDatabase({ nulls: 'sql' });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 't' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', n: 'int?', text: 'text' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('t');
  await table.insertMany(
    Array.from({ length: 40 }, (_, id) => ({ id, n: id === 0 ? null : 0, text: 'x'.repeat(20_000) })),
  );
  const counts = Array.from({ length: 200 }, () => table.increment({ id: 1 }, { n: 1 }, { returning: true }));
  expect((await Promise.all(counts)).map(({ row }) => row.n)).toEqual(counts.map((_, i) => i + 1));
  const where = { n: { lt: 1_000 } };
  const updates = [1, 2, 3].map((n) =>
    db.exec({ type: 'UpdateWhere', tenantId: 1, table: 't', where, set: { n }, returning: true }),
  );
  expect((await Promise.all(updates)).map(({ result }) => result.rows.length)).toEqual([39, 39, 39]);
});

test.each([1, 3])(
  'large inserts from %i client(s) all succeed, although one op has no capacity for them',
  async (clients) => {
    const db = await startDatabase();
    const others = await Promise.all(Array.from({ length: clients }, () => connect({ endpoints: [db.endpoint] })));
    onTestFinished(() => Promise.all([...others, db].map((client) => client.close())));
    await db.createTenant({ tenantId: 1, name: 't' });
    await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
    await db.tenant(1).createIndex('t', 'i', { columns: ['id'] });
    const tables = others.map((client) => client.tenant(1).table('t'));
    for (const table of tables) await table.upsert({ id: -1 });
    const rows = (batch: number) => Array.from({ length: 10_000 }, (_, i) => ({ id: batch * 10_000 + i }));
    await Promise.all([0, 1, 2, 3, 4, 5].map((batch) => tables[batch % clients].insertMany(rows(batch))));
    const update = (batch: number) => tables[0].deleteWhere({ id: { gte: batch * 10_000, lt: (batch + 1) * 10_000 } });
    expect((await Promise.all([0, 1, 2, 3, 4].map(update))).map(({ count }) => count)).toEqual(
      new Array(5).fill(10_000),
    );
    expect((await tables[0].query({ aggregates: { n: 'count' } })).rows).toEqual([{ n: 10_001 }]);
  },
);
