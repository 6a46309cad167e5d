import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  answerDigest,
  namedKey,
  queryReplyBytesMax,
  QueryRun,
  type Row,
  validateInVersion,
  validateQuery,
  withDepthMax,
} from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const to = (table: string, column: string, inverse?: string) => ({ columns: [column], table, inverse });

/** Users 1 to 3. Orders 1 to 4 belong to users 1, 1, 2 and none, and have 3, 1, 0 and 0 lines. */
function shop() {
  const kernel = new ConstrainedKernel();
  kernel.create('users', { name: 'text', bossId: 'int?' }, { references: { boss: to('users', 'bossId', 'staff') } });
  kernel.create('orders', { userId: 'int?' }, { references: { user: to('users', 'userId') } });
  kernel.do('CreateTable', 'lines', {
    columns: { orderId: 'int', n: 'int', price: 'int?', note: 'json?' },
    primaryKey: ['orderId', 'n'],
    references: { order: to('orders', 'orderId') },
  });
  kernel.fill('users', 3, (id) => ({ name: `u${id}`, bossId: id > 1 ? 1 : null }));
  kernel.fill('orders', 4, (id) => ({ userId: [1, 1, 2, null][id - 1] }));
  const line = (orderId: number, n: number, price: number | null) => ({ orderId, n, price });
  kernel.do('InsertMany', 'lines', { rows: [line(1, 1, 5), line(1, 2, null), line(1, 3, 9), line(2, 1, 7)] });
  return kernel;
}

function errorOf(kernel: ConstrainedKernel, table: string, query: object) {
  const answer = kernel.ask({ tenantId: 1, table, ...query });
  if (answer.ok) throw new Error('expected an error');
  return answer.error;
}

function pagesOf(kernel: ConstrainedKernel, table: string, query: object) {
  const pages: (readonly Row[])[] = [];
  let cursor: string | undefined;
  do {
    const answer = kernel.ask({ tenantId: 1, table, cursor, ...query });
    if (!answer.ok) throw new Error(answer.error.message);
    pages.push(answer.value.rows);
    cursor = answer.value.cursor;
  } while (cursor !== undefined);
  return pages;
}

test('follows references in both directions, without selecting their columns', () => {
  const related = { user: { select: ['name'], with: { boss: { select: ['name'] } } }, lines: { select: ['price'] } };
  expect(shop().all('orders', { select: ['id'], with: related })).toEqual([
    { id: 1, user: { name: 'u1', boss: null }, lines: [{ price: 5 }, { price: null }, { price: 9 }] },
    { id: 2, user: { name: 'u1', boss: null }, lines: [{ price: 7 }] },
    { id: 3, user: { name: 'u2', boss: { name: 'u1' } }, lines: [] },
    { id: 4, user: null, lines: [] },
  ]);
});

test("a level's where follows the query's null rule, and keeps the rows above", () => {
  const kernel = shop();
  const related = { user: { where: { name: 'u2' } }, lines: { where: { price: { lt: 6 } }, select: ['n'] } };
  const first = (nulls: string) => kernel.all('orders', { with: related, nulls })[0];
  expect(first('lowest')).toEqual({ id: 1, userId: 1, user: null, lines: [{ n: 1 }, { n: 2 }] });
  expect(first('sql')).toEqual({ id: 1, userId: 1, user: null, lines: [{ n: 1 }] });
});

test('a level leaves out the keys between its ranges', () => {
  const lines = { where: { n: { in: [1, 3] } }, select: ['n'] };
  expect(shop().all('orders', { limit: 1, with: { lines } })[0]?.['lines']).toEqual([{ n: 1 }, { n: 3 }]);
});

test('a level takes paths and conditions on relations', () => {
  const orders = {
    where: { lines: { some: {} }, 'user.name': 'u1' },
    select: ['id', 'user.name'],
    orderBy: ['user.name', { column: 'id', direction: 'desc' }],
  };
  expect(shop().all('users', { select: ['id'], limit: 2, with: { orders } })).toEqual([
    { id: 1, orders: [2, 1].map((id) => ({ id, 'user.name': 'u1' })) },
    { id: 2, orders: [] },
  ]);
});

test('each list equals a query for that row, whichever indexes exist', () => {
  const cell = fc.option(fc.integer({ min: 0, max: 3 }));
  const column = fc.constantFrom('id', 'parentId', 'a', 'b');
  const level = fc.record(
    {
      where: fc.dictionary(
        column,
        fc.dictionary(fc.constantFrom('eq', 'ne', 'lt', 'gte'), cell, { minKeys: 1, noNullPrototype: true }),
        { maxKeys: 2, noNullPrototype: true },
      ),
      orderBy: fc.array(fc.record({ column, direction: fc.constantFrom('asc', 'desc') }), {
        minLength: 1,
        maxLength: 3,
      }),
      limit: fc.integer({ min: 1, max: 4 }),
    },
    { requiredKeys: [] },
  );
  const rows = fc.array(fc.record({ parentId: fc.integer({ min: 0, max: 2 }), a: cell, b: cell }), {
    minLength: 8,
    maxLength: 24,
  });
  const indexes = fc.subarray([['a'], ['parentId', 'a'], ['parentId', 'b', 'a']]);
  const key = fc.constantFrom(['id'], ['parentId', 'id'], ['id', 'parentId']);
  const property = fc.property(
    rows,
    indexes,
    key,
    fc.array(level, { minLength: 4, maxLength: 4 }),
    (children, indexed, primaryKey, levels) => {
      const kernel = new ConstrainedKernel();
      kernel.create('parents', {});
      kernel.fill('parents', 4, () => ({}), 0);
      const references = { parent: to('parents', 'parentId') };
      kernel.create('children', { parentId: 'int', a: 'int?', b: 'int?' }, { primaryKey, references });
      for (const columns of indexed) kernel.do('CreateIndex', 'children', { index: columns.join('_'), columns });
      kernel.fill('children', children.length, (id) => children[id] as object, 0);
      for (const asked of levels) {
        const expected = [0, 1, 2, 3].map((id) => ({
          id,
          children: kernel.all('children', { ...asked, where: { and: [{ parentId: id }, asked.where ?? {}] } }),
        }));
        expect(kernel.all('parents', { with: { children: asked } })).toEqual(expected);
      }
    },
  );
  fc.assert(property, { seed: 38, numRuns: 50 });
});

test('an index on the reference and the order reads only the rows within the limit', () => {
  const kernel = shop();
  kernel.do('InsertMany', 'lines', { rows: Array.from({ length: 500 }, (_, n) => ({ orderId: 3, n, price: n })) });
  const lines = { orderBy: [{ column: 'price', direction: 'desc' }], limit: 2 };
  const plan = () => {
    const answer = kernel.ask({ tenantId: 1, table: 'orders', with: { lines }, explain: true });
    return answer.ok ? answer.value.plan : undefined;
  };
  expect(plan()?.examined).toBeGreaterThan(500);
  kernel.do('CreateIndex', 'lines', { index: 'dearest', columns: ['orderId', 'price'] });
  expect(plan()?.examined).toBeLessThan(20);
  expect(plan()?.related).toEqual(['lines']);
});

test('a list is complete without the index of its reference', () => {
  const kernel = shop();
  const query = { with: { orders: { orderBy: [{ column: 'id', direction: 'desc' }], with: { lines: true } } } };
  const expected = kernel.all('users', query);
  // A read of the past gives up its indexes when they take too much memory.
  Object.assign(kernel.state.tables.get(namedKey(1, 'orders')) as object, { indexes: [] });
  expect(kernel.all('users', query)).toEqual(expected);
});

test('a list has no default limit', () => {
  const kernel = shop();
  kernel.fill('orders', 10_000, () => ({ userId: 3 }), 10);
  kernel.fill('orders', 500, () => ({ userId: 3 }), 20_000);
  const [user] = kernel.all('users', { where: { id: 3 }, with: { orders: { select: ['id'] } } });
  expect(user?.['orders']).toHaveLength(10_500);
});

test('a full reply ends the page early, and a row that cannot fit is an error', () => {
  const kernel = shop();
  const note = 'x'.repeat(queryReplyBytesMax / 5);
  const add = (orderId: number, n: number) => kernel.do('Insert', 'lines', { row: { orderId, n, note } });
  for (const orderId of [1, 2, 3, 4]) for (const n of [11, 12]) add(orderId, n);
  for (const orderBy of [['id'], [{ column: 'userId', direction: 'desc' }]]) {
    const pages = pagesOf(kernel, 'orders', { orderBy, with: { lines: { where: { n: { gt: 10 } } } } });
    expect(pages.map((page) => page.map(({ lines }) => (lines as unknown[]).length))).toEqual([
      [2, 2],
      [2, 2],
    ]);
    expect(pages.flat().map(({ id }) => id)).toEqual(kernel.all('orders', { orderBy }).map(({ id }) => id));
  }
  const asked = { tenantId: 1, table: 'orders', with: { lines: { where: { n: { gt: 10 } } } } };
  expect(kernel.askInLog(asked, 3)).toMatchObject({ value: { rows: [{ id: 1 }, { id: 2 }] } });
  for (const n of [13, 14, 15]) add(1, n);
  const error = errorOf(kernel, 'users', { with: { orders: { with: { lines: true } } } });
  expect(error).toMatchObject({ code: 'QueryTooExpensive', bound: 'queryReplyBytesMax', table: 'users' });
  expect(error.message).toContain('give "orders.lines" a limit');
});

test('in the log all levels share one limit; outside it they run in slices over the captured state', () => {
  const kernel = shop();
  kernel.fill('orders', 240, () => ({ userId: 3 }), 10);
  const related = { user: { with: { orders: { orderBy: ['user.name', 'id'], limit: 1 } } } };
  const asked = { tenantId: 1, table: 'orders', with: related };
  expect(kernel.askInLog(asked, 3)).toMatchObject({ error: { code: 'QueryTooExpensive', bound: 'rowsExaminedMax' } });
  const expected = kernel.ask(asked);
  const valid = validateQuery(asked);
  const run = new QueryRun(kernel.state, valid.ok ? valid.value : (null as never));
  let slices = 0;
  let answer = run.advance();
  for (; answer === undefined; answer = run.advance()) {
    if (slices++ < 240) kernel.do('Delete', 'orders', { key: { id: 9 + slices } });
  }
  expect(slices).toBeGreaterThan(10);
  expect(expected.ok).toBe(true);
  expect(answer).toEqual(expected);
});

test('at reads every level in the past', () => {
  const kernel = shop();
  const query = { with: { orders: { with: { lines: true, user: true } } } };
  const [before, at] = [kernel.all('users', query), kernel.state.position];
  kernel.do('Update', 'orders', { key: { id: 1 }, set: { userId: 3 } });
  kernel.do('DeleteWhere', 'lines', { where: { orderId: 2 } });
  kernel.do('Delete', 'orders', { key: { id: 2 } });
  kernel.do('Insert', 'lines', { row: { orderId: 3, n: 1 } });
  expect(kernel.all('users', query)).not.toEqual(before);
  expect(kernel.all('users', { ...query, at })).toEqual(before);
  expect(kernel.askInLog({ tenantId: 1, table: 'users', ...query, at }, 3)).toMatchObject({ value: { rows: before } });
});

const nest = (levels: number, wrap: (inner: unknown) => unknown, core: unknown): unknown =>
  levels === 0 ? core : wrap(nest(levels - 1, wrap, core));

test('the deepest rows and the deepest condition can be hashed', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { up: 'int', j: 'json' }, { references: { parent: to('t', 'up') } });
  kernel.fill('t', 1, () => ({ up: 1, j: nest(32, (inner) => [inner], 1) }));
  const queryWith = (nots: number) => {
    const deepest = { where: nest(nots, (not) => ({ not }), {}) };
    return { tenantId: 1, table: 't', ...(nest(withDepthMax, (t) => ({ with: { t } }), deepest) as object) };
  };
  expect(validateQuery(queryWith(16))).toMatchObject({ error: { code: 'InvalidCommand' } });
  const query = queryWith(14);
  const reads = [{ query, digest: answerDigest({ rows: kernel.rows(query) }) }];
  const transaction = { type: 'Transaction', tenantId: 1, reads, commands: [], idempotencyId: 'k', result: '' };
  expect(kernel.run(transaction as never)).toMatchObject({ ok: true });
});

test.each([
  [{ with: [] }, 'with: must be an object of relations'],
  [{ with: { lines: false } }, 'with.lines: must be true, or an object'],
  [{ with: { lines: { cursor: 'x' } } }, 'with.lines.cursor: unknown field'],
  [{ with: { lines: { limit: 0 } } }, 'with.lines.limit: must be an integer from 1'],
  [{ with: { lines: { orderBy: [1] } } }, 'with.lines.orderBy[0]:'],
  [{ with: { lines: { where: { n: {} } } } }, 'with.lines.where.n:'],
  [{ with: { lines: true }, groupBy: ['id'] }, 'with: cannot be combined with groupBy'],
  [nest(withDepthMax + 1, (user) => ({ with: { user } }), true) as object, 'is nested more than 8 levels deep'],
  [{ with: Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`r${i}`, true])) }, 'limit of 32 relations'],
  [{ with: { line: true } }, 'unknown relation "line" for table "orders"; available relations: user, lines'],
  [{ where: { id: 0 }, with: { lines: { select: ['cost'] } } }, '"cost" for table "lines"'],
])('explains the mistake in %j', (query, message) => {
  expect(errorOf(shop(), 'orders', query).message).toContain(message);
});

test('a column hides a relation of its name, and only tables have relations', () => {
  const kernel = shop();
  kernel.do('AlterTable', 'users', { add: { orders: 'int?' } });
  expect(errorOf(kernel, 'users', { with: { orders: true } }).message).toContain('"orders" is a column');
  expect(errorOf(kernel, '$tables', { with: { orders: true } }).message).toContain('unknown relation "orders"');
});

test.each([
  [{ with: { user: true } }, 'with'],
  [{ aggregates: { n: 'count' }, having: { n: 1 } }, 'having'],
  [{ groupBy: [{ column: 'at', unit: 'day' }] }, 'groupBy[0]'],
  [{ select: [`${'boss.'.repeat(13)}name`] }, 'select[0]'],
])('%j needs protocol version 3', (members, path) => {
  const command = { type: 'Query', query: { tenantId: 1, table: 'orders', ...members } };
  for (const version of [1, 2]) expect(validateInVersion(command, version)).toMatchObject({ error: { path } });
  expect(validateInVersion(command, 3).ok).toBe(true);
});
