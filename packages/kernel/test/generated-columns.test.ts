import { expect, test } from 'vitest';
import { type CommandInput, validate } from '../src/index.ts';
import { at, OneTable } from './writes.ts';

const id = { type: 'int', generated: 'id' } as const;
const now = { type: 'timestamp', generated: 'now' } as const;
const insert = (row: object = {}) => ({ type: 'Insert', table: 't', row });

test('ids rise past given ids, and are not reused after a delete or a restart', () => {
  const table = new OneTable({ id });
  expect(table.result(insert())).toEqual({ row: { id: 1 } });
  expect(table.result(insert({ id: '10' }))).toBeUndefined();
  for (const given of [5, -3, 2n ** 60n]) table.result(insert({ id: given }));
  expect(table.result({ type: 'Upsert', row: { id: 11 }, returning: true })).toEqual({
    row: { id: 11 },
    inserted: true,
  });
  table.result({ type: 'DeleteWhere', where: {} });
  table.result({ type: 'AlterTable', rename: { id: 'key' } });
  table.restart();
  expect(table.result({ type: 'InsertMany', rows: [{}, { key: 20 }, {}] })).toEqual({
    count: 3,
    rows: [{ key: 12 }, { key: 20 }, { key: 21 }],
  });
  expect(table.rows({ ...at, table: '$tables', select: ['columns'] })).toEqual([
    { columns: [{ name: 'key', ...id, lastId: 21 }] },
  ]);
});

test('a rejected command and a repeated one use no id', () => {
  const table = new OneTable({ id, n: 'int?' });
  table.result({ type: 'CreateIndex', index: 'i', columns: ['n'], unique: true });
  const once = { ...insert({ n: 1 }), idempotencyId: 'x' };
  expect([table.result(once), table.result(once)]).toEqual([{ row: { id: 1 } }, { row: { id: 1 } }]);
  table.rejection(insert({ n: 1 }));
  table.rejection({ commands: [insert(), insert({ n: 1 })] });
  expect(table.result({ type: 'Upsert', row: { n: 2 } })).toEqual({ row: { id: 2 }, inserted: true });
});

test('ids start after lastId and end at the largest safe integer', () => {
  const table = new OneTable({ id: { ...id, lastId: Number.MAX_SAFE_INTEGER - 1 } });
  table.restart();
  expect(table.result(insert())).toEqual({ row: { id: Number.MAX_SAFE_INTEGER } });
  expect(table.rejection(insert())).toMatchObject({ code: 'NumericOverflow', column: 'id' });
});

test('the commit timestamp fills new rows only', () => {
  const table = new OneTable({ created: now, n: 'int?' }, [{ id: 1 }, { id: 2, created: 7 }]);
  table.timestamp = 2_000;
  table.result({ type: 'AlterTable', add: { seen: { ...now, default: 3 }, read: { ...now, nullable: true } } });
  table.restart();
  table.result({ type: 'Update', key: { id: 1 }, set: { n: 1 } });
  table.result(insert({ id: 3, read: null }));
  expect(table.rows({ ...at, select: ['created', 'seen', 'read'] })).toEqual([
    { created: 1_000, seen: 3, read: null },
    { created: 7, seen: 3, read: null },
    { created: 2_000, seen: 2_000, read: null },
  ]);
  table.result({ type: 'AlterTable', drop: ['created', 'seen'] });
  expect(table.result({ ...insert({ id: 4 }), returning: true })).toEqual({ row: { id: 4, n: null, read: 2_000 } });
  table.restart();
});

const create = (columns: object, primaryKey = ['id']) => ({ type: 'CreateTable', ...at, columns, primaryKey });

test.each([
  ['columns.id.generated', create({ id: { ...id, type: 'text' } })],
  ['columns.id.generated', create({ id: { ...id, default: 1 } })],
  ['columns.id.generated', create({ id: { ...now, type: 'int' } })],
  ['columns.id.lastId', create({ id: { type: 'int', lastId: 1 } })],
  ['columns.id.lastId', create({ id: { ...id, lastId: -1 } })],
  ['columns.n', create({ id: 'int', n: id })],
  ['columns.n', create({ id, n: id }, ['id', 'n'])],
  ['add.n', { type: 'AlterTable', ...at, add: { n: id } }],
  ['add.n', { type: 'AlterTable', ...at, add: { n: now } }],
])('validation refuses %s', (path, command) => {
  expect(validate(command)).toMatchObject({ error: { path } });
});

const projection = { type: 'CreateProjection', ...at, projection: 'p', aggregates: { n: 'count' } } as const;
const index = { type: 'CreateIndex', ...at, index: 'i', columns: ['id'] } as const;

test.each<[object, object]>([
  [
    { type: 'CreateTenant', tenantId: 2, name: 'two' },
    { type: 'DeleteTenant', tenantId: 2 },
  ],
  [
    { ...create({ id }), table: 'u' },
    { type: 'DropTable', ...at, table: 'u' },
  ],
  [index, { type: 'DropIndex', tenantId: 1, index: 'i' }],
  [projection, { type: 'DropProjection', tenantId: 1, projection: 'p' }],
])('ifNotExists and ifExists skip a change that is already made: %j', (creation, drop) => {
  const table = new OneTable({});
  for (const [command, option] of [
    [creation, 'ifNotExists'],
    [drop, 'ifExists'],
  ] as const) {
    const run = (value: boolean) => table.run({ ...command, [option]: value } as CommandInput);
    expect(run(true)).toMatchObject({ result: { skipped: false } });
    const { digest } = table.state;
    expect(run(true)).toMatchObject({ result: { skipped: true } });
    expect(table.state.digest).toEqual(digest);
    expect(run(false).ok).toBe(false);
  }
});

test('ifNotExists and ifExists still reject a different object of that name, or a missing tenant', () => {
  const table = new OneTable({});
  table.run(projection, index, { ...create({ id }), table: 'u' } as CommandInput);
  const codes = [
    { ...create({ id }), table: 'p', ifNotExists: true },
    { ...index, table: 'u', ifNotExists: true },
    { ...projection, table: 'u', ifNotExists: true },
    { type: 'DropTable', table: 'p', ifExists: true },
    { type: 'DropTable', tenantId: 9, ifExists: true },
  ].map((command) => table.rejection(command).code);
  expect(codes).toEqual([
    'TableAlreadyExists',
    'IndexAlreadyExists',
    'TableAlreadyExists',
    'StateTransitionFailed',
    'TenantNotFound',
  ]);
});
