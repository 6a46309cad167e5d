import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  answerColumns,
  CallWriter,
  Fork,
  inValuesMax,
  namedKey,
  type Query,
  queryMemoryBytesMax,
  QueryRun,
  queryTables,
  validateInVersion,
} from '../src/index.ts';
import { Effort } from '../src/query/plan/effort.ts';
import { queryWith } from '../src/query/query.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const to = (table: string, column: string) => ({ columns: [column], table });
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/** Agent 1 serves the odd customers. Order n belongs to customer n, counted round, and order 1 to none. */
function shop(customers = 4, orders = 6) {
  const kernel = new ConstrainedKernel();
  kernel.create('agents', { name: 'text', bossId: 'int?' }, { references: { boss: to('agents', 'bossId') } });
  const agent = to('agents', 'agentId');
  kernel.create('customers', { email: 'text', meta: 'json?', agentId: 'int?' }, { references: { agent } });
  const customer = to('customers', 'customerId');
  kernel.create('orders', { total: 'int', customerId: 'int?' }, { references: { customer } });
  kernel.do('CreateIndex', 'customers', { index: 'by_email', columns: ['email'] });
  kernel.fill('agents', 1, () => ({ name: 'Ada' }));
  kernel.fill('customers', customers, (id) => ({ email: `c${id}`, meta: { tier: id }, agentId: id % 2 || null }));
  for (let first = 1; first <= orders; first += 10_000) {
    const orderOf = (id: number) => ({ total: id, customerId: id === 1 ? null : 1 + ((id - 1) % customers) });
    kernel.fill('orders', Math.min(10_000, orders - first + 1), orderOf, first);
  }
  return kernel;
}

const of = (table: string, members: object) => ({ tenantId: 1, table, ...members });

function planOf(answered: ReturnType<ConstrainedKernel['ask']>) {
  if (!answered.ok) throw new Error(answered.error.message);
  return { ...answered.value.plan, rows: answered.value.rows.length };
}

test('a path is a flat member of the result, and null behind a missing link', () => {
  const kernel = shop();
  const asked = { select: ['*', 'customer.agent.name'], orderBy: ['customer.email'], limit: 3 };
  expect(kernel.all('orders', asked)).toEqual([
    { id: 1, total: 1, customerId: null, 'customer.agent.name': null },
    { id: 5, total: 5, customerId: 1, 'customer.agent.name': 'Ada' },
    { id: 2, total: 2, customerId: 2, 'customer.agent.name': null },
  ]);
  expect(kernel.all('orders', { orderBy: ['customer.email'], limit: 1 })).toEqual([
    { id: 1, total: 1, customerId: null },
  ]);
  expect(
    kernel.all('orders', { aggregates: { n: { count: 'customer.agent.id' }, last: { max: 'customer.email' } } }),
  ).toEqual([{ n: 2, last: 'c4' }]);
  expect(kernel.ids('orders', { 'customer.meta.tier': { gt: 2 } })).toEqual([3, 4]);
  expect(kernel.ids('orders', { 'customer.email': { eq: 'C2', ignoreCase: true } })).toEqual([2, 6]);
  const orders = kernel.state.tables.get(namedKey(1, 'orders'));
  const columns = orders && answerColumns(orders, of('orders', asked), kernel.state);
  expect(columns).toContainEqual({ name: 'customer.agent.name', type: 'text', nullable: true });
});

test('a column or a JSON path wins over a reference', () => {
  const kernel = shop();
  kernel.do('AlterTable', 'orders', { add: { 'customer.email': 'int?', 'customer.meta': 'json?' } });
  const asked = { select: ['customer.email'], where: { id: 2, 'customer.meta.tier': null } };
  expect(kernel.all('orders', asked)).toEqual([{ 'customer.email': null }]);
  expect(queryTables(kernel.state, of('orders', asked))).toEqual(['orders']);
});

test.each([
  ['orders', { select: ['customer.mail'] }, 'unknown column "mail" for table "customers"'],
  ['orders', { where: { 'customer.and': 1 } }, 'unknown column "and" for table "customers"'],
  ['orders', { where: { 'customer.email': 1 } }, 'column "email" of table "customers"'],
  ['orders', { orderBy: ['customer.meta'] }, 'json'],
  ['orders', { where: { buyer: { some: {} } } }, 'available relations: customer'],
  ['orders', { where: { customer: { some: {}, eq: 1 } } }, 'mixes some or none'],
  ['orders', { where: { customer: { none: 1 } } }, 'where.customer.none: must be an object'],
  ['customers', { where: { 'orders.total': 1 } }, 'can have many "orders"'],
  ['customers', { groupBy: ['orders.total'] }, 'can have many "orders"'],
  ['agents', { select: [`${'boss.'.repeat(9)}name`] }, 'more than 8 references'],
  ['$tables', { where: { orders: { some: {} } } }, 'declare a reference first'],
])('%s with %j is rejected', (table, members, message) => {
  expect(shop().ask(of(table, members))).toMatchObject({ error: { message: expect.stringContaining(message) } });
});

test('conditions on one row reject relations', () => {
  const kernel = shop();
  for (const where of [{ 'customer.email': 'c2' }, { customer: { some: {} } }]) {
    for (const error of [
      kernel.refuse('Increment', 'orders', { key: { id: 2 }, add: { total: 1 }, where }),
      kernel.refuse('AlterTable', 'orders', { addChecks: { related: where } }),
      kernel.refuse('CreateProjection', 'orders', { projection: 'p', where, aggregates: { n: 'count' } }),
    ])
      expect(error.message).toContain('needs related rows');
  }
});

test('relations and long lists need protocol version 3', () => {
  for (const where of [{ customer: { some: {} } }, { id: { in: upTo(257) } }]) {
    const command = { type: 'DeleteWhere', ...of('orders', { where }) };
    expect([2, 3].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
    const writer = new CallWriter();
    const shapedSince = writer.writeCommand(command, undefined, true) && writer.since;
    expect(shapedSince).toBe('customer' in where ? 4 : null);
  }
});

test('UpdateWhere and DeleteWhere find all their rows before they change one', () => {
  const kernel = shop();
  const where = { 'customer.orders': { none: { total: 0 } }, customer: { some: {} } };
  expect(kernel.do('UpdateWhere', 'orders', { where, set: { total: 0 } })).toMatchObject({ count: 5 });
  kernel.do('DeleteWhere', 'orders', {
    where: {},
    orderBy: [{ column: 'customer.email', direction: 'desc' }],
    limit: 2,
  });
  expect(kernel.do('DeleteWhere', 'customers', { where: { orders: { none: {} } } })).toMatchObject({ count: 2 });
  expect(kernel.ids('customers')).toEqual([1, 2]);
});

test('a mutation sees its own writes through relations, and the log repeats its reads', () => {
  const kernel = shop();
  const { state } = kernel;
  const transaction = { type: 'Transaction', tenantId: 1 };
  new Fork(state, { op: state.op + 1, timestamp: state.timestamp, version: 3 }).record(1, (run) => {
    run.write({ type: 'Insert', tenantId: 1, table: 'orders', row: { id: 7, total: 0, customerId: 9 } });
    const read = (email: string | null) =>
      run.query(of('orders', { where: { 'customer.email': email }, select: ['id'] }));
    expect(read(null)).toMatchObject({ value: { rows: [{ id: 1 }, { id: 7 }] } });
    run.write({ type: 'Insert', tenantId: 1, table: 'customers', row: { id: 9, email: 'new' } });
    expect(read('new')).toMatchObject({ value: { rows: [{ id: 7 }] } });
    Object.assign(transaction, { reads: run.reads, commands: run.commands });
    return true;
  });
  kernel.do('Update', 'customers', { key: { id: 2 }, set: { email: 'new' } });
  expect(kernel.error(transaction as never).code).toBe('Conflict');
  kernel.do('Update', 'customers', { key: { id: 2 }, set: { email: 'c2' } });
  expect(kernel.run(transaction as never).ok).toBe(true);
});

test('the past can hold rows without a parent, and be read without the index of a reference', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('users', {});
  kernel.create('orders', { userId: 'int' });
  kernel.fill('users', 300, () => ({}));
  kernel.fill('orders', 301, (userId) => ({ userId }), 2);
  const at = { position: kernel.state.position };
  kernel.do('UpdateWhere', 'orders', { where: { userId: { gt: 299 } }, set: { userId: 1 } });
  kernel.do('AlterTable', 'orders', { addReferences: { user: to('users', 'userId') } });
  expect(kernel.all('orders', { where: { 'user.id': null }, select: ['id'], at })).toEqual([{ id: 301 }, { id: 302 }]);
  // A query that is short of memory gives up the past of indexes.
  const effort = new Effort(false);
  effort.memoryBytes = queryMemoryBytesMax / 2;
  const asked = of('users', { where: { orders: { none: {} } }, at });
  expect(queryWith(effort, kernel.state, asked)).toMatchObject({ value: { rows: [{ id: 1 }] } });
  expect(effort.examined).toBeGreaterThan(40_000);
});

test('the paths of a query follow at most 32 references', () => {
  const kernel = new ConstrainedKernel();
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  kernel.create('t', {}, { references: Object.fromEntries(names.map((name) => [name, to('t', 'id')])) });
  kernel.fill('t', 1, () => ({}));
  const paths = names.flatMap((first) => names.map((second) => `${first}.${second}.id`));
  expect(Object.values(kernel.all('t', { select: paths.slice(0, 27) })[0] ?? {})).toEqual(new Array(27).fill(1));
  expect(kernel.ask(of('t', { select: paths.slice(0, 28) }))).toMatchObject({ error: { code: 'InvalidCommand' } });
});

let large: ConstrainedKernel | undefined;
/** More orders than a query in the log may examine. */
const largeShop = () => (large ??= shop(2_000, 60_000));

test.each([
  ['orders', { 'customer.email': 'c7' }, { index: 'orders(customerId)', rows: 30 }],
  ['orders', { 'customer.email': { lt: 'c10' } }, { index: 'orders(customerId)', rows: 29 }],
  ['orders', { or: [{ 'customer.email': 'c7' }, { id: 2 }] }, { index: 'orders(customerId)', rows: 31 }],
  ['orders', { id: 7, 'customer.meta.tier': 7 }, { access: 'primary-key', rows: 1 }],
  ['customers', { orders: { some: { id: 59_999 } } }, { access: 'primary-key', rows: 1 }],
  ['customers', { email: 'c7', orders: { some: { total: { gt: 5_000 } } } }, { index: 'by_email', rows: 1 }],
])('%s where %j starts from the narrower end', (table, where, plan) => {
  const kernel = largeShop();
  const asked = of(table, { where, nulls: 'sql', explain: true });
  const past = { ...asked, at: kernel.state.position };
  kernel.do('Increment', 'orders', { key: { id: 1 }, add: { total: 1 } });
  for (const answered of [kernel.ask(asked), kernel.askInLog(asked, 3), kernel.ask(past)]) {
    expect(planOf(answered)).toMatchObject(plan);
    expect(planOf(answered).examined).toBeLessThan(1_500);
  }
});

test("a row's related rows are read in slices, and count towards the limit in the log", () => {
  const kernel = largeShop();
  // Each condition reads the 30,000 orders of the only agent's customers.
  const noOrderOf = (total: number) => ({ customers: { none: { orders: { some: { total } } } } });
  const asked = of('agents', { where: { and: [noOrderOf(0), noOrderOf(-1)] } });
  expect(kernel.askInLog(of('agents', { where: noOrderOf(0) }), 3)).toMatchObject({ value: { rows: [{ id: 1 }] } });
  expect(kernel.askInLog(asked, 3)).toMatchObject({ error: { code: 'QueryTooExpensive', table: 'agents' } });
  const run = new QueryRun(kernel.state, asked as Query);
  let answered: ReturnType<QueryRun['advance']>;
  for (let id = 60_001; answered === undefined; id += 2) {
    const { work } = run;
    answered = run.advance();
    expect(run.work - work).toBeLessThan(10_000);
    kernel.do('Insert', 'orders', { row: { id, total: 0, customerId: 1_999 } });
  }
  expect(answered).toMatchObject({ value: { rows: [{ id: 1 }] } });
  kernel.do('DeleteWhere', 'orders', { where: { id: { gt: 60_000 } } });
});

test('the caches of parents are emptied when they are full', () => {
  const effort = new Effort(false);
  effort.cacheBytes = queryMemoryBytesMax;
  const where = { id: { lte: 6_000 }, customer: { none: { 'meta.tier': { gt: 1_000 } } } };
  const aggregates = { n: { count: 'customer.meta' }, sum: { sum: 'customer.id' } };
  expect(queryWith(effort, largeShop().state, of('orders', { where, aggregates }))).toMatchObject({
    value: { rows: [{ n: 2_999, sum: 3 * 500_500 - 1 }] },
  });
  expect(effort.memoryBytes).toBeLessThan(40_000);
});

test('decimals keep their order and exactness through a reference and in a long list', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('prices', { id: 'decimal' });
  kernel.create('items', { priceId: 'decimal?' }, { references: { price: to('prices', 'priceId') } });
  const prices = upTo(400).map((n) => String((n - 100) / 10));
  kernel.fill('prices', 400, (n) => ({ id: prices[n - 1] }));
  kernel.fill('items', 400, (n) => ({ priceId: prices[n - 1] }));
  expect(kernel.ids('items', { 'price.id': { gt: 9.5, lte: 10.5 } })).toEqual(upTo(205).slice(195));
  expect(kernel.ids('prices', { items: { some: { priceId: { in: prices.slice(90, 210) } } } })).toEqual(
    prices.slice(90, 210),
  );
  expect(kernel.all('items', { orderBy: ['price.id'], select: ['price.id'] })).toEqual(
    prices.map((id) => ({ 'price.id': id })),
  );
  const where = { id: { in: [101, 102] } };
  expect(kernel.all('items', { where, aggregates: { sum: { sum: 'price.id' } } })).toEqual([{ sum: '0.3' }]);
});

test('in takes 10,000 values, and reads only their rows', () => {
  const kernel = largeShop();
  const ids = upTo(inValuesMax).map((n) => 60_001 - 6 * n);
  const counted = (table: string, where: object) => kernel.all(table, { where, aggregates: { n: 'count' } })[0]?.['n'];
  const plan = planOf(kernel.ask(of('orders', { where: { id: { in: ids } }, limit: 10_000, explain: true })));
  expect(plan).toMatchObject({ access: 'primary-key', rows: 10_000, examined: 10_000 });
  expect(counted('orders', { not: { id: { in: ids } } })).toBe(50_000);
  expect(counted('orders', { total: { in: [...ids.slice(0, -2), null, 0.5] } })).toBe(9_998);
  expect(counted('orders', { customerId: { in: upTo(inValuesMax) }, id: { in: ids } })).toBe(9_999);
  expect(counted('orders', { 'customer.id': { in: ids } })).toBe(334 * 30 - 1);
  expect(counted('customers', { email: { in: ids.map((id) => `C${id}`), ignoreCase: true } })).toBe(334);
  expect(counted('customers', { 'meta.tier': { in: ids } })).toBe(334);
  expect(counted('customers', { meta: { in: ids.map((tier) => ({ tier })) } })).toBe(334);
  expect(kernel.ask(of('orders', { where: { id: { in: [0, ...ids] } } }))).toMatchObject({
    error: { path: 'where.id.in' },
  });
  const fiveLists = { or: upTo(5).map(() => ({ id: { in: ids } })) };
  expect(kernel.ask(of('orders', { where: fiveLists }))).toMatchObject({ error: { code: 'InvalidCommand' } });
});

test.each([
  ['orders', {}, []],
  ['orders', { where: { not: { or: [{ 'customer.agent.name': 'x' }] } } }, ['customers', 'agents']],
  ['orders', { select: ['customer.unknown'] }, ['customers']],
  ['orders', { orderBy: [{ column: 'customer.email' }] }, ['customers']],
  ['orders', { groupBy: [{ column: 'customer.since', unit: 'day' }] }, ['customers']],
  ['orders', { aggregates: { n: { max: 'customer.email' } } }, ['customers']],
  ['agents', { where: { 'boss.customers': { none: { orders: { some: {} } } } } }, ['customers', 'orders']],
  ['agents', { with: { customers: { with: { orders: true } } } }, ['customers', 'orders']],
  ['orders', { with: { customer: { orderBy: ['agent.name'] } } }, ['customers', 'agents']],
  ['orders', { select: new Array(20_000).fill('id') }, ['agents', 'customers']],
  ['missing', { select: ['customer.email'] }, []],
])('queryTables follows the names in a query on %s (%#)', (table, members, others) => {
  expect(queryTables(shop().state, of(table, members))).toEqual([table, ...others]);
});

test('neither queryTables nor a query throws, whatever the names', () => {
  const kernel = shop();
  const words = ['customer', 'agent', 'boss', 'orders', 'customers', 'id', 'meta', 'not', 'some', '', '[0]'];
  const name = fc.array(fc.constantFrom(...words), { minLength: 1, maxLength: 4 }).map((parts) => parts.join('.'));
  const key = fc.oneof(name, fc.constantFrom('some', 'none', 'or', 'column', 'max', 'eq'));
  const part = fc.anything({ key, values: [name, fc.constantFrom(1, null, true)], maxDepth: 4, maxKeys: 2 });
  const member = fc.constantFrom('where', 'where', 'select', 'orderBy', 'groupBy', 'aggregates', 'with', 'tenantId');
  const property = fc.property(fc.constantFrom('orders', 'customers'), member, part, (table, given, value) => {
    const asked = of(table, { [given]: value });
    expect(queryTables(kernel.state, asked)[0]).toBe(table);
    kernel.ask(asked);
  });
  fc.assert(property, { seed: 1, numRuns: 1_000 });
});
