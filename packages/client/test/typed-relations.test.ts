import { describe, expect, it } from 'vitest';
import type { ConnectOptions, WhereOf } from '../src/index.ts';
import { shop } from './shop-schema.ts';
import { collect, startTenant } from './tenant-fixture.ts';

const [january, february] = [new Date('2026-01-10T12:00:00Z'), new Date('2026-02-10T12:00:00Z')];

async function start(options?: Partial<ConnectOptions>) {
  const { tenant } = await startTenant(options, 3);
  await tenant.migrate(shop);
  const [orders, lines] = [tenant.table(shop.orders), tenant.table(shop.orderLines)];
  await tenant.table(shop.agents).insert({ id: 1, name: 'Ada', hired: january });
  await tenant.table(shop.customers).insert({ id: 1, email: 'a', joined: january, agentId: 1 });
  await tenant.table(shop.customers).insert({ id: 2, email: 'b', joined: february });
  await orders.insert({ id: 1, customerId: 1, placed: january, total: 0.1 });
  await orders.insert({ id: 2, customerId: 2, placed: february, total: '0.20' });
  await lines.insert({ orderId: 1, quantity: 1, shipped: february });
  await lines.insert({ orderId: 2 });
  return { tenant, orders, lines };
}

describe.each([
  { ints: 'auto', one: 1 },
  { ints: 'bigint', one: 1n },
] as const)('with ints: $ints', ({ ints, one }) => {
  it('converts related rows and paths in every kind of read', async () => {
    const { tenant, orders } = await start({ ints });
    const query = {
      where: { 'customer.joined': january },
      select: ['customer.agent.hired', 'customer.id'],
      with: {
        customer: { select: ['agent.hired'], with: { agent: { select: ['id', 'hired'], with: { boss: true } } } },
        lines: { where: { shipped: february }, select: ['quantity', 'shipped'] },
      },
    } as const;
    const expected = [
      {
        'customer.agent.hired': january,
        'customer.id': one,
        customer: { 'agent.hired': january, agent: { id: one, hired: january, boss: null } },
        lines: [{ quantity: one, shipped: february }],
      },
    ];
    expect((await orders.query(query)).rows).toEqual(expected);
    expect(await collect(orders.scan(query))).toEqual(expected);
    expect((await tenant.transact((tx) => tx.table(shop.orders).query(query))).rows).toEqual(expected);
    for await (const { rows } of orders.live(query)) {
      expect(rows).toEqual(expected);
      break;
    }
  });

  it('converts groups and having', async () => {
    const { lines } = await start({ ints });
    const month = new Date('2026-01-01T00:00:00Z');
    const { rows } = await lines.query({
      groupBy: [{ column: 'order.placed', unit: 'month', as: 'month' }, 'order.customer.joined'],
      aggregates: { n: 'count', shipped: { max: 'shipped' }, total: { sum: 'order.total' } },
      having: { month, shipped: { gte: february } },
    });
    expect(rows).toEqual([{ month, 'order.customer.joined': january, n: one, shipped: february, total: '0.1' }]);
  });
});

it('treats a Date as its whole millisecond in paths and in some and none', async () => {
  const { tenant, orders } = await start();
  await tenant.table('customers').update({ id: 1 }, { joined: january.getTime() * 1000 + 7 });
  await tenant.table('order_lines').updateWhere({ orderId: 1 }, { shipped: february.getTime() * 1000 + 7 });
  const ids = async (where: WhereOf<typeof shop.orders>) => (await orders.query({ where })).rows.map(({ id }) => id);
  expect(await ids({ 'customer.joined': january })).toEqual([1]);
  expect(await ids({ lines: { some: { shipped: february } } })).toEqual([1]);
  expect(await ids({ 'customer.orders': { none: { lines: { some: { shipped: { lte: february } } } } } })).toEqual([2]);
  await expect(ids({ lines: { some: { shipped: 5 as never } } })).rejects.toThrow('pass a Date');
  expect(await orders.deleteWhere({ lines: { some: { shipped: february } } })).toMatchObject({ count: 1 });
});

it.each([
  { client: 'lowest', isTyped: true, nulls: undefined, count: 1 },
  { client: 'lowest', isTyped: true, nulls: 'lowest', count: 2 },
  { client: 'lowest', isTyped: false, nulls: undefined, count: 2 },
  { client: 'sql', isTyped: false, nulls: undefined, count: 1 },
] as const)('applies one null rule at every level: %o', async ({ client, isTyped, nulls, count }) => {
  const { tenant } = await start({ nulls: client });
  const orders = tenant.table((isTyped ? shop.orders : 'orders') as typeof shop.orders);
  const rule = nulls === undefined ? {} : { nulls };
  const where = { quantity: { lt: 5 } };
  const nested = await orders.query({ ...rule, with: { lines: { where } } });
  expect(nested.rows.flatMap(({ lines }) => lines)).toHaveLength(count);
  expect((await orders.query({ ...rule, where: { lines: { some: where } } })).rows).toHaveLength(count);
  const having = { 'customer.agent.hired': { lt: february } };
  expect((await orders.query({ ...rule, groupBy: ['customer.agent.hired'], having })).rows).toHaveLength(count);
});

it('accepts Dates in the nested conditions and the checks of an untyped table', async () => {
  const { tenant } = await start();
  const where = { shipped: { in: [february] } };
  const orders = tenant.table('orders');
  const { rows } = await orders.query({ where: { lines: { some: where } }, with: { lines: { where } } });
  expect(rows).toMatchObject([{ id: 1, lines: [{ shipped: february.getTime() * 1000 }] }]);
  const addChecks = { early: { placed: { lt: february } } };
  await expect(tenant.alterTable('orders', { addChecks } as never)).rejects.toMatchObject({ code: 'CheckViolation' });
});

it('enforces the checks and indexes of a definition, and generates its uuids', async () => {
  const { tenant, orders, lines } = await start();
  await expect(orders.update({ id: 1 }, { placed: new Date(0) })).rejects.toMatchObject({ code: 'CheckViolation' });
  const twin = tenant.table(shop.customers).insert({ id: 3, email: 'A', joined: january });
  await expect(twin).rejects.toMatchObject({ code: 'UniqueViolation' });
  expect((await lines.insert({ orderId: 1 })).row).toEqual({ id: expect.stringMatching(/^[\da-f-]{36}$/) });
  expect((await orders.increment({ id: 1 }, { total: '0.2' }, { returning: ['total'] })).row).toEqual({ total: '0.3' });
  const { row } = await orders.upsert({ id: 1, status: 'paid' }, { merge: true, returning: true });
  expect(row).toEqual({ id: 1, customerId: 1, status: 'paid', placed: january, total: '0.3' });
});

it('loads rows with Dates, and gets a path by key', async () => {
  const { tenant, orders } = await start();
  await orders.load([{ id: 3, customerId: 1, placed: january }]);
  const select = ['placed', 'customer.joined'] as const;
  const expected = { placed: january, 'customer.joined': january };
  expect(await orders.get({ id: 3 }, { select })).toEqual(expected);
  expect(await tenant.transact((tx) => tx.table(shop.orders).get({ id: 3 }, { select }))).toEqual(expected);
});

it('takes thousands of Dates in `in`', async () => {
  const { orders } = await start();
  for (const length of [250, 253, 254, 255, 10_000]) {
    const days = Array.from({ length }, (_, i) => new Date(february.getTime() + i * 86_400_000));
    expect((await orders.query({ where: { placed: { in: days } }, select: ['id'] })).rows).toEqual([{ id: 2 }]);
  }
});

it('reports a `with` that contains itself', async () => {
  const { tenant } = await start();
  const wanted: Record<string, object> = {};
  wanted['boss'] = wanted['reports'] = { with: wanted };
  await expect(tenant.table(shop.agents).query({ with: wanted })).rejects.toMatchObject({ code: 'InvalidCommand' });
});

it('reports a required column that a related table has lost', async () => {
  const { tenant, orders } = await start();
  await tenant.alterTable('customers', { drop: ['joined'] });
  const details = { table: 'customers', column: 'joined' };
  await expect(orders.query({ with: { customer: true } })).rejects.toMatchObject({ code: 'ColumnNotFound', details });
  expect((await orders.query({ with: { customer: { select: ['email'] } } })).rows).toHaveLength(2);
});
