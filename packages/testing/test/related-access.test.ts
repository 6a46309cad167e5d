import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDatabase, type TestDatabase } from '../src/index.ts';

let db: TestDatabase;
const to = (table: string, onDelete = 'restrict') => ({ parent: { columns: ['parentId'], table, onDelete } });
const create = (table: string, references = {}) =>
  ({
    type: 'CreateTable',
    tenantId: 1,
    table,
    columns: { id: 'int', parentId: 'int?' },
    primaryKey: ['id'],
    references,
  }) as const;

beforeAll(async () => {
  db = await startDatabase();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.exec(create('users'));
  await db.exec(create('orders', to('users', 'cascade')));
  await db.exec(create('lines', to('orders', 'setNull')));
  await db.exec(create('notes', to('lines')));
});
afterAll(() => db.close());

const users = { tenantId: 1, table: 'users' };
const lines = { tenantId: 1, table: 'lines' };
const path = 'parent.parent.id';
const queries = [
  { ...lines, where: { [path]: 1 } },
  { ...lines, select: [path] },
  { ...lines, computed: { c: { not: { eq: [path, 1] } } } },
  { ...users, computed: { c: { count: 'orders', where: { lines: { some: {} } } } } },
  { ...users, with: { orders: { with: { lines: { count: true } } } } },
  { ...lines, orderBy: [path] },
  { ...lines, groupBy: [path] },
  { ...lines, aggregates: { n: { max: path } } },
  { ...lines, with: { parent: { with: { parent: true } } } },
  { ...users, where: { not: { orders: { some: { lines: { none: {} } } } } } },
  { ...users, with: { orders: { where: { lines: { some: {} } } } } },
];
const commands = [
  { type: 'Delete', ...users, key: { id: 9 } },
  { type: 'DeleteWhere', ...users, where: {} },
  { type: 'Upsert', ...users, row: { id: 1 }, ttlMs: 60_000 },
  { type: 'UpdateWhere', ...lines, where: { [path]: 1 }, set: { parentId: null } },
  { type: 'UpdateWhere', ...lines, where: {}, assign: { parentId: path } },
  { type: 'DeleteWhere', ...lines, where: { c: 1 }, computed: { c: path } },
  { type: 'DeleteWhere', ...lines, where: {}, orderBy: [path] },
  { type: 'Transaction', tenantId: 1, commands: [{ type: 'Delete', table: 'users', key: { id: 9 } }] },
  { type: 'Transaction', tenantId: 1, commands: [], result: '', reads: [{ query: queries[0], digest: 1 }] },
  { type: 'Query', query: queries[0] },
];

test('a token must list every table that a query or a cascade reaches', async () => {
  const all = ['users', 'orders', 'lines'];
  for (const tables of [all, ...all.map((left) => all.filter((table) => table !== left))]) {
    const client = await db.connectAs({ subject: 'ada', role: 'write', tenantId: 1, tables });
    const calls = [
      ...queries.map((query) => client.query(query as never)),
      ...commands.map((command) => client.exec(command as never)),
    ];
    const codes = await Promise.all(
      calls.map((call) =>
        call.then(
          () => 'ok',
          ({ code }) => code,
        ),
      ),
    );
    if (tables === all) expect(codes.filter((code) => !['ok', 'RowNotFound', 'Conflict'].includes(code))).toEqual([]);
    else expect(codes, tables.join()).toEqual(calls.map(() => 'PermissionDenied'));
  }
});

test('a write that cannot cascade needs only its own table', async () => {
  const client = await db.connectAs({ subject: 'ada', role: 'write', tenantId: 1, tables: ['users', 'lines'] });
  await client.exec({ type: 'Upsert', ...users, row: { id: 2 }, expiresAt: null });
  await client.exec({ type: 'Insert', ...lines, row: { id: 2 } });
  expect((await client.exec({ type: 'Delete', ...lines, key: { id: 2 } })).position).toBeGreaterThan(0);
});

test('a reference needs the admin role for both of its tables', async () => {
  const client = await db.connectAs({ subject: 'ada', role: 'admin', tenantId: 1, tables: ['mine'] });
  const denied = { code: 'PermissionDenied', message: expect.stringContaining('"users"') };
  await expect(client.exec(create('mine', to('users')))).rejects.toMatchObject(denied);
  await client.exec(create('mine', to('mine')));
  const alter = {
    type: 'AlterTable',
    tenantId: 1,
    table: 'mine',
    dropReferences: ['parent'],
    addReferences: to('users'),
  };
  await expect(client.exec(alter as never)).rejects.toMatchObject(denied);
});

test('a new reference cannot open a way to a table that the token does not list', async () => {
  const client = await db.connectAs({ subject: 'ada', role: 'admin', tenantId: 1, tables: ['own', 'users'] });
  await client.exec(create('own'));
  const denied = { code: 'PermissionDenied', message: expect.stringContaining('"orders"') };
  for (const [table, parent] of [
    ['users', 'own'],
    ['own', 'users'],
  ] as const) {
    const alter = { type: 'AlterTable', tenantId: 1, table, addReferences: to(parent, 'cascade') };
    await expect(client.exec(alter as never)).rejects.toMatchObject(denied);
  }
});

test('a read that waits for a position cannot follow a reference that is added meanwhile', async () => {
  const { position } = await db.exec(create('late'));
  const client = await db.connectAs({ subject: 'ada', role: 'read', tenantId: 1, tables: ['late'] });
  const read = client.query(
    { tenantId: 1, table: 'late', select: ['parent.id'] },
    { consistency: { atLeast: position + 1 } },
  );
  const denied = expect(read).rejects.toMatchObject({ code: 'PermissionDenied' });
  await client.query({ tenantId: 1, table: 'late' });
  await db.exec({ type: 'AlterTable', tenantId: 1, table: 'late', addReferences: to('users') } as never);
  await denied;
});
