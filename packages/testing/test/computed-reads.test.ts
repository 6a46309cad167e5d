import { connect, defineSchema, defineTable } from '@kimberlite/client';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase } from '../src/index.ts';

// Computed columns, counts, offsets and time zones in every way of reading. Each test has its own tenant.

const schema = defineSchema({
  posts: defineTable('posts', {
    columns: { id: 'int', title: 'text', at: 'timestamp', price: 'decimal' },
    primaryKey: ['id'],
    indexes: { words: { search: ['title'] } },
  }),
  comments: defineTable('comments', {
    columns: { id: 'int', postId: 'int', at: 'timestamp?' },
    primaryKey: ['id'],
    references: { post: { columns: ['postId'], table: 'posts' } },
  }),
});

const raise = { assign: { price: { multiply: ['price', 1.1] } } };
const app = defineFunctions({
  read: query(z.any(), ({ tx }, asked) => tx.table(schema.posts).query(asked).rows),
  raise: mutation(z.any(), ({ tx }, asked) => {
    tx.table(schema.posts).updateWhere({}, {}, raise);
    return tx.table(schema.posts).query(asked).rows;
  }),
});

let db;
let tenants = 0;
beforeAll(async () => {
  db = await startDatabase({ functions: app });
});
afterAll(() => db.close());

const day = (number: number) => new Date(Date.UTC(2024, 6, number, 23));

/** Post 1 has one comment, post 2 has two, and post 3 has none. */
async function forum() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `forum${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.migrate(schema);
  const [posts, comments] = [tenant.table(schema.posts), tenant.table(schema.comments)];
  await posts.insertMany(
    ['green tea', 'tea', 'a pot of black tea'].map((title, i) => ({ id: i + 1, title, at: day(i + 1), price: i + 1 })),
  );
  await comments.insertMany([1, 2, 2].map((postId, id) => ({ id, postId, at: id === 2 ? null : day(5) })));
  return { tenantId, tenant, posts, comments };
}

function follow(live, member = 'rows') {
  onTestFinished(live.subscribe(() => {}));
  return (expected) => vi.waitFor(() => expect(live.getSnapshot()).toMatchObject({ [member]: expected }), 8_000);
}

const second = {
  computed: {
    due: { add: ['at', 86_400e6] },
    gross: { multiply: ['price', 1.19] },
    local: { datePart: ['at', 'day'], timeZone: 'Europe/Berlin' },
    old: { lt: ['at', day(2)] },
  },
  with: { comments: { count: true } },
  where: { due: { gte: day(2) } },
  orderBy: [{ column: 'comments', direction: 'desc' }],
  select: ['due', 'gross', 'local', 'old'],
  offset: 1,
  limit: 1,
};
const found = { due: day(2), gross: '1.19', local: 2, old: true, comments: 1 };

test('every way of reading gives the same row', async () => {
  const { tenantId, tenant, posts } = await forum();
  expect((await posts.query(second)).rows).toEqual([found]);
  expect(await tenant.functions().read(second)).toEqual([found]);
  const whole = { tenantId, table: 'posts', ...second };
  const untyped = [{ ...found, due: day(2) * 1000 }];
  expect((await db.exec({ type: 'Query', query: whole })).result.rows).toEqual(untyped);
  const body = JSON.stringify({ ...whole, computed: { ...second.computed, old: { lt: ['at', { value: day(2) }] } } });
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${db.endpoint.replace('ws', 'http')}/v1/query`, { method: 'POST', headers, body });
  expect((await response.json()).rows).toEqual(untyped);
  const exact = await connect({ endpoints: [db.endpoint], ints: 'bigint' });
  onTestFinished(() => exact.close());
  for (const table of ['posts', schema.posts])
    expect((await exact.tenant(tenantId).table(table).query(second)).rows).toMatchObject([{ local: 2n, comments: 1n }]);
  expect((await tenant.functions().raise(second)).result).toEqual([{ ...found, gross: '1.309' }]);
});

test('Dates and null rules reach counts, levels of with, and groups', async () => {
  const { posts } = await forum();
  const computed = { dated: { count: 'comments', where: { at: { lt: day(9) } } } };
  const comments = { computed: { seen: { coalesce: ['at', 'post.at'] } }, where: { seen: day(2) } };
  expect((await posts.query({ computed, where: { id: 2 }, with: { comments } })).rows).toMatchObject([
    { dated: 1, comments: [{ seen: day(2) }] },
  ]);
  const aggregates = { last: { max: 'due' }, next: { add: ['last', 86_400e6] } };
  expect((await posts.query({ computed: second.computed, aggregates, having: { next: day(5) } })).rows).toEqual([
    { last: day(4), next: day(5) },
  ]);
});

test('a scan skips its offset once', async () => {
  const { posts } = await forum();
  const ids = [];
  for await (const { id } of posts.scan({ offset: 1 }, { pageSize: 1 })) ids.push(id);
  expect(ids).toEqual([2, 3]);
});

test('live results follow operands, counted rows and skipped rows', async () => {
  const { tenant, posts, comments } = await forum();
  const shows = follow(posts.live(second));
  const cheap = follow(posts.live({ computed: second.computed, where: { gross: { lt: 5 } }, offset: 1, limit: 1 }));
  await shows([found]);
  await cheap([{ id: 2 }]);
  await posts.update({ id: 1 }, { price: 100 });
  await shows([{ gross: '119' }]);
  await cheap([{ id: 3 }]);
  await comments.insertMany([7, 8, 9].map((id) => ({ id, postId: 3 })));
  await shows([{ gross: '2.38', comments: 2 }]);
  await tenant.transaction((tx) => void tx.table(schema.posts).updateWhere({}, {}, raise));
  await shows([{ gross: '2.618' }]);
});

test('a transaction runs again if a count has changed', async () => {
  const { tenant, posts, comments } = await forum();
  const counts = [];
  await tenant.transact(async (tx) => {
    const { rows } = await tx.table(schema.posts).query(second);
    if (counts.push(rows[0].comments) === 1) await comments.insert({ id: 9, postId: 1 });
    tx.table(schema.posts).updateWhere({ id: 1 }, {}, { assign: { price: { count: 'comments' }, at: day(9) } });
  });
  expect(counts).toEqual([1, 2]);
  expect(await posts.get({ id: 1 })).toMatchObject({ price: '2', at: day(9) });
});

test('a search combines with computed columns, counts and an offset', async () => {
  const { posts } = await forum();
  const search = { index: 'words', text: 'tea' };
  const { orderBy: _, ...ranked } = { ...second, search };
  const { rows, cursor } = await posts.query(ranked);
  expect(rows).toEqual([found]);
  expect((await posts.query({ ...ranked, cursor })).rows).toMatchObject([{ gross: '3.57' }]);
  expect((await posts.query({ ...second, search, offset: 2 })).rows).toMatchObject([{ comments: 0 }]);
  const aggregates = { total: { sum: 'gross' } };
  expect((await posts.query({ search, computed: second.computed, where: { old: false }, aggregates })).rows).toEqual([
    { total: '5.95' },
  ]);
  const shows = follow(posts.live(ranked));
  await shows([found]);
  await posts.updateWhere({ id: 2 }, {}, { assign: { title: { concat: ['title', { value: 'pot' }] } } });
  await shows([{ gross: '3.57' }]);
});

test('a timer can assign', async () => {
  const { tenantId, posts } = await forum();
  const commands = [{ type: 'UpdateWhere', table: 'posts', where: {}, ...raise }];
  await db.exec({ type: 'Schedule', tenantId, timer: 'raise', afterMs: 0, commands });
  await vi.waitFor(async () => expect((await posts.get({ id: 3 })).price).toBe('3.3'), 8_000);
});

test.each([
  ['Europe/Berlin', '2024-03-31'],
  ['Europe/Berlin', '2090-10-29'],
  // A skipped midnight, a repeated midnight, a change by half an hour, and a skipped day.
  ['America/Sao_Paulo', '2018-11-04'],
  ['America/Havana', '2020-11-01'],
  ['Australia/Lord_Howe', '2024-04-07'],
  ['Pacific/Apia', '2011-12-30'],
])('periods in %s around %s are those of Intl', async (timeZone, date) => {
  const { posts } = await forum();
  const times = Array.from({ length: 240 }, (_, i) => new Date(Date.parse(date) + (i - 100) * 1_800_000));
  await posts.insertMany(times.map((at, i) => ({ id: 10 + i, title: '', at, price: 0 })));
  const fields = {
    month: { month: 'numeric' },
    day: {},
    hour: { day: 'numeric', hour: 'numeric', timeZoneName: 'longOffset' },
  };
  for (const [unit, shown] of Object.entries(fields)) {
    const labels = times.map(new Intl.DateTimeFormat('en', { timeZone, ...shown }).format);
    const expected = [...new Set(labels)].map((label) => ({
      at: times[labels.indexOf(label)],
      n: labels.filter((each) => each === label).length,
    }));
    // The first period starts before the rows do.
    const asked = {
      where: { title: '' },
      groupBy: [{ column: 'at', unit, timeZone }],
      aggregates: { n: 'count' },
      offset: 1,
    };
    expect((await posts.query(asked)).rows).toEqual(expected.slice(1));
  }
});

test('a wrong zone or count is explained', async () => {
  const { posts } = await forum();
  const by = (...zones) =>
    posts.query({ groupBy: zones.map((zone, i) => ({ column: 'at', unit: 'day', as: `d${i}`, ...zone })) });
  for (const timeZone of ['Europe/Bonn', 'BST', 2]) await expect(by({ timeZone })).rejects.toThrow('use an IANA name');
  await expect(by({ timeZone: 'UTC', utcOffsetMinutes: 60 })).rejects.toThrow('give only one');
  await expect(by(...[1, 2, 3, 4, 5].map((hours) => ({ timeZone: `Etc/GMT+${hours}` })))).rejects.toThrow(
    'up to 4 zones',
  );
  await expect(posts.query({ with: { comments: { count: true, limit: 1 } } })).rejects.toThrow('only where beside it');
});
