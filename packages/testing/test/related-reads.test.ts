import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase } from '../src/index.ts';

// Relations in every way of reading. Each test has its own tenant.

const asking = z.object({ table: z.string(), query: z.any() });
const app = defineFunctions({
  read: query(asking, ({ tx }, input) => {
    return tx.table(input.table).query(input.query).rows;
  }),
  addAndRead: mutation(asking, ({ tx }, input) => {
    tx.table('lines').insert({ id: 9, orderId: 2 });
    return tx.table(input.table).query(input.query).rows;
  }),
  orphan: mutation(z.object({}), ({ tx }) => {
    tx.table('users').delete({ id: 1 });
    return tx.table('orders').query({ select: ['$version'] }).rows;
  }),
});

let db;
let tenants = 0;
beforeAll(async () => {
  db = await startDatabase({ functions: app, onLog: () => {} });
});
afterAll(() => db.close());

const to = (table, column, onDelete) => ({ columns: [column], table, onDelete });
const exotic = { big: 2n ** 60n, data: Uint8Array.of(0, 255), meta: { list: [1, { a: null }] } };

/** Ada has order 1 with lines 1 and 2, and Bob has order 2 without lines. */
async function shop() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `shop${tenantId}` });
  const create = (table, columns, references) =>
    db.exec({
      type: 'CreateTable',
      tenantId,
      table,
      columns: { id: 'int', ...columns },
      primaryKey: ['id'],
      references,
    });
  await create('users', { name: 'text' }, undefined);
  await create('orders', { userId: 'int?', note: 'text?' }, { user: to('users', 'userId', 'setNull') });
  const columns = { orderId: 'int', big: 'int?', data: 'bytes?', meta: 'json?' };
  await create('lines', columns, { order: to('orders', 'orderId', 'cascade') });
  const tenant = db.tenant(tenantId);
  const [users, orders, lines] = ['users', 'orders', 'lines'].map((name) => tenant.table(name));
  await users.insertMany(['Ada', 'Bob'].map((name, i) => ({ id: i + 1, name })));
  await orders.insertMany([1, 2].map((id) => ({ id, userId: id })));
  const { position } = await lines.insertMany([1, 2].map((id) => ({ id, orderId: 1, ...exotic })));
  return { tenantId, tenant, users, orders, lines, position };
}

/** Subscribes, and returns a function that waits for a snapshot. */
function follow(live, member = 'rows') {
  onTestFinished(live.subscribe(() => {}));
  return async (expected) => {
    await vi.waitFor(() => expect(live.getSnapshot()).toMatchObject({ status: 'ready', [member]: expected }), 8_000);
    return live.getSnapshot()[member];
  };
}

const page = { select: ['id'], with: { user: { select: ['name'] }, lines: { select: ['id'] } } };
const firstPage = [
  { id: 1, user: { name: 'Ada' }, lines: [{ id: 1 }, { id: 2 }] },
  { id: 2, user: { name: 'Bob' }, lines: [] },
];

test('related rows keep their types in a query, in the log, in a function and over HTTP', async () => {
  const { tenantId, tenant, users } = await shop();
  const asked = {
    limit: 1,
    with: { orders: { select: ['id'], with: { lines: { limit: 1, with: { order: true } } } } },
  };
  const order = { id: 1, userId: 1, note: null };
  const rowsWith = (values) => [
    { id: 1, name: 'Ada', orders: [{ id: 1, lines: [{ id: 1, orderId: 1, ...values, order }] }] },
  ];
  const whole = { tenantId, table: 'users', ...asked };
  expect((await users.query(asked)).rows).toEqual(rowsWith(exotic));
  expect((await db.exec({ type: 'Query', query: whole })).result.rows).toEqual(rowsWith(exotic));
  expect(await tenant.functions().read({ table: 'users', query: asked })).toEqual(rowsWith(exotic));
  const url = `${db.endpoint.replace('ws', 'http')}/v1/query`;
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(whole) });
  expect((await response.json()).rows).toEqual(rowsWith({ ...exotic, big: String(exotic.big), data: 'AP8=' }));
});

test("ints: 'bigint' applies to related rows and paths, but not to JSON or periods", async () => {
  await using wide = await startDatabase({ ints: 'bigint' });
  await wide.createTenant({ tenantId: 1, name: 'wide' });
  const columns = { id: 'int', up: 'int', at: 'timestamp', meta: 'json' };
  const references = { parent: to('t', 'up', 'restrict') };
  await wide.exec({ type: 'CreateTable', tenantId: 1, table: 't', columns, primaryKey: ['id'], references });
  const table = wide.tenant(1).table('t');
  await table.insert({ id: 1, up: 1, at: 5, meta: { id: 1 } });
  const asked = { select: ['parent.id'], with: { t: { select: ['meta', 'parent.at'], with: { parent: true } } } };
  const parent = { id: 1n, up: 1n, at: 5, meta: { id: 1 } };
  const expected = [{ 'parent.id': 1n, t: [{ meta: { id: 1 }, 'parent.at': 5, parent }] }];
  expect((await table.query(asked)).rows).toEqual(expected);
  expect((await wide.tenant(1).transact((tx) => tx.table('t').query(asked))).rows).toEqual(expected);
  const groupBy = ['parent.id', { column: 'at', unit: 'day', as: 'id' }];
  expect((await table.query({ groupBy })).rows).toEqual([{ 'parent.id': 1n, id: 0 }]);
});

test('at and scan read all tables in one state', async () => {
  const { users, orders, lines, position } = await shop();
  const scanned = [];
  for await (const row of orders.scan(page, { pageSize: 1 })) {
    if (scanned.push(row) > 1) continue;
    await users.update({ id: 2 }, { name: 'Bo' });
    await lines.insert({ id: 3, orderId: 2 });
  }
  expect(scanned).toEqual(firstPage);
  const where = { 'user.name': 'Bob', lines: { none: {} } };
  expect((await orders.query({ ...page, where, at: position })).rows).toEqual([firstPage[1]]);
  expect((await orders.query({ where })).rows).toEqual([]);
});

test('a page whose JSON outgrows the reply ends early, with whole lists', async () => {
  const { orders, lines } = await shop();
  const meta = new Array(60_000).fill(0.5);
  for (const id of [3, 4, 5, 6]) await lines.insert({ id, orderId: 1 + (id % 2), meta });
  const counts = [];
  for await (const row of orders.scan({ with: { lines: true } })) counts.push(row.lines.length);
  expect(counts).toEqual([4, 2]);
  expect((await orders.query({ with: { lines: true } })).rows).toHaveLength(1);
});

test('a live query follows related tables with a token for only those, and keeps what has not changed', async () => {
  const { tenantId, users, orders, lines } = await shop();
  const reader = await db.connectAs({ subject: 'r', role: 'read', tenantId, tables: ['users', 'orders', 'lines'] });
  const shows = follow(reader.tenant(tenantId).table('orders').live(page));
  const first = await shows(firstPage);
  await lines.insert({ id: 3, orderId: 1 });
  const second = await shows([{ lines: [{}, {}, { id: 3 }] }, {}]);
  expect(second[1]).toBe(first[1]);
  expect(second[0].user).toBe(first[0].user);
  expect(second[0].lines[1]).toBe(first[0].lines[1]);
  await users.update({ id: 1 }, { name: 'Eve' });
  const third = await shows([{ user: { name: 'Eve' } }, {}]);
  expect(third[0].lines).toBe(second[0].lines);
  await orders.delete({ id: 1 });
  await shows([firstPage[1]]);
});

test('a live query follows paths, some, having and its own conditions', async () => {
  const { users, orders, lines } = await shop();
  const where = { note: null, or: [{ 'user.name': 'Eve' }, { lines: { some: { big: 1 } } }] };
  const shows = follow(orders.live({ where }));
  const counts = follow(lines.live({ groupBy: ['order.user.name'], aggregates: { n: 'count' }, having: { n: 1 } }));
  await Promise.all([shows([]), counts([])]);
  await users.update({ id: 1 }, { name: 'Eve' });
  await shows([{ id: 1 }]);
  await lines.insert({ id: 3, orderId: 2, big: 1 });
  await Promise.all([shows([{ id: 1 }, { id: 2 }]), counts([{ 'order.user.name': 'Bob', n: 1 }])]);
  await orders.update({ id: 1 }, { note: 'done' });
  await users.delete({ id: 2 });
  await Promise.all([shows([{ id: 2 }]), counts([{ 'order.user.name': null, n: 1 }])]);
});

test('a live query and a live call follow rows of their own table that only a relation reaches', async () => {
  const { tenantId, tenant, users } = await shop();
  const asked = { where: { id: 1 }, with: { boss: true } };
  await db.exec({ type: 'AlterTable', tenantId, table: 'users', add: { bossId: 'int?' } });
  await db.exec({
    type: 'AlterTable',
    tenantId,
    table: 'users',
    addReferences: { boss: to('users', 'bossId', 'restrict') },
  });
  await users.update({ id: 1 }, { bossId: 2 });
  const followers = [
    follow(users.live(asked)),
    follow(tenant.functions().read.live({ table: 'users', query: asked }), 'value'),
  ];
  await Promise.all(followers.map((shows) => shows([{ boss: { name: 'Bob' } }])));
  await users.update({ id: 2 }, { name: 'Bo' });
  await Promise.all(followers.map((shows) => shows([{ boss: { name: 'Bo' } }])));
});

test('a live query and a live call fail when their reference is dropped', async () => {
  const { tenantId, tenant, orders } = await shop();
  const lives = [orders.live(page), tenant.functions().read.live({ table: 'orders', query: page })];
  await Promise.all([follow(lives[0])(firstPage), follow(lives[1], 'value')(firstPage)]);
  await db.exec({ type: 'AlterTable', tenantId, table: 'lines', dropReferences: ['order'] });
  for (const live of lives) {
    await vi.waitFor(() => expect(live.getSnapshot().error?.message).toContain('unknown relation "lines"'), 9_000);
  }
}, 20_000);

test.each([
  ['a changed related row', page, ({ users }) => users.update({ id: 1 }, { name: 'Eve' })],
  ['a new child', page, ({ lines }) => lines.insert({ id: 3, orderId: 2 })],
  ['a changed path', { select: ['user.name'] }, ({ users }) => users.update({ id: 1 }, { name: 'Eve' })],
  ['a child that ends a none', { where: { lines: { none: {} } } }, ({ lines }) => lines.insert({ id: 3, orderId: 2 })],
])('transact runs again after %s', async (_, asked, interfere) => {
  const tables = await shop();
  const seen = [];
  await tables.tenant.transact(async (tx) => {
    await tx.table('users').get({ id: 9 });
    if (seen.length === 0) await interfere(tables);
    seen.push((await tx.table('orders').query(asked)).rows);
    tx.table('users').insert({ id: 9, name: 'New' });
  });
  const now = await tables.orders.query(asked);
  expect(seen).toEqual([(await tables.orders.query({ ...asked, at: tables.position })).rows, now.rows]);
});

test("transact refuses a read that misses its own write to a related table, or that write's cascade", async () => {
  const { tenant, lines } = await shop();
  const attempt = (write, table, asked) =>
    tenant.transact(async (tx) => {
      await tx.table('users').get({ id: 1 });
      write(tx);
      await tx.table(table).query(asked);
    });
  const refused = { message: expect.stringContaining('read before you write') };
  const addLine = (tx) => tx.table('lines').insert({ id: 3, orderId: 2 });
  await expect(attempt(addLine, 'orders', page)).rejects.toMatchObject(refused);
  await expect(attempt((tx) => tx.table('orders').delete({ id: 1 }), 'lines', {})).rejects.toMatchObject(refused);
  await attempt(addLine, 'orders', { ...page, where: { id: 1 } });
  expect((await lines.query()).rows).toHaveLength(3);
});

test('a mutation sees its own writes through relations, but not their versions', async () => {
  const api = (await shop()).tenant.functions();
  const versions = { table: 'orders', query: { with: { lines: { select: ['$version'] } } } };
  await expect(api.addAndRead(versions)).rejects.toMatchObject({ code: 'FunctionFailed' });
  await expect(api.orphan({})).rejects.toMatchObject({ code: 'FunctionFailed' });
  const { result: rows } = await api.addAndRead({ table: 'orders', query: page });
  expect(rows).toEqual([firstPage[0], { ...firstPage[1], lines: [{ id: 9 }] }]);
});

test('a live call runs again when a related table changes, also by a cascade', async () => {
  const { tenant, users, orders, lines } = await shop();
  const live = (table, asked) => follow(tenant.functions().read.live({ table, query: asked }), 'value');
  const shows = live('orders', { ...page, where: { lines: { some: {} } }, orderBy: ['user.name'], limit: 1 });
  const all = live('lines', { select: ['id'] });
  await Promise.all([shows([firstPage[0]]), all([{}, {}])]);
  await lines.insert({ id: 3, orderId: 2 });
  await users.update({ id: 2 }, { name: 'Abe' });
  await shows([{ id: 2, user: { name: 'Abe' }, lines: [{ id: 3 }] }]);
  await orders.delete({ id: 2 });
  await Promise.all([shows([firstPage[0]]), all([{}, {}])]);
  await users.delete({ id: 1 });
  await shows([{ id: 1, user: null }]);
});

test('a watch rejects conditions on related rows', async () => {
  const { orders } = await shop();
  for (const where of [{ 'user.name': 'Ada' }, { lines: { none: {} } }]) {
    await expect(orders.watch({ where }).batches()[Symbol.asyncIterator]().next()).rejects.toThrow('use a live query');
  }
});

test('lists of 10,000 values work in every call with conditions', async () => {
  const { tenant, users, orders, lines } = await shop();
  const list = { in: Array.from({ length: 10_000 }, (_, i) => 10_001 - i) };
  const asked = { where: { id: list }, select: ['id'] };
  const names = { in: [...list.in.map(String), 'BOB'].slice(1), ignoreCase: true };
  const until = follow(users.live(asked));
  await until([{ id: 2 }]);
  expect((await orders.query({ ...asked, where: { 'user.name': names }, nulls: 'sql' })).rows).toEqual([{ id: 2 }]);
  expect(await tenant.functions().read({ table: 'users', query: asked })).toEqual([{ id: 2 }]);
  expect((await tenant.transact((tx) => tx.table('users').query(asked))).rows).toEqual([{ id: 2 }]);
  expect(await orders.updateWhere({ 'user.id': list }, { note: 'listed' })).toMatchObject({ count: 1 });
  expect(await lines.deleteWhere({ id: list, order: { some: { userId: 1 } } })).toMatchObject({ count: 1 });
  await users.insert({ id: 10_001, name: 'Cy' });
  await until([{ id: 2 }, { id: 10_001 }]);
});
