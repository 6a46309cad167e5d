import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { connect } from '@kimberlite/client';
import { startDatabase } from '@kimberlite/testing';
import { defineFunctions, defineTable, query, reject, z } from '../src/index.ts';

const stock = defineTable('stock', { columns: { sku: 'text', price: 'int' }, primaryKey: ['sku'] });
const orders = defineTable('orders', {
  columns: { id: 'int', customer: 'text', sku: 'text' },
  primaryKey: ['id'],
});
const cells = defineTable('cells', { columns: { x: 'int', y: 'int' }, primaryKey: ['x', 'y'] });

/** Handler runs by tenant. Each test has its own tenant. */
const runs = new Map();
const counted = (schema, handler) =>
  query(schema, (context, input) => {
    runs.set(context.tenantId, (runs.get(context.tenantId) ?? 0) + 1);
    return handler(context.tx, input);
  });

const app = defineFunctions({
  bill: counted(z.string(), (tx, customer) =>
    tx
      .table(orders)
      .query({ where: { customer } })
      .rows.map(({ sku }) => `${sku} ${tx.table(stock).get({ sku })?.price}`),
  ),
  cheap: counted(z.number(), (tx, lt) => tx.table(stock).query({ where: { price: { lt } } }).rows.length),
  diagonal: counted(z.number(), (tx, length) =>
    Array.from({ length }, (_, i) => i).filter((i) => tx.table(cells).get({ x: i, y: i })),
  ),
  total: counted(z.string(), (tx, customer) => tx.table('totals').get({ customer })?.orders ?? 0),
  rows: counted(z.string(), (tx, table) => tx.table(table).query().rows),
  tables: counted(z.object({}), (tx) => tx.table('$tables').query().rows.length),
  price: counted(z.string(), (tx, sku) => {
    const { price } = tx.table(stock).get({ sku });
    return price < 0 ? reject('Withdrawn', { sku }) : { price: BigInt(price), at: new Date(price) };
  }),
  long: counted(z.number(), (_, length) => '€'.repeat(length)),
});

let db;
let tenants = 0;
beforeAll(async () => {
  db = await startDatabase({ functions: app });
});
afterAll(() => db.close());

async function shop() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `shop${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.migrate([stock, orders, cells]);
  await tenant.table(stock).insert({ sku: 'tea', price: 3 });
  return { tenantId, tenant, api: tenant.functions(), runs: () => runs.get(tenantId) };
}

/** Returns a function that resolves with the next result. */
function follow(live) {
  const results = live[Symbol.asyncIterator]();
  return Object.assign(async () => (await results.next()).value, { results });
}

test('follows two tables and an absent key, and runs once for each change to what it has read', async () => {
  const { tenant, api, runs } = await shop();
  await tenant.table(orders).insert({ id: 1, customer: 'ann', sku: 'tea' });
  const next = follow(api.bill.live('ann'));
  expect(await next()).toEqual(['tea 3']);
  await tenant.table(stock).update({ sku: 'tea' }, { price: 4 });
  expect(await next()).toEqual(['tea 4']);
  await tenant.table(orders).insert({ id: 2, customer: 'ann', sku: 'jam' });
  expect(await next()).toEqual(['tea 4', 'jam undefined']);
  await tenant.table(stock).insert({ sku: 'jam', price: 9 });
  expect(await next()).toEqual(['tea 4', 'jam 9']);
  await tenant.table(orders).update({ id: 1 }, { customer: 'bob' });
  expect(await next()).toEqual(['jam 9']);
  expect(runs()).toBe(5);
});

test('a row that enters or leaves a range changes the result', async () => {
  const { tenant, api } = await shop();
  const next = follow(api.cheap.live(3));
  expect(await next()).toBe(0);
  await tenant.table(stock).update({ sku: 'tea' }, { price: 2 });
  expect(await next()).toBe(1);
  await tenant.table(stock).delete({ sku: 'tea' });
  expect(await next()).toBe(0);
});

test.each([3, 1_000])('follows %i composite keys', async (length) => {
  const { tenant, api } = await shop();
  // The first run compiles the code, which a busy machine may not finish within a handler's time limit.
  await vi.waitFor(() => api.diagonal(length), { timeout: 20_000 });
  const next = follow(api.diagonal.live(length));
  expect(await next()).toEqual([]);
  await tenant.table(cells).insert({ x: length - 1, y: length - 1 });
  expect(await next()).toEqual([length - 1]);
});

test('follows a projection, an altered table and a system table, and fails when its table is dropped', async () => {
  const { tenantId, tenant, api } = await shop();
  const definition = { table: 'orders', groupBy: ['customer'], aggregates: { orders: 'count' } };
  await db.exec({ type: 'CreateProjection', tenantId, projection: 'totals', ...definition });
  await vi.waitFor(() => api.total('ann'), { timeout: 20_000 });
  const [total, rows, tables] = [api.total.live('ann'), api.rows.live('stock'), api.tables.live()].map(follow);
  expect([await total(), await rows(), await tables()]).toEqual([0, [{ sku: 'tea', price: 3 }], 3]);
  await tenant.table(orders).insert({ id: 1, customer: 'ann', sku: 'tea' });
  expect(await total()).toBe(1);
  const add = [{ name: 'note', type: 'text', nullable: true }];
  await db.exec({ type: 'AlterTable', tenantId, table: 'stock', add });
  await db.exec({ type: 'DropProjection', tenantId, projection: 'totals' });
  expect(await rows()).toEqual([{ sku: 'tea', price: 3, note: null }]);
  await expect(total()).rejects.toMatchObject({ code: 'FunctionFailed' });
  await db.exec({ type: 'DropTable', tenantId, table: 'stock' });
  await expect(rows()).rejects.toMatchObject({ code: 'FunctionFailed' });
  expect(await tables()).toBe(2);
});

test('a failure, a rejection, bad input and a deleted tenant end the loop with their error', async () => {
  const { tenantId, tenant, api } = await shop();
  await expect(follow(api.price.live('jam'))()).rejects.toMatchObject({ code: 'FunctionFailed' });
  await expect(follow(api.price.live(7))()).rejects.toMatchObject({ code: 'InvalidCommand' });
  await expect(follow(api.missing.live())()).rejects.toMatchObject({ code: 'FunctionNotFound' });
  expect(() => api.price.live('tea', { consistency: 'local' })).toThrow(/consistency: unknown option/);
  const [price, bill] = [api.price.live('tea'), api.bill.live('ann')].map(follow);
  expect([await price(), await bill()]).toEqual([{ price: 3n, at: new Date(3) }, []]);
  await tenant.table(stock).update({ sku: 'tea' }, { price: -1 });
  const details = { code: 'Withdrawn', details: { sku: 'tea' } };
  await expect(price()).rejects.toMatchObject({ code: 'FunctionRejected', details });
  await db.exec({ type: 'DeleteTenant', tenantId });
  await expect(bill()).rejects.toThrow(/tenant/);
});

test('subscribers share the call, and a slow loop skips to the latest result', async () => {
  const { tenant, api, runs } = await shop();
  const live = api.cheap.live(10);
  expect(live.getSnapshot()).toEqual({ status: 'loading' });
  const seen = [];
  const unsubscribe = live.subscribe(() => seen.push(live.getSnapshot().value));
  const next = follow(live);
  expect(await next()).toBe(1);
  for (const count of [2, 3]) {
    const { position } = await tenant.table(stock).insert({ sku: `jam${count}`, price: 1 });
    await vi.waitFor(() => expect(live.getSnapshot()).toEqual({ status: 'ready', value: count, position }), 20_000);
  }
  expect([await next(), seen, runs()]).toEqual([3, [1, 2, 3], 3]);
  unsubscribe();
});

test('live calls that start together share one read for their position', async () => {
  const { tenantId } = await shop();
  const client = await connect({ endpoints: [db.endpoint] });
  const api = client.tenant(tenantId).functions();
  const startQuery = vi.spyOn(client.driver, 'startQuery');
  const lives = Array.from({ length: 150 }, (_, lt) => api.cheap.live(lt));
  const loading = () => lives.filter((live) => live.getSnapshot().status === 'loading').length;
  for (const live of lives) live.subscribe(() => {});
  await vi.waitFor(() => expect(loading()).toBe(0), 60_000);
  expect(new Set(startQuery.mock.results.map(({ value }) => value)).size).toBe(1);
  await client.close();
});

test('carries the largest result, and ends on abort and when the client closes', async () => {
  const { tenantId } = await shop();
  const client = await connect({ endpoints: [db.endpoint] });
  const api = client.tenant(tenantId).functions();
  const stop = new AbortController();
  const [aborted, closed] = [api.long.live(524_000, { signal: stop.signal }), api.long.live(1)].map(follow);
  expect([(await aborted()).length, await closed()]).toEqual([524_000, '€']);
  stop.abort();
  await expect(aborted()).rejects.toMatchObject({ code: 'Aborted' });
  await client.close();
  expect(await closed.results.next()).toEqual({ done: true, value: undefined });
});
