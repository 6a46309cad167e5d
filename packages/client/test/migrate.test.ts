import { expect, it } from 'vitest';
import { type ColumnDefinition, defineTable, type TableDefinition } from '../src/index.ts';
import { startTenant } from './tenant-fixture.ts';

const columns = { id: 'int', name: 'text' } as const;
const first = defineTable('users', { columns, primaryKey: ['id'], indexes: { by_name: { columns: ['name'] } } });
const second = defineTable('users', {
  columns: { ...columns, email: 'text?', age: { type: 'int', default: 0 } },
  primaryKey: ['id'],
  indexes: { by_name: { columns: ['name'] }, by_email: { columns: ['email'], unique: true } },
});
const additions = [
  'add column users.email text?',
  'add column users.age int default 0',
  'create index by_email unique on users (email)',
];
const posts = defineTable('posts', { columns: { id: 'int' }, primaryKey: ['id'] });
const withColumns = (more: Record<string, ColumnDefinition>): TableDefinition => ({
  ...first,
  columns: { ...columns, ...more },
});

it('creates what is missing, keeps the rows, and then has nothing to do', async () => {
  const { tenant, server } = await startTenant();
  const created = await tenant.migrate({ first });
  expect(created.changes).toEqual(['create table users', 'create index by_name on users (name)']);
  await tenant.table(first).insert({ id: 1, name: 'Ada' });
  expect(await tenant.migrate([second], { dryRun: true })).toEqual({ changes: additions, refused: [] });
  expect(await tenant.migrate([second])).toEqual({ changes: additions, refused: [] });
  expect(await tenant.table(second).get({ id: 1 })).toEqual({ id: 1, name: 'Ada', email: null, age: 0 });
  const { requests } = server;
  expect((await tenant.migrate(second)).changes).toEqual([]);
  expect(server.requests).toBe(requests);
});

it('recognises every kind of default and generated column', async () => {
  const { tenant } = await startTenant();
  const definition = withColumns({
    id: { type: 'int', generated: 'id' },
    now: { type: 'timestamp', generated: 'now' },
    large: { type: 'int', default: 2n ** 60n },
    small: { type: 'int', default: 1n },
    bytes: { type: 'bytes', default: Uint8Array.of(1, 255) },
    time: { type: 'timestamp', default: new Date(1) },
    nested: { type: 'json', default: { z: [1], 10: 1, 9: null, a: 'é' } },
    text: { type: 'json', default: '{not json' },
    none: { type: 'text', nullable: true, default: null },
  });
  await tenant.migrate([definition]);
  await tenant.table('users').insert({ name: 'Ada' });
  expect(await tenant.migrate([definition], { dryRun: true })).toEqual({ changes: [], refused: [] });
});

it('makes each change once when several clients start together', async () => {
  const { tenant, another } = await startTenant();
  await tenant.migrate([first]);
  const clients = await Promise.all(Array.from({ length: 6 }, () => another()));
  const results = await Promise.all(clients.map((client) => client.migrate([second, posts])));
  expect(results.flatMap(({ changes }) => changes).sort()).toEqual([...additions, 'create table posts'].sort());
});

it('refuses the loser of a race between conflicting definitions', async () => {
  const { tenant } = await startTenant();
  const racing = (['int?', 'text?'] as const).map((extra) => tenant.migrate([withColumns({ extra })]));
  expect(await Promise.allSettled(racing)).toMatchObject([
    { status: 'fulfilled' },
    { reason: { message: expect.stringContaining('change column users.extra from int? to text?') } },
  ]);
});

it.each<[string, TableDefinition]>([
  ['drop column users.name', { ...first, columns: { id: 'int' }, indexes: {} }],
  ['change column users.name from text to int', withColumns({ name: 'int' })],
  ['change column users.name from text to text?', withColumns({ name: 'text?' })],
  ['change column users.name from text to text default "x"', withColumns({ name: { type: 'text', default: 'x' } })],
  ['change column users.id from int to int generated id', withColumns({ id: { type: 'int', generated: 'id' } })],
  ['add column users.age int: existing rows have no value', withColumns({ age: 'int' })],
  ['change the primary key of users from (id) to (id, name)', { ...first, primaryKey: ['id', 'name'] }],
  ['change index by_name from on', { ...first, indexes: { by_name: { columns: ['name'], unique: true } } }],
  ['replace projection counts', { ...posts, name: 'counts' }],
])('refuses to %s, and applies nothing', async (text, definition) => {
  const { tenant } = await startTenant();
  await tenant.migrate([first]);
  await tenant.createProjection('counts', { table: 'users', aggregates: { n: 'count' } });
  const plan = { changes: ['create table posts'], refused: [expect.stringContaining(text)] };
  const message = expect.stringContaining(`Refused:\n  - ${text}`);
  await expect(tenant.migrate([posts, definition])).rejects.toMatchObject({ message, details: plan });
  expect(await tenant.migrate([posts, definition], { dryRun: true })).toEqual(plan);
});

it('lets an older schema start with extraColumns: keep', async () => {
  const { tenant } = await startTenant();
  await tenant.migrate([second]);
  expect(await tenant.migrate([first], { extraColumns: 'keep' })).toEqual({ changes: [], refused: [] });
});

it('reports duplicates under a new unique index, and continues once they are gone', async () => {
  const { tenant } = await startTenant();
  const unique = { ...first, indexes: { one_name: { columns: ['name'], unique: true } } };
  await tenant.migrate([first]);
  await tenant.table(first).insertMany([1, 2].map((id) => ({ id, name: 'Ada' })));
  await expect(tenant.migrate([unique])).rejects.toMatchObject({ code: 'UniqueViolation' });
  await tenant.table(first).delete({ id: 2 });
  expect((await tenant.migrate([unique])).changes).toHaveLength(1);
});

it('waits for a background build, and refuses to continue after a failed one', async () => {
  const { tenant } = await startTenant();
  const unique = { ...first, indexes: { one_name: { columns: ['name'], unique: true } } };
  await tenant.migrate([{ ...first, indexes: {} }]);
  for (const from of [0, 10_000, 20_000]) {
    const rows = Array.from({ length: 10_000 }, (_, i) => ({ id: from + i, name: String((from + i) % 29_999) }));
    await tenant.table(first).insertMany(rows);
  }
  await expect(tenant.migrate([unique])).rejects.toThrow('failed to build');
  await expect(tenant.migrate([unique])).rejects.toThrow('rebuild index one_name, which failed');
});

it('reports a mistake in the schema or the options before it changes anything', async () => {
  const { tenant } = await startTenant();
  const mistakes: [string, unknown, object?][] = [
    ['table "users": columns.age', withColumns({ age: 'integer' as 'int' })],
    ['table "users" has no column "age"', { ...first, indexes: { by_age: { columns: ['age'] } } }],
    ['table "posts" is defined twice', posts],
    ['expected a table definition', 'users'],
    ['the options are dryRun', first, { dryrun: true }],
  ];
  for (const [message, definition, options] of mistakes) {
    await expect(tenant.migrate([posts, definition as TableDefinition], options)).rejects.toThrow(message);
  }
  expect(await tenant.tables()).toEqual([]);
  expect(() => defineTable('t', { columns, primaryKey: ['id'], index: {} } as never)).toThrow('index is not a setting');
});
