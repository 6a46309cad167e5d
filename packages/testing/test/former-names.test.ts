import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ofModule, recordedRenames } from '@kimberlite/client/internal';
import { action, defineFunctions, defineSchema, defineTable, mutation, query, z } from '@kimberlite/functions';
import { withSchemaExports } from '@kimberlite/functions/runtime';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startDatabase } from '../src/index.ts';

/** The tables after renames, with `n` from each column's first name to its present one. */
const schemaWith = (n = (name: string) => name, added = {}) =>
  defineSchema({
    users: defineTable('users', { columns: { [n('uid')]: 'int', [n('name')]: 'text' }, primaryKey: [n('uid')] }),
    posts: defineTable('posts', {
      columns: {
        [n('id')]: { type: 'int', generated: 'id' },
        [n('by')]: 'int?',
        [n('title')]: 'text',
        [n('body')]: 'text?',
        [n('likes')]: { type: 'int', default: 0 },
        [n('at')]: 'timestamp?',
        [n('meta')]: 'json?',
        ...added,
      },
      primaryKey: [n('id')],
      indexes: { by_title: { columns: [n('title')] }, words: { columns: [n('title')], search: true } },
      references: { author: { columns: [n('by')], table: 'users' } },
    }),
  });
const first = schemaWith();
const tableOf = (column: string) => (column in first.users.columns ? 'users' : 'posts');

/** A later release. Each rename gives a column, known by its first name, another name. */
function release(renames: string[][], added = {}, version?: number) {
  const names = new Map<string, string>();
  const n = (name: string) => names.get(name) ?? name;
  const steps = renames.map(([column, to], i) => {
    const rename = { [n(column)]: to };
    names.set(column, to);
    return { name: `step ${99 - i}`, table: tableOf(column), rename, [ofModule]: true };
  });
  return { tables: schemaWith(n, added), migration: { steps, ...(version && { version }) } };
}
const swap = [
  ['title', 'spare'],
  ['body', 'title'],
  ['title', 'body'],
];

async function start(exports: { tables; migration? } = release([]), { edition, directory, isExported = true } = {}) {
  const run = ({ tx }, [table, method, ...args]) =>
    tx.table(exports.tables[table] ?? table.replace('untyped ', ''))[method](...args);
  const app = defineFunctions(
    {
      read: query(z.any(), run),
      write: mutation(z.any(), run),
      later: mutation(z.any(), ({ tx }, input) => void tx.schedule('t', { afterMs: 1 }, 'write', input)),
      act: action(z.any(), ({ call }, input) => call('read', input)),
    },
    { edition },
  );
  const db = await startDatabase({
    functions: isExported ? withSchemaExports(app, exports) : app,
    directory,
    onLog: () => {},
  });
  onTestFinished(() => db.close());
  let tenants = 0;
  async function open(created = release([]), isSeeded = true) {
    await db.createTenant({ tenantId: ++tenants, name: `t${tenants}` });
    const tenant = db.tenant(tenants);
    const migrate = ({ tables, migration }) => tenant.migrate(tables, migration);
    await migrate(created);
    const api = tenant.functions();
    if (isSeeded) for (const call of seed) await api.write(call);
    return { tenant, api, migrate };
  }
  return { db, open };
}

const at = new Date('2026-01-02T12:00:00Z');
const seed = [
  [
    'users',
    'insertMany',
    [
      { uid: 1, name: 'Ann' },
      { uid: 2, name: 'Bo' },
    ],
  ],
  ['posts', 'insert', { by: 1, title: 'red fox', body: 'z', likes: 3, at, meta: { title: 'x', tags: ['a'] } }],
  ['posts', 'insert', { by: 2, title: 'a fox', body: 'y' }],
];
const writes = [
  ['posts', 'insert', { title: 'title', body: 'body' }],
  ['posts', 'insertMany', [{ title: 'm', by: 1, at }], { returning: true }],
  ['posts', 'upsert', { id: 3, title: 'u' }, { returning: ['title', 'body'] }],
  ['posts', 'upsert', { id: 3, body: 'merged' }, { merge: true }],
  ['posts', 'update', { id: 3 }, { meta: { likes: 1 } }, { returning: true }],
  ['posts', 'increment', { id: 3 }, { likes: 2 }, { where: { title: 'u' } }],
  ['posts', 'min', { id: 3 }, { at }],
  ['untyped posts', 'max', { id: 3 }, { likes: 7 }, { returning: true }],
  [
    'posts',
    'updateWhere',
    { 'author.name': 'Ann' },
    {},
    { assign: { body: { concat: ['title', 'author.name'] } }, orderBy: ['title'], limit: 1, returning: true },
  ],
  ['posts', 'deleteWhere', { title: 'm' }, { returning: ['id'] }],
  ['users', 'insert', { uid: 3, name: 'Cy' }],
  ['users', 'delete', { uid: 3 }, { returning: true }],
];
const queries = [
  {},
  { where: { or: [{ title: { prefix: 'red' } }, { not: { likes: { gt: 1 } } }] }, orderBy: ['title'] },
  { orderBy: [{ column: 'author.name', direction: 'desc' }], select: ['*', 'author.name', '$expiresAt'] },
  { search: { index: 'words', text: 'fox' }, where: { likes: { gte: 0 } } },
  {
    computed: { topic: { concat: ['title', { value: 'title' }] }, few: { not: { gt: ['likes', 1] } } },
    orderBy: ['topic'],
  },
  {
    groupBy: ['title'],
    aggregates: { likes: { sum: 'likes' }, n: 'count', topic: { round: ['likes', 0] } },
    having: { likes: { gte: 0 } },
  },
  { groupBy: [{ column: 'at', unit: 'day' }, { column: 'at', unit: 'year', as: 'topic' }, 'author.name'] },
];
const reads = [
  ...queries.map((each) => ['posts', 'query', each]),
  ['posts', 'get', { id: 1 }],
  ['posts', 'get', { id: 99 }],
  ['posts', 'get', { id: 1 }, { select: ['at', 'author.name'] }],
  ['posts', 'query', { where: { 'meta.title': 'x', 'meta["tags"][0]': 'a', at } }],
  ['untyped posts', 'query', { where: { body: { ne: 'y' } }, nulls: 'sql', with: { author: true } }],
  ['users', 'query', { with: { posts: { orderBy: ['title'], with: { author: { select: ['name'] } } } } }],
  ['users', 'query', { where: { posts: { some: { body: 'y' } } } }],
  ['users', 'query', { with: { posts: { count: true, where: { likes: 3 } } } }],
];

async function results(api) {
  const written = await Promise.all([...writes, ...reads].map((call) => api.write(call)));
  return [written.map(({ result }) => result), await Promise.all(reads.map((call) => api.read(call)))];
}

const columns = [...Object.keys(first.users.columns), ...Object.keys(first.posts.columns)];
const everyColumn = release(columns.map((name) => [name, name === 'title' ? 'topic' : `${name}2`]));

describe('older code gets the same results', () => {
  it.each([
    ['every column is renamed', everyColumn],
    ['only a related table changes', release([['name', 'label']])],
    ['two columns swap their names', release(swap)],
    ['a new column takes a former name', release([['title', 'heading']], { title: 'text?' })],
  ])('when %s', async (_, next) => {
    const { open } = await start();
    const [same, renamed, createdLater] = [await open(), await open(), await open(next)];
    await renamed.migrate(next);
    const expected = await results(same.api);
    expect(expected[0][0]).toEqual({ row: { id: 3 } });
    expect(await results(renamed.api)).toEqual(expected);
    expect(await results(createdLater.api)).toEqual(expected);
  });

  it('during and after any series of renames', async () => {
    const { open } = await start();
    const same = await open();
    const before = await same.api.read(reads[2]);
    const expected = await results(same.api);
    const moves = fc.array(fc.tuple(fc.constantFrom(...columns), fc.nat()), { minLength: 6, maxLength: 12 });
    const check = async (picked) => {
      const names = new Map(columns.map((name) => [name, name]));
      const renames = picked.map(([column, choice]) => {
        const free = [...columns, 'topic', 'a.b'].filter((name) => ![...names.values()].includes(name));
        return [column, names.set(column, free[choice % free.length]).get(column)];
      });
      const { api, migrate } = await open();
      let isDone = false;
      const migrated = migrate(release(renames)).finally(() => (isDone = true));
      for (;;) {
        expect(await api.read(reads[2])).toEqual(before);
        if (isDone) break;
      }
      await migrated;
      expect(await results(api)).toEqual(expected);
    };
    await fc.assert(fc.asyncProperty(moves, check), { seed: 1, numRuns: 10, endOnFailure: true });
  }, 60_000);

  it('from a cursor that is older than the rename', async () => {
    const { api, migrate } = await (await start()).open();
    const pages = (earlier = []) =>
      Promise.all(
        queries.map((each, i) => api.read(['posts', 'query', { ...each, limit: 1, cursor: earlier[i]?.cursor }])),
      );
    const firstPages = await pages();
    const secondPages = await pages(firstPages);
    await migrate(everyColumn);
    expect([await pages(), await pages(firstPages)]).toEqual([firstPages, secondPages]);
    await expect(pages(firstPages.toReversed())).rejects.toThrow(/cursor/);
  });

  it('in a live query, a timer and an action', async () => {
    const { api, migrate } = await (await start()).open();
    const call = ['posts', 'query', { where: { title: 'new' }, select: ['title'] }];
    const live = api.read.live(call)[Symbol.asyncIterator]();
    await live.next();
    await migrate(release(swap));
    await api.later(['posts', 'insert', { title: 'new' }]);
    const value = { rows: [{ title: 'new' }] };
    expect((await live.next()).value).toEqual(value);
    expect(await api.act(call)).toMatchObject({ result: value });
    await live.return();
  });

  it.each([true, false])('after a restart (checkpoint: %s)', async (hasCheckpoint) => {
    const directory = mkdtempSync(join(tmpdir(), 'former-names-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const { db, open } = await start(undefined, { directory });
    await (await open()).migrate(release(swap));
    const expected = await results((await open()).api);
    if (hasCheckpoint) await db.exec({ type: 'Checkpoint' });
    await db.close();
    const restarted = await start(undefined, { directory });
    expect(await results(restarted.db.tenant(1).functions())).toEqual(expected);
  });
});

const unmarked = ({ tables, migration }) => ({ tables, migration: JSON.parse(JSON.stringify(migration)) });
const swapped = release(swap, {}, 2);

it.each([
  ['has a lower version', release([], {}, 1), swapped, 'title'],
  ['has only the first steps', release(swap.slice(0, 2)), release(swap), 'spare'],
  [
    'has the version that reused its name',
    release([], {}, 1),
    release([['title', 'topic']], { title: 'text?' }, 1),
    'title',
  ],
  ['lists the steps', swapped, swapped, 'body'],
  ['has removed the steps', { tables: swapped.tables, migration: { version: 2 } }, swapped, 'body'],
  ['leaves migrating to a server', { tables: swapped.tables }, unmarked(swapped), 'body'],
  [
    'has removed a step without a version',
    { tables: release([['title', 'topic']]).tables },
    release([['title', 'topic']]),
    'topic',
  ],
])('a module that %s finds its column', async (_, exports, next, name) => {
  const { tenant, api, migrate } = await (await start(exports)).open(undefined, false);
  await tenant.table('posts').insert({ title: 'wanted', body: 'other' });
  await migrate(next);
  expect(await api.read(['posts', 'get', { id: 1 }])).toMatchObject({ [name]: 'wanted' });
});

it('no other text in the log counts as a rename', () => {
  const notes = fc.record({ names: fc.jsonValue(), order: fc.string() });
  const texts = fc.oneof(
    fc.string(),
    fc.json(),
    notes.map((note) => JSON.stringify(note)),
  );
  const isIgnored = (progress) => recordedRenames([{ table: 't', kind: 'step', progress }], 't').length === 0;
  fc.assert(fc.property(texts, isIgnored), { seed: 1, numRuns: 500 });
});

it('a module without exports reaches a column by its definition', async () => {
  const { api, migrate } = await (await start(undefined, { isExported: false })).open();
  await migrate(everyColumn);
  expect(await api.read(['posts', 'get', { id: 1 }])).toMatchObject({ title: 'red fox' });
});

describe.each([
  ['an added column', release([], { extra: 'json?' }), 'extra'],
  [
    'a column with a former name',
    release(
      [
        ['id', 'key'],
        ['title', 'topic'],
      ],
      { title: 'json?' },
    ),
    'title',
  ],
])('an upsert of older code, and %s', (_, next, added) => {
  it.each([
    ['0.6', 'posts', { a: [1] }],
    ['0.6', 'untyped posts', { a: [1] }],
    [undefined, 'posts', null],
  ])('in the edition %s, %s has %j', async (edition, table, kept) => {
    const { tenant, api, migrate } = await (await start(undefined, { edition })).open();
    await migrate(next);
    await tenant.table('posts').updateWhere({}, { [added]: { a: [1] } }, { ttlMs: 600_000 });
    for (const key of [{ id: 1 }, { id: 7 }, {}]) await api.write([table, 'upsert', { ...key, title: 'new' }]);
    const { rows } = await tenant.table('posts').query({ where: { by: null }, select: [added, 'likes', '$expiresAt'] });
    expect(rows).toEqual([kept, null, null].map((value) => ({ [added]: value, likes: 0, $expiresAt: null })));
  });
});
