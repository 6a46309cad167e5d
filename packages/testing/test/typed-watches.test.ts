import { connect, defineTable, type Watch } from '@kimberlite/client';
import { expect, it, onTestFinished } from 'vitest';
import { startDatabase } from '../src/index.ts';

// Watches and live queries need a real node, which the client's own tests do not have.

const reviews = defineTable('reviews', {
  columns: { id: 'int', at: { type: 'timestamp', generated: 'now' }, rating: 'int?' },
  primaryKey: ['id'],
});
const where = { rating: { lt: 3 } };

async function start() {
  const db = await startDatabase();
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'shop' });
  await db.tenant(1).migrate(reviews);
  const sql = await connect({ endpoints: [db.endpoint], nulls: 'sql', ints: 'bigint' });
  onTestFinished(() => sql.close());
  return { tenant: db.tenant(1), sqlTenant: sql.tenant(1) };
}

async function firstRow<R>(watch: Watch<R>): Promise<R | null> {
  for await (const { after } of watch) return after;
  return null;
}

it('a watch follows the null rules, Dates and ints of its table and client', async () => {
  const { tenant, sqlTenant } = await start();
  const table = tenant.table(reviews);
  const { position: from } = await table.query();
  await table.insert({ id: 1 });
  const { row } = await table.insert({ id: 2, rating: 1 }, { returning: true });
  const first = await Promise.all([
    firstRow(table.watch({ from, where: { ...where, at: row.at } })),
    firstRow(table.watch({ from, where })),
    firstRow(table.watch({ from, where, nulls: 'lowest' })),
    firstRow(tenant.table('reviews').watch({ from, where: { ...where, at: { gt: new Date(0) } } })),
    firstRow(tenant.table('reviews').watch({ from, where, nulls: 'sql' })),
    firstRow(sqlTenant.table(reviews).watch({ from, where })),
    firstRow(sqlTenant.table('reviews').watch({ from, where })),
    firstRow(sqlTenant.table('reviews').watch({ from, where, nulls: 'lowest' })),
  ]);
  expect(first.map((after) => after?.id)).toEqual([2, 2, 1, 1, 2, 2n, 2n, 1n]);
  expect(first[0]).toEqual({ id: 2, at: expect.any(Date), rating: 1 });
});

it("a live query's own null rule also applies to the changes that refresh it", async () => {
  const { sqlTenant } = await start();
  const table = sqlTenant.table(reviews);
  const results = table.live({ where, nulls: 'lowest', aggregates: { last: { max: 'at' } } })[Symbol.asyncIterator]();
  expect((await results.next()).value?.rows).toEqual([{ last: null }]);
  const { row } = await table.insert({ id: 1 }, { returning: ['at'] });
  expect((await results.next()).value?.rows).toEqual([{ last: new Date(row.at.getTime()) }]);
  await results.return(undefined);
}, 20_000);
