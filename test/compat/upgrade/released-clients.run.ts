import type { Database } from '@kimberlite/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../../../packages/testing/dist/index.js';
import { buildRelease } from '../release/build.ts';
import { releases } from '../release/releases.ts';

// The SDK of each release uses tables with column types and constraints that it does not know.

let db: Database & { readonly endpoint: string };

beforeAll(async () => {
  db = await startDatabase();
});
afterAll(() => db?.close());

async function createTables(tenantId: number): Promise<void> {
  const id = { type: 'uuid', generated: 'uuid' } as const;
  await db.createTenant({ tenantId, name: 'shop' });
  await db.exec({ type: 'CreateTable', tenantId, table: 'orders', columns: { id }, primaryKey: ['id'] });
  await db.exec({
    type: 'CreateTable',
    tenantId,
    table: 'lines',
    columns: { n: 'int', orderId: 'uuid', price: 'decimal' },
    primaryKey: ['n'],
    references: { order: { columns: ['orderId'], table: 'orders' } },
    checks: { positive: { price: { gt: 0 } } },
  });
}

test.each(releases)(
  'the SDK of $name reads decimals and uuids as text, and gets the new error codes',
  async (release) => {
    const tenantId = release.protocol;
    await createTables(tenantId);
    const client = await buildRelease(release)
      .load('client/index')
      .connect({ endpoints: [db.endpoint] });
    onTestFinished(() => client.close());
    const tenant = client.tenant(tenantId);
    const [orders, lines] = [tenant.table('orders'), tenant.table('lines')];
    const { position: from } = await lines.query();
    await db.tenant(tenantId).table('orders').insert({});
    const orderId = String((await orders.query()).rows[0]?.id);
    const line = { n: 1, orderId, price: '19.9' };
    await lines.insert({ ...line, orderId: orderId.toUpperCase(), price: '19.90' });
    expect([await orders.get({ id: orderId }), await lines.get({ n: 1 })]).toEqual([{ id: orderId }, line]);
    expect((await lines.query({ where: { price: { gt: 5 } } })).rows).toEqual([line]);
    expect((await lines.query({ aggregates: { total: { sum: 'price' } } })).rows).toEqual([{ total: '19.9' }]);
    expect(await tenant.tables()).toHaveLength(2);
    const watched: unknown[] = [];
    for await (const { after } of tenant.watch({ from })) if (watched.push(after) === 2) break;
    expect(watched).toEqual([{ id: orderId }, line]);
    const rejected = (code: string) => ({
      code,
      outcome: 'not-applied',
      retryable: false,
      message: expect.stringContaining('"lines"'),
    });
    await expect(lines.update({ n: 1 }, { price: -1 })).rejects.toMatchObject(rejected('CheckViolation'));
    await expect(orders.delete({ id: orderId })).rejects.toMatchObject(rejected('ReferenceViolation'));
    const orphan = { ...line, n: 2, orderId: '00000000-0000-0000-0000-000000000000' };
    await expect(tenant.transaction((tx) => void tx.table('lines').insert(orphan))).rejects.toMatchObject(
      rejected('ReferenceViolation'),
    );
    await lines.delete({ n: 1 });
  },
);
