import { expectTypeOf } from 'vitest';
import {
  type BigintTenant,
  defineSchema,
  defineTable,
  type InsertOf,
  type JsonValue,
  json,
  type KeyOf,
  type LiveQuery,
  type Row,
  type RowOf,
  type Schema,
  type TableDefinition,
  type Tenant,
  type TypedTable,
  type UpdateOf,
  type WhereOf,
  type WithOf,
} from '../src/index.ts';
import * as tables from './shop-schema.ts';
import { type Address, shop } from './shop-schema.ts';

// Never executed. `npm test` compiles it with tsconfig.sdk-types.json, where an unused expect-error directive fails.

declare const tenant: Tenant;
const now = new Date();
const agents = tenant.table(shop.agents);
const customers = tenant.table(shop.customers);
const orders = tenant.table(shop.orders);
const lines = tenant.table(shop.orderLines);

type Agent = RowOf<typeof shop.agents>;
type Customer = RowOf<typeof shop.customers>;
type Line = { id: string; orderId: number; quantity: number | null; shipped: Date | null };

export function definitions(): void {
  const [columns, primaryKey] = [{ id: 'int', at: 'timestamp' }, ['id']] as const;
  // @ts-expect-error: unknown column in a reference
  defineTable('t', { columns, primaryKey, references: { r: { columns: ['di'], table: 't' } } });
  // @ts-expect-error: misspelled setting of a reference
  defineTable('t', { columns, primaryKey, references: { r: { columns: ['id'], table: 't', onDelte: 'cascade' } } });
  // @ts-expect-error: unknown column in a check
  defineTable('t', { columns, primaryKey, checks: { c: { id: 1, di: 1 } } });
  // @ts-expect-error: a number for a timestamp in a check
  defineTable('t', { columns, primaryKey, checks: { c: { at: { gt: 0 } } } });
  // @ts-expect-error: a default that is not allowed
  defineTable('t', { columns: { id: { type: 'text', values: ['a'], default: 'b' } }, primaryKey });
  // @ts-expect-error: only text has values
  defineTable('t', { columns: { id: { type: 'int', values: ['a'] } }, primaryKey });
  // @ts-expect-error: only a uuid is generated as one
  defineTable('t', { columns: { id: { type: 'text', generated: 'uuid' } }, primaryKey });
  // @ts-expect-error: JSON cannot hold a Date
  defineTable('t', { columns: { id: 'int', meta: json<{ log: { at: Date }[] }>() }, primaryKey });
  // @ts-expect-error: a default of another type
  json<Address>({ default: { town: 'Bonn' } });
  // @ts-expect-error: customers is missing
  defineSchema({ orders: tables.orders });
  expectTypeOf(shop).toExtend<Schema>();
  expectTypeOf(shop.orders).toExtend<TableDefinition>();
  expectTypeOf<RowOf<typeof shop.orders>>().toEqualTypeOf<RowOf<typeof tables.orders>>();
  const relinked = defineSchema({ ...shop });
  tenant.table(relinked.orders).query({ with: { lines: { with: { order: true } } } });
}

interface Tree {
  label: string;
  note?: string | undefined;
  children: Tree[];
}

export async function values(address: Address, tree: Tree, dated: { log: { at: Date }[] }): Promise<void> {
  expectTypeOf<RowOf<typeof shop.orders>['status']>().toEqualTypeOf<'open' | 'paid'>();
  expectTypeOf<RowOf<typeof shop.orders>['total']>().toEqualTypeOf<string>();
  expectTypeOf<Pick<Customer, 'address' | 'tags'>>().toEqualTypeOf<{ address: Address | null; tags: string[] }>();
  const trees = defineTable('trees', {
    columns: { id: 'int', tree: json<Tree>(), any: json(), open: json<Record<string, unknown>>() },
    primaryKey: ['id'],
  });
  expectTypeOf<InsertOf<typeof trees>>().toEqualTypeOf<{
    id: number | bigint;
    tree: Tree;
    any: NonNullable<JsonValue>;
    open: Record<string, unknown>;
  }>();
  expectTypeOf((await lines.insert({ orderId: 1 })).row).toEqualTypeOf<{ id: string }>();
  orders.increment({ id: 1 }, { total: '0.1' }, { where: { total: { lt: 5 }, status: { in: ['open'], prefix: 'o' } } });
  // @ts-expect-error: not an allowed value
  orders.update({ id: 1 }, { status: 'opne' });
  // @ts-expect-error: not an allowed value in a condition
  orders.query({ where: { status: { in: ['opne'] } } });

  const customer = { id: 1, email: 'a', joined: now };
  customers.insert({ ...customer, address, extra: address });
  customers.insertMany([{ ...customer, extra: tree }, customer, { ...customer, extra: { trees: [tree] } }]);
  customers.upsert({ id: 1, extra: [address] }, { merge: true });
  customers.update({ id: 1 }, { extra: tree });
  customers.updateWhere({ address: { eq: address }, 'address.city': 'Bonn' }, { extra: tree });
  // @ts-expect-error: not the column's type
  customers.update({ id: 1 }, { address: tree });
  // @ts-expect-error: a plain json column cannot hold a Date
  customers.update({ id: 1 }, { extra: dated });
  // @ts-expect-error: nor be one
  customers.update({ id: 1 }, { extra: now });
  // @ts-expect-error: nor a Map
  customers.update({ id: 1 }, { extra: new Map<string, string>() });
  // @ts-expect-error: a misspelled column beside an interface
  customers.update({ id: 1 }, { extra: tree, emial: 'a' });
}

export function writes(row: Customer, merge: boolean): void {
  customers.upsert({ id: 1, email: 'a' }, { merge: true });
  customers.upsert(row, { merge });
  customers.update({ id: 1 }, { id: 1, email: 'a' });
  tenant.transaction((tx) => tx.table(shop.customers).upsert({ id: 1 }, { merge: true }));
  customers.load([row, { ...row, extra: row.address }]);
  customers.load(customers.scan(), { expiresAt: now });
  // @ts-expect-error: a misspelled column in a load
  customers.load([{ id: 1, email: 'a', joined: now, agnetId: 1 }]);
  // @ts-expect-error: a merge needs the key
  customers.upsert({ email: 'a' }, { merge: true });
  // @ts-expect-error: a replacement needs the whole row
  customers.upsert({ id: 1, email: 'a' });
  // @ts-expect-error: it may be a replacement
  customers.upsert({ id: 1, email: 'a' }, { merge });
  // @ts-expect-error: a misspelled column in a merge
  customers.upsert({ id: 1, emial: 'a' }, { merge: true });
}

export async function relatedRows(wanted: WithOf<typeof shop.orders>): Promise<void> {
  const { rows } = await orders.query({
    select: ['id'],
    with: {
      customer: { select: ['email'], with: { agent: true } },
      lines: { where: { quantity: { gt: 0 } }, orderBy: ['shipped'], limit: 5 },
    },
  });
  expectTypeOf(rows).toEqualTypeOf<
    readonly { id: number; customer: { email: string; agent: Agent | null }; lines: readonly Line[] }[]
  >();
  expectTypeOf(orders.live({ select: ['id'], with: { customer: { where: { id: 1 } } } })).toEqualTypeOf<
    LiveQuery<{ id: number; customer: Customer | null }>
  >();
  for await (const agent of agents.scan({ with: { reports: { with: { boss: true, customers: true } } } })) {
    expectTypeOf(agent.reports[0]?.customers).toEqualTypeOf<readonly Customer[] | undefined>();
  }
  await tenant.transact(async (tx) => {
    const found = await tx.table(shop.orderLines).query({ with: { order: { select: ['customer.joined'] } } });
    expectTypeOf(found.rows[0]?.order).toEqualTypeOf<{ 'customer.joined': Date } | undefined>();
  });
  const chosen = await orders.query({ with: wanted });
  expectTypeOf(chosen.rows[0]?.customer?.email).toEqualTypeOf<string | undefined>();
  // @ts-expect-error: unknown relation
  orders.query({ with: { customer: true, lnies: true } });
  // @ts-expect-error: unknown nested relation
  orders.query({ with: { customer: { with: { agent: true, agnet: true } } } });
  // @ts-expect-error: unknown column in a nested condition
  orders.query({ with: { lines: { where: { quantity: 1, qantity: 1 } } } });
  // @ts-expect-error: unknown column in a nested select
  orders.query({ with: { lines: { select: ['qantity'] } } });
  // @ts-expect-error: a misspelled member of a nested query
  orders.query({ with: { lines: { limit: 1, wher: {} } } });
  // @ts-expect-error: not with grouping
  orders.query({ groupBy: ['status'], with: { lines: true } });
  // @ts-expect-error: the definition is not linked
  tenant.table(tables.orders).query({ with: { customer: true } });
}

export async function paths(big: BigintTenant): Promise<void> {
  const { rows } = await lines.query({
    where: {
      'order.status': 'paid',
      'order.customer.agent.hired': { lt: now },
      'order.customer': { some: { 'address.city': 'Bonn' } },
      or: [{ 'order.customer.orders': { none: { lines: { some: { shipped: null } } } } }, { order: { some: {} } }],
    },
    select: ['quantity', 'order.total', 'order.customer.agent.name'],
    orderBy: [{ column: 'order.customer.email', direction: 'desc' }],
  });
  expectTypeOf(rows).toEqualTypeOf<
    readonly { quantity: number | null; 'order.total': string; 'order.customer.agent.name': string | null }[]
  >();
  const wide = await big
    .table(shop.orders)
    .query({ select: ['customer.id'], with: { lines: { select: ['orderId'] } } });
  expectTypeOf(wide.rows).toEqualTypeOf<readonly { 'customer.id': bigint; lines: readonly { orderId: bigint }[] }[]>();
  expectTypeOf(await orders.get({ id: 1 }, { select: ['customer.email'] })).toEqualTypeOf<{
    'customer.email': string;
  } | null>();
  orders.query({ where: { 'customer.address.city': { prefix: 'B' } } });
  orders.deleteWhere({ lines: { none: {} }, 'customer.agent.name': null }, { orderBy: ['customer.joined'] });
  // @ts-expect-error: unknown column at the end of a path
  orders.query({ where: { 'customer.emial': 'a' } });
  // @ts-expect-error: wrong value at the end of a path
  orders.query({ where: { 'customer.joined': 1 } });
  // @ts-expect-error: a path cannot go through a list
  orders.query({ select: ['lines.quantity'] });
  // @ts-expect-error: json has no order
  orders.query({ orderBy: ['customer.address'] });
  // @ts-expect-error: unknown column in some
  orders.query({ where: { lines: { some: { quantity: 1, qantity: 1 } } } });
  // @ts-expect-error: a guard reads only its own row
  orders.increment({ id: 1 }, { total: 1 }, { where: { id: 1, 'customer.email': 'a' } });
  // @ts-expect-error: so does a watch
  orders.watch({ where: { not: { id: 1, lines: { some: {} } } } });
}

export async function groups(): Promise<void> {
  const { rows } = await lines.query({
    groupBy: [
      'order.status',
      { column: 'order.placed', unit: 'month', as: 'month' },
      { column: 'shipped', unit: 'day' },
    ],
    aggregates: { n: 'count', total: { sum: 'order.total' }, mean: { avg: 'order.total' }, each: { avg: 'quantity' } },
    having: { n: { gt: 1 }, or: [{ month: { gte: now } }, { total: { gt: '9.5' } }] },
    orderBy: ['month', 'n'],
  });
  expectTypeOf(rows).toEqualTypeOf<
    readonly {
      'order.status': 'open' | 'paid';
      month: Date;
      shipped: Date | null;
      n: number;
      total: string | null;
      mean: string | null;
      each: number | null;
    }[]
  >();
  // @ts-expect-error: not a column of the groups
  orders.query({ groupBy: ['status'], aggregates: { n: 'count' }, having: { n: 1, id: 1 } });
  // @ts-expect-error: having needs groups
  orders.query({ having: { id: 1 } });
  // @ts-expect-error: not a timestamp
  orders.query({ groupBy: [{ column: 'id', unit: 'day' }] });
  // @ts-expect-error: misspelled member of a time group
  orders.query({ groupBy: [{ column: 'placed', unit: 'day', utcOffset: 60 }] });
  // @ts-expect-error: text cannot be summed through a path
  orders.query({ aggregates: { n: { sum: 'customer.email' } } });
}

export async function untypedTables(): Promise<void> {
  const table = tenant.table('orders');
  const { rows } = await table.query({
    where: { lines: { some: { shipped: { lt: now } } } },
    with: { lines: { where: { shipped: now }, with: { order: true } } },
  });
  expectTypeOf(rows[0]?.lines).toEqualTypeOf<Row | readonly Row[] | null | undefined>();
  table.scan({ groupBy: [{ column: 'placed', unit: 'day' }], having: { placed: { gt: now } } });
}

export function releasedGenericCode<D extends TableDefinition>(
  table: TypedTable<D>,
  [row, key, set, where]: [InsertOf<D>, KeyOf<D>, UpdateOf<D>, WhereOf<D>],
): void {
  table.insert(row);
  table.insertMany([row]);
  table.upsert(row);
  table.update(key, set);
  table.updateWhere(where, set);
  table.query({ where });
  table.watch({ where });
}

export async function releasedGenericReads<D extends TableDefinition>(table: TypedTable<D>, key: KeyOf<D>) {
  const row: RowOf<D> | null = await table.get(key);
  const rows: readonly RowOf<D>[] = (await table.query()).rows;
  return [row, rows];
}

export function releasedDefinitions(): void {
  const schema = { columns: { id: 'int', meta: 'json?' }, primaryKey: ['id'] } as const;
  const current = defineTable('current', schema);
  const all = [current];
  all.push(defineTable('archive', schema));
  const table: TypedTable<typeof current> = tenant.table(defineTable<typeof schema.columns, 'id'>('archive', schema));
  const double: Pick<typeof table, 'insert' | 'insertMany' | 'upsert' | 'update' | 'query'> = {
    insertMany: (rows, options) => table.insertMany(rows, options),
    upsert: (row, options) => table.upsert(row, options),
    query: (query, options) => table.query(query, options),
    insert: (row, options) => (row.id === 0 ? Promise.reject() : table.insert(row, options)),
    update: (key, set, options) => table.update(key, set, options),
  };
  expectTypeOf<Parameters<typeof double.insert>[0]>().toEqualTypeOf<InsertOf<typeof current>>();
  const open = tenant.table(current as TableDefinition);
  open.query({ where: { id: 1 }, groupBy: ['id'], aggregates: { n: { max: 'id' } }, orderBy: ['n'] });
}
