import { expect, test } from 'vitest';
import {
  applyCommitted,
  blockedExpiryDelayUs,
  cascadeRowsMax,
  cascadeTables,
  validateInVersion,
} from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const to = (table: string, column: string, onDelete?: string) => ({ columns: [column], table, onDelete });

/** Users 1 to 3, each with the orders 10·id and 10·id + 1, each with one line of the same id. */
function shop(orders = 'restrict', lines = 'cascade') {
  const kernel = new ConstrainedKernel();
  kernel.create('users', {});
  kernel.create('orders', { userId: 'int?' }, { references: { user: to('users', 'userId', orders) } });
  kernel.create('lines', { orderId: 'int' }, { references: { order: to('orders', 'orderId', lines) } });
  kernel.fill('users', 3, () => ({}));
  for (const userId of [1, 2, 3]) {
    kernel.fill('orders', 2, () => ({ userId }), 10 * userId);
    kernel.fill('lines', 2, (orderId) => ({ orderId }), 10 * userId);
  }
  return kernel;
}

const transact = (kernel: ConstrainedKernel, ...commands: object[]) =>
  kernel.run({ type: 'Transaction', tenantId: 1, commands } as never);

function expire(kernel: ConstrainedKernel, timestamp: number) {
  const { position, op } = kernel.state;
  kernel.timestamp = timestamp;
  const entry = { position: position + 1, op: op + 1, timestamp, session: 0, version: 3 };
  kernel.state = applyCommitted(kernel.state, { ...entry, command: { type: 'TimerFired' } }).state;
}

test.each([
  ['Insert', { row: { id: 5, userId: 9 } }],
  ['Upsert', { row: { id: 10, userId: 9 } }],
  ['Update', { key: { id: 10 }, set: { userId: 9 } }],
  ['Increment', { key: { id: 10 }, add: { userId: 8 } }],
  ['UpdateWhere', { where: { userId: 1 }, set: { userId: 9 } }],
  [
    'InsertMany',
    {
      rows: [
        { id: 4, userId: 1 },
        { id: 5, userId: 9 },
      ],
    },
  ],
])('%s cannot refer to a missing row', (type, members) => {
  const error = shop().refuse(type, 'orders', members);
  expect(error).toMatchObject({ code: 'ReferenceViolation', reference: 'user', child: 'orders', parent: 'users' });
  expect(error.message).toContain('has userId=9, but reference "user" finds no such row in table "users"');
  expect(error.at).toBe(type === 'InsertMany' ? 'rows[1]' : undefined);
});

test('a null refers to nothing', () => {
  const kernel = shop();
  kernel.do('Insert', 'orders', { row: { id: 5 } });
  expect(kernel.ids('orders', { userId: null })).toEqual([5]);
});

test('restrict rejects a delete, and names no child row', () => {
  const kernel = shop();
  const error = kernel.refuse('Delete', 'users', { key: { id: 2 } });
  expect(error).toMatchObject({ code: 'ReferenceViolation', table: 'users', key: { id: 2 }, child: 'orders' });
  expect(error.message).not.toContain('20');
  expect(kernel.refuse('DeleteWhere', 'users', { where: {} }).code).toBe('ReferenceViolation');
  kernel.do('DeleteWhere', 'orders', { where: { userId: 2 } });
  kernel.do('Delete', 'users', { key: { id: 2 } });
  expect(kernel.ids('lines')).toEqual([10, 11, 30, 31]);
});

test('a cascade follows every level, or is undone by a restriction further down', () => {
  const kernel = shop('cascade');
  kernel.restart();
  expect(kernel.do('Delete', 'users', { key: { id: 2 }, returning: true })).toEqual({ row: { id: 2 } });
  expect([kernel.ids('orders'), kernel.ids('lines')]).toEqual([
    [10, 11, 30, 31],
    [10, 11, 30, 31],
  ]);
  kernel.restart();
  expect(cascadeTables(kernel.state, 1, 'users')).toEqual(['orders', 'lines']);
  const restricted = shop('cascade', 'restrict');
  expect(restricted.refuse('Delete', 'users', { key: { id: 2 } })).toMatchObject({ table: 'orders', child: 'lines' });
  expect(cascadeTables(restricted.state, 1, 'users')).toEqual(['orders']);
});

test('setNull keeps the children, and respects their checks', () => {
  const kernel = shop('setNull');
  kernel.do('Delete', 'users', { key: { id: 2 } });
  expect(kernel.ids('orders', { userId: null })).toEqual([20, 21]);
  kernel.do('AlterTable', 'orders', { addChecks: { owned: { or: [{ id: { lt: 30 } }, { userId: { ne: null } }] } } });
  expect(kernel.refuse('Delete', 'users', { key: { id: 3 } })).toMatchObject({
    code: 'CheckViolation',
    check: 'owned',
  });
});

test('a transaction needs its references to hold only at its end', () => {
  const kernel = shop();
  const order = { type: 'Insert', table: 'orders', row: { id: 5, userId: 9 } };
  const user = (type: string, id: number) => ({ type, table: 'users', [type === 'Insert' ? 'row' : 'key']: { id } });
  expect(transact(kernel, user('Insert', 8), order)).toMatchObject({
    error: { code: 'ReferenceViolation', at: 'commands[1]' },
  });
  expect(transact(kernel, order, user('Insert', 9), user('Delete', 9)).ok).toBe(false);
  expect(transact(kernel, order, user('Insert', 9)).ok).toBe(true);
  expect(transact(kernel, user('Delete', 1), user('Insert', 1)).ok).toBe(true);
  expect(transact(kernel, user('Delete', 1), { type: 'DeleteWhere', table: 'orders', where: { userId: 1 } }).ok).toBe(
    true,
  );
  expect(transact(kernel, user('Delete', 2))).toMatchObject({ error: { at: 'commands[0]' } });
  expect(kernel.ids('users')).toEqual([2, 3, 9]);
});

test('a table can refer to itself, also in a cycle', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('staff', { bossId: 'int' }, { references: { boss: to('staff', 'bossId', 'cascade') } });
  kernel.do('Insert', 'staff', { row: { id: 9, bossId: 9 } });
  kernel.fill('staff', 4, (id) => ({ bossId: (id % 4) + 1 }));
  expect(kernel.do('DeleteWhere', 'staff', { where: { id: { lt: 9 } } })).toEqual({ count: 1, more: false });
  expect(kernel.ids('staff')).toEqual([9]);
  kernel.do('DropTable', 'staff');
  kernel.restart();
  expect(kernel.state.indexes.size).toBe(0);
});

test('a composite reference works with and without an index of its own', () => {
  const kernel = new ConstrainedKernel();
  kernel.do('CreateTable', 'p', { columns: { a: 'text', b: 'int' }, primaryKey: ['a', 'b'] });
  const references = { p: { columns: ['a', 'b'], table: 'p', onDelete: 'cascade' } };
  kernel.do('CreateTable', 'keyed', {
    columns: { a: 'text', b: 'int', id: 'int' },
    primaryKey: ['a', 'b', 'id'],
    references,
  });
  kernel.create('loose', { a: 'text?', b: 'int?' }, { references });
  const keys = [
    { a: 'x', b: 1 },
    { a: 'x', b: 2 },
    { a: 'xy', b: 1 },
  ];
  kernel.do('InsertMany', 'p', { rows: keys });
  for (const table of ['keyed', 'loose']) kernel.fill(table, 3, (id) => keys[id - 1] as object);
  kernel.do('Insert', 'loose', { row: { id: 4, a: 'ghost' } });
  kernel.do('Delete', 'p', { key: keys[0] });
  expect([kernel.ids('keyed'), kernel.ids('loose'), kernel.state.indexes.size]).toEqual([[2, 3], [2, 3, 4], 1]);
  expect([kernel.all('$indexes'), kernel.schema('loose')['indexes']]).toEqual([[], []]);
});

test('one row cascades to at most cascadeRowsMax others, and DeleteWhere leaves the rest for later', () => {
  const kernel = shop('cascade');
  kernel.fill('orders', cascadeRowsMax - 4, () => ({ userId: 1 }), 100);
  kernel.do('Insert', 'orders', { row: { id: 5, userId: 1 } });
  expect(kernel.refuse('Delete', 'users', { key: { id: 1 } })).toMatchObject({
    code: 'CascadeTooLarge',
    key: { id: 1 },
  });
  kernel.do('Delete', 'orders', { key: { id: 5 } });
  expect(kernel.do('DeleteWhere', 'users', { where: {} })).toEqual({ count: 1, more: true });
  expect(kernel.do('DeleteWhere', 'users', { where: {} })).toEqual({ count: 2, more: false });
  expect(kernel.ids('lines')).toEqual([]);
});

test('an expiry cascades, or waits until nothing restricts it', () => {
  const kernel = shop();
  kernel.do('Update', 'orders', { key: { id: 10 }, set: { userId: 1 }, ttlMs: 1 });
  kernel.do('Upsert', 'users', { row: { id: 1 }, ttlMs: 1 });
  const user = () => kernel.all('users', { where: { id: 1 }, select: ['$version', '$expiresAt'] });
  const [before] = user();
  expire(kernel, 5_000);
  expect([kernel.ids('orders', { userId: 1 }), kernel.ids('lines', { id: { lt: 20 } })]).toEqual([[11], [11]]);
  expect(user()).toEqual([{ ...before, $expiresAt: 5_000 + blockedExpiryDelayUs }]);
  kernel.restart();
  kernel.do('Delete', 'orders', { key: { id: 11 } });
  expire(kernel, 5_000 + blockedExpiryDelayUs);
  expect(user()).toEqual([]);
});

test.each([
  [{ user: to('users', 'userId') }, 'ConstraintAlreadyExists', 'already exists'],
  [{ x: to('ghost', 'userId') }, 'TableNotFound', 'ghost'],
  [{ x: to('users', 'ghost') }, 'ColumnNotFound', 'ghost'],
  [
    { x: { columns: ['id', 'userId'], table: 'users' } },
    'StateTransitionFailed',
    'primary key of table "users" (id int)',
  ],
  [{ x: to('users', 'id', 'setNull') }, 'StateTransitionFailed', 'would not be nullable'],
  [{ userId: to('users', 'userId') }, 'StateTransitionFailed', 'name of a column'],
  [{ x: { ...to('users', 'userId'), inverse: 'id' } }, 'StateTransitionFailed', 'already uses'],
  [{ x: to('users', 'id') }, 'ReferenceViolation', 'row id=10 of table "orders"'],
])('addReferences refuses %j', (addReferences, code, text) => {
  expect(shop().refuse('AlterTable', 'orders', { addReferences })).toMatchObject({
    code,
    message: expect.stringContaining(text),
  });
});

test('a reference follows a rename, and holds its column and its parent until it is dropped', () => {
  const kernel = shop();
  kernel.do('AlterTable', 'orders', { rename: { userId: 'buyerId' } });
  expect(kernel.schema('orders')['references']).toEqual({ user: to('users', 'buyerId', 'restrict') });
  expect(kernel.refuse('AlterTable', 'orders', { drop: ['buyerId'] }).message).toContain('used by reference "user"');
  expect(kernel.refuse('DropTable', 'users').message).toContain('table "orders" has a reference');
  kernel.do('AlterTable', 'orders', {
    dropReferences: ['user'],
    addReferences: { user: to('users', 'buyerId', 'cascade') },
  });
  kernel.do('Delete', 'users', { key: { id: 1 } });
  expect(kernel.ids('orders')).toEqual([20, 21, 30, 31]);
  kernel.do('AlterTable', 'orders', { dropReferences: ['user'], drop: ['buyerId'] });
  kernel.do('DropTable', 'users');
  kernel.restart();
  expect(kernel.run({ type: 'DeleteTenant', tenantId: 1 }).ok).toBe(true);
  expect(kernel.state.usedBytes).toBe(0);
});

test('constraints need protocol version 3', () => {
  const table = { tenantId: 1, table: 't' };
  const create = { type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] };
  for (const command of [
    { ...create, references: { p: to('t', 'id') } },
    { ...create, checks: { c: { id: 1 } } },
    { ...create, columns: { id: { type: 'text', values: ['a'] } } },
    { type: 'AlterTable', ...table, change: { id: { default: 1 } } },
  ]) {
    expect([2, 3].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
  }
});
