import { defineSchema } from '@kimberlite/client';
import { defineFunctions, defineTable, mutation, pageInput, paginate, query, z } from '@kimberlite/functions';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

const { authors, posts } = defineSchema({
  authors: defineTable('authors', { columns: { id: 'int', name: 'text' }, primaryKey: ['id'] }),
  posts: defineTable('posts', {
    columns: { id: 'int', title: 'text', authorId: 'int?' },
    primaryKey: ['id'],
    indexes: { words: { search: ['title'] } },
    references: { author: { columns: ['authorId'], table: 'authors', onDelete: 'cascade' } },
  }),
});
const search = { index: 'words', text: 'tea' } as const;
const idsOf = ({ rows }) => rows.map(({ id }) => id);
const patiently = { timeout: 10_000 };

const functions = defineFunctions({
  find: query(z.object({}), ({ tx }) => idsOf(tx.table(posts).query({ search }))),
  ask: query(pageInput, ({ tx }, page) =>
    paginate(page, (range) =>
      tx.table(posts).query({ search: { ...search, text: 'tea coffee', match: 'any' }, ...range }),
    ),
  ),
  askRest: query(pageInput, ({ tx }, page) =>
    paginate(page, (range) =>
      tx.table(posts).query({ search: { ...search, text: 'tea coffee', match: 'any' }, offset: 1, ...range }),
    ),
  ),
  replace: mutation(z.object({}), ({ tx }) => {
    tx.table(posts).insert({ id: 9, title: 'Tea' });
    tx.table(posts).update({ id: 2 }, { title: 'Milk' });
    tx.table(posts).delete({ id: 3 });
    return idsOf(tx.table(posts).query({ search }));
  }),
});
const db = await startDatabase({ functions });
afterAll(() => db.close());
let tenants = 0;

async function forum() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `forum ${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.migrate([authors, posts]);
  await tenant.table(authors).insert({ id: 1, name: 'Ada' });
  const table = tenant.table(posts);
  await table.insertMany([
    { id: 1, title: 'A long story of tea', authorId: 1 },
    { id: 2, title: 'Green tea', authorId: 1 },
    { id: 3, title: 'Tea for two' },
    { id: 4, title: 'Coffee' },
  ]);
  return { tenant, table };
}

test('a search combines with relations, computed columns, groups and scans', async () => {
  const { tenant, table } = await forum();
  const related = await table.query({
    search,
    where: { 'author.name': 'Ada' },
    select: ['id', 'author.name'],
    with: { author: true },
  });
  expect(related.rows).toEqual([2, 1].map((id) => ({ id, 'author.name': 'Ada', author: { id: 1, name: 'Ada' } })));
  const computed = { twice: { multiply: ['id', 2] } };
  const doubled = await table.query({ search, computed, where: { twice: { lt: 5 } }, select: ['twice'] });
  expect(doubled.rows).toEqual([{ twice: 4 }, { twice: 2 }]);
  const groups = await table.query({ search, groupBy: ['author.name'], aggregates: { n: 'count' } });
  expect(groups.rows.map(({ n }) => n)).toEqual([1, 2]);
  const rows = [];
  for await (const row of table.scan({ search }, { pageSize: 1 })) {
    if (rows.push(row) === 1) await tenant.table(authors).delete({ id: 1 });
  }
  expect([{ rows }, await table.query({ search }), await table.query({ search: undefined })].map(idsOf)).toEqual([
    [2, 3, 1],
    [3],
    [3, 4],
  ]);
});

test('migrate keeps a text index, and tells it from another kind', async () => {
  const { tenant } = await forum();
  await tenant.migrate([authors, posts]);
  const other = { ...posts, indexes: { words: { columns: ['title'] } } };
  await expect(tenant.migrate([authors, other])).rejects.toThrow('for search');
});

test('a mutation finds its own writes', async () => {
  const api = (await forum()).tenant.functions<typeof functions>();
  expect([await api.find(), (await api.replace()).result, await api.find()]).toEqual([
    [2, 3, 1],
    [9, 1],
    [9, 1],
  ]);
});

test('the pages of a list still fit each other after a word has become common', async () => {
  const { tenant, table } = await forum();
  const api = tenant.functions<typeof functions>();
  const first = await api.ask({ size: 2 });
  expect(idsOf(first)).toEqual([4, 2]);
  await table.insertMany(Array.from({ length: 9 }, (_, i) => ({ id: 10 + i, title: `Coffee${' x'.repeat(9_000)}` })));
  expect(await api.ask({ size: 2, until: first.end })).toEqual(first);
  expect(idsOf(await api.ask({ size: 3, after: first.end }))).toEqual([3, 1, 10]);
});

test('the first page of a list keeps its offset when it is read again', async () => {
  const api = (await forum()).tenant.functions<typeof functions>();
  const first = await api.askRest({ size: 2 });
  expect(idsOf(first)).toEqual([2, 3]);
  expect(await api.askRest({ size: 2, until: first.end })).toEqual(first);
});

test('a transaction runs again if its search has changed', async () => {
  const { tenant, table } = await forum();
  const seen = [];
  await tenant.transact(async (tx) => {
    if (seen.push(idsOf(await tx.table(posts).query({ search, limit: 1 }))) === 1)
      await table.insert({ id: 9, title: 'Tea' });
    tx.table(authors).insert({ id: 2, name: 'Eva' });
  });
  expect(seen).toEqual([[2], [9]]);
});

test('a live search follows the best rows, and recovers when its index is built again', async () => {
  const { tenant, table } = await forum();
  const live = table.live({ search, limit: 1 });
  onTestFinished(live.subscribe(() => {}));
  await expect.poll(() => idsOf(live.getSnapshot()), patiently).toEqual([2]);
  await table.insert({ id: 9, title: 'Tea' });
  await expect.poll(() => idsOf(live.getSnapshot()), patiently).toEqual([9]);
  await tenant.dropIndex('words');
  await expect.poll(() => live.getSnapshot().error?.code, patiently).toBe('IndexNotFound');
  await table.insertMany(Array.from({ length: 5_000 }, (_, i) => ({ id: 10 + i, title: 'Tea, tea' })));
  await tenant.createIndex('posts', 'words', { search: ['title'] });
  await expect.poll(() => idsOf(live.getSnapshot()), patiently).toEqual([10]);
}, 30_000);

test('the HTTP API searches', async () => {
  const { tenantId } = (await forum()).tenant;
  const response = await fetch(new URL('/v1/query', db.endpoint.replace(/^(ws:\/\/)?/, 'http://')), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ tenantId, table: 'posts', search: { ...search, text: 'cof', prefix: true } }),
  });
  expect(await response.json()).toMatchObject({ rows: [{ id: 4 }] });
});
