import { expectTypeOf } from 'vitest';
import {
  type Columns,
  connect,
  type Database,
  defineTable,
  type InsertOf,
  type JsonValue,
  type KeyOf,
  type LiveQuery,
  type Row,
  type RowOf,
  type RowInput,
  type RowWriteOptions,
  type Table,
  type TableQuery,
  type TableWatchOptions,
  type Tenant,
  type TransactionResult,
  type TypedTable,
  type TypedTransactionTable,
  type Watch,
  type WriteResult,
} from '../src/index.ts';

// Never executed. `npm test` compiles it with tsconfig.sdk-types.json, where an unused expect-error directive fails.

declare const tenant: Tenant;
const now = new Date();

const visitsTable = defineTable('visits', {
  columns: {
    clinic: 'text',
    id: { type: 'int', generated: 'id' },
    patient: 'text',
    ward: 'int?',
    fee: { type: 'float', default: 0 },
    at: { type: 'timestamp', generated: 'now' },
    left: { type: 'timestamp', nullable: true },
    meta: 'json?',
  },
  primaryKey: ['clinic', 'id'],
  indexes: { by_ward: { columns: ['ward', 'at'] } },
});
const visits = tenant.table(visitsTable);
const key = { clinic: 'a', id: 1 };

interface Visit {
  clinic: string;
  id: number;
  patient: string;
  ward: number | null;
  fee: number;
  at: Date;
  left: Date | null;
  meta: NonNullable<JsonValue> | null;
}

export function definitions(): void {
  expectTypeOf<RowOf<typeof visitsTable>>().toEqualTypeOf<Visit>();
  expectTypeOf<KeyOf<typeof visitsTable>>().toEqualTypeOf<{ clinic: string; id: number | bigint }>();
  expectTypeOf<{ clinic: string; patient: string }>().toExtend<InsertOf<typeof visitsTable>>();
  // @ts-expect-error: unknown type
  defineTable('t', { columns: { id: 'integer' }, primaryKey: ['id'] });
  // @ts-expect-error: unknown key column
  defineTable('t', { columns: { id: 'int' }, primaryKey: ['di'] });
  // @ts-expect-error: unknown index column
  defineTable('t', { columns: { id: 'int' }, primaryKey: ['id'], indexes: { i: { columns: ['di'] } } });
  // @ts-expect-error: default of another type
  defineTable('t', { columns: { id: 'int', n: { type: 'int', default: 'x' } }, primaryKey: ['id'] });
  // @ts-expect-error: text cannot be generated
  defineTable('t', { columns: { id: { type: 'text', generated: 'id' } }, primaryKey: ['id'] });
  // @ts-expect-error: misspelled setting
  defineTable('t', { columns: { id: { type: 'int', defualt: 1 } }, primaryKey: ['id'] });
}

export function unknownColumns(): void {
  // @ts-expect-error: in a row
  visits.insert({ clinic: 'a', patient: 'Ada', wrad: 1 });
  // @ts-expect-error: in one of several rows
  visits.insertMany([{ clinic: 'a', patient: 'Ada', wrad: 1 }]);
  // @ts-expect-error: in new values
  visits.update(key, { wrad: 1 });
  // @ts-expect-error: in a condition
  visits.query({ where: { wrad: 1 } });
  // @ts-expect-error: in a nested condition
  visits.query({ where: { or: [{ ward: 1 }, { not: { patient: 'a', wrad: 1 } }] } });
  // @ts-expect-error: in a path, which needs a json column
  visits.query({ where: { 'patient.name': 'Ada' } });
  // @ts-expect-error: in orderBy
  visits.query({ orderBy: ['wrad'] });
  // @ts-expect-error: in orderBy with a direction
  visits.scan({ orderBy: [{ column: 'wrad', direction: 'desc' }] });
  // @ts-expect-error: in select
  visits.live({ select: ['wrad'] });
  // @ts-expect-error: in the select of get
  visits.get(key, { select: ['wrad'] });
  // @ts-expect-error: in groupBy
  visits.query({ groupBy: ['wrad'] });
  // @ts-expect-error: in an aggregate
  visits.query({ aggregates: { n: { max: 'wrad' } } });
  // @ts-expect-error: not a column of the groups
  visits.query({ groupBy: ['ward'], orderBy: ['patient'] });
  // @ts-expect-error: in returning
  visits.delete(key, { returning: ['wrad'] });
  // @ts-expect-error: in a guard
  visits.increment(key, { fee: 1 }, { where: { wrad: 1 } });
  // @ts-expect-error: in a watch
  visits.watch({ where: { wrad: 1 } });
  // @ts-expect-error: in a transaction
  tenant.transaction((tx) => tx.table(visitsTable).update(key, { wrad: 1 }));
  // @ts-expect-error: in a precondition
  tenant.transaction((tx) => tx.table(visitsTable).require(key, { where: { wrad: 1 } }));
  // @ts-expect-error: a misspelled member of the query
  visits.query({ wher: { ward: 1 } });
}

export function wrongValues(): void {
  // @ts-expect-error: text for an int
  visits.update(key, { ward: '1' });
  // @ts-expect-error: null for a column that is not nullable
  visits.update(key, { patient: null });
  // @ts-expect-error: a number for a timestamp
  visits.insert({ clinic: 'a', patient: 'Ada', at: Date.now() });
  // @ts-expect-error: a number for a timestamp in a condition
  visits.query({ where: { at: { lt: Date.now() } } });
  // @ts-expect-error: a number for the expiry
  visits.update(key, { ward: 1 }, { expiresAt: Date.now() });
  // @ts-expect-error: a text operator on an int
  visits.query({ where: { ward: { prefix: '1' } } });
  // @ts-expect-error: an ordering with null matches nothing
  visits.query({ where: { ward: { lt: null } } });
  // @ts-expect-error: undefined in a condition
  visits.deleteWhere({ ward: undefined });
  // @ts-expect-error: text cannot be summed
  visits.query({ aggregates: { n: { sum: 'patient' } } });
  // @ts-expect-error: text cannot be incremented
  visits.increment(key, { patient: 1 });
  // @ts-expect-error: the primary key cannot change
  visits.updateWhere(key, { id: 2 });
  // @ts-expect-error: a required column is missing
  visits.insert({ clinic: 'a' });
}

export function incompleteKeys(): void {
  // @ts-expect-error: in get
  visits.get({ id: 1 });
  // @ts-expect-error: in update
  visits.update({ id: 1 }, { ward: 1 });
  // @ts-expect-error: in increment
  visits.increment({ clinic: 'a' }, { fee: 1 });
  // @ts-expect-error: in a transaction
  tenant.transaction((tx) => tx.table(visitsTable).delete({ id: 1 }));
}

export async function reads(): Promise<void> {
  expectTypeOf(await visits.get(key)).toEqualTypeOf<Visit | null>();
  expectTypeOf(await visits.get(key, { select: ['at', '$version', '$expiresAt'] })).toEqualTypeOf<{
    at: Date;
    $version: number;
    $expiresAt: Date | null;
  } | null>();
  const { rows } = await visits.query({
    where: {
      patient: { contains: 'ad', ignoreCase: true },
      ward: { lt: 2.5, ne: null },
      at: { gte: now },
      'meta.address.city': { prefix: 'B' },
      'meta.tags[0]': 'new',
      or: [{ left: null }, { meta: { eq: { a: 1 } } }],
    },
    orderBy: ['at', { column: 'ward', direction: 'desc' }],
    at: now,
  });
  expectTypeOf(rows).toEqualTypeOf<readonly Visit[]>();
  const versioned = await visits.query({ select: ['*', '$version'] });
  expectTypeOf(versioned.rows).branded.toEqualTypeOf<readonly (Visit & { $version: number })[]>();
  const groups = await visits.query({
    groupBy: ['ward'],
    aggregates: { n: 'count', people: { countDistinct: 'patient' }, last: { max: 'at' }, mean: { avg: 'id' } },
    orderBy: ['n', 'ward'],
  });
  expectTypeOf(groups.rows).toEqualTypeOf<
    readonly { ward: number | null; n: number; people: number; last: Date | null; mean: number | null }[]
  >();
  expectTypeOf(visits.scan({ select: ['id'] })).toEqualTypeOf<AsyncGenerator<{ id: number }, undefined>>();
  expectTypeOf(visits.live({ aggregates: { n: { count: 'left' } } })).toEqualTypeOf<LiveQuery<{ n: number }>>();
  expectTypeOf(visits.watch()).toEqualTypeOf<Watch<Visit>>();
}

export async function writes(): Promise<void> {
  const inserted = await visits.insert({ clinic: 'a', patient: 'Ada', ward: undefined });
  expectTypeOf(inserted.row).toEqualTypeOf<{ clinic: string; id: number }>();
  expectTypeOf((await visits.upsert({ clinic: 'a', patient: 'Ada' })).row).toEqualTypeOf(inserted.row);
  expectTypeOf(await visits.update(key, { ward: 1 })).toEqualTypeOf<WriteResult>();
  expectTypeOf((await visits.max(key, { left: now }, { returning: true })).row).toEqualTypeOf<Visit>();
  const claimed = await visits.updateWhere({ ward: null }, { ward: 1 }, { add: { fee: 1 }, returning: ['at'] });
  expectTypeOf(claimed.rows).toEqualTypeOf<readonly { at: Date }[]>();
  expectTypeOf(await visits.deleteWhere({})).not.toHaveProperty('rows');
  const { returned } = await tenant.transaction((tx) => ({
    paid: tx.table(visitsTable).increment(key, { fee: 1 }, { returning: ['fee'] }),
    purged: tx.table(visitsTable).deleteWhere({ at: { lt: now } }),
  }));
  expectTypeOf(returned.paid.row).toEqualTypeOf<{ fee: number }>();
  expectTypeOf(returned.purged.more).toEqualTypeOf<boolean>();
  expectTypeOf(await tenant.transaction((tx) => tx.table('t').delete(key))).toEqualTypeOf<TransactionResult>();
}

export async function bigints(): Promise<void> {
  const db = await connect({ endpoints: [], ints: 'bigint' });
  expectTypeOf(db).toExtend<Database>();
  expectTypeOf(db.tenant(1)).toExtend<Tenant>();
  expectTypeOf(db.tenant(1).table('t')).toEqualTypeOf<Table>();
  const row = await db
    .tenant(1)
    .table(visitsTable)
    .get(key, { select: ['ward', 'fee', '$version'] });
  expectTypeOf(row).toEqualTypeOf<{ ward: bigint | null; fee: number; $version: number } | null>();
  const { returned } = await db.tenant(1).transaction((tx) => tx.table(visitsTable).delete(key, { returning: ['id'] }));
  expectTypeOf(returned.row).toEqualTypeOf<{ id: bigint }>();
}

export async function untypedTables(): Promise<void> {
  const table = tenant.table('visits');
  await table.insert({ at: now }, { expiresAt: now });
  await table.query({ where: { at: { in: [now] }, or: [{ left: { lt: now } }] }, at: now });
  expectTypeOf((await table.update({ at: now }, { left: now }, { returning: true })).row).toEqualTypeOf<Row>();
  const declared = tenant.table<{ id: number; n: number }>('counters');
  expectTypeOf((await declared.increment({ id: 1 }, { n: 1 }, { returning: ['n'] })).row).toEqualTypeOf<{
    n: number;
  }>();
}

export async function releasedPrograms<R extends object>(table: Table<R>, row: RowInput<R>, set: Columns<R>) {
  const [options, query, watch] = [{}, {}, {}] as [RowWriteOptions, TableQuery, TableWatchOptions];
  expectTypeOf(await table.upsert(row, options)).toEqualTypeOf<WriteResult>();
  await table.update(set, set, options);
  await tenant.transaction((tx) => tx.table<R>('t').insert(row).delete(set));
  await table.query(query);
  table.watch(watch);
  expectTypeOf(tenant.table(JSON.parse('"t"'))).toEqualTypeOf<Table>();
  expectTypeOf(await connect(JSON.parse('{}'))).toEqualTypeOf<Database>();
  expectTypeOf<Awaited<ReturnType<typeof connect>>>().toEqualTypeOf<Database>();
  expectTypeOf<ReturnType<Tenant['table']>>().toHaveProperty('insert');
  const clients = [await connect({ endpoints: [], ints: 'bigint' })];
  clients.push(await connect({ endpoints: [] }));
  // @ts-expect-error: a misspelled option
  await connect({ endpoints: [], ints: 'bigint', timeout: 1 });
}

export function releasedTestDoubles(write: () => Promise<WriteResult>) {
  const table: Pick<Table<{ id: number }>, 'insert' | 'update' | 'upsert' | 'delete'> = {
    insert: write,
    update: write,
    upsert: write,
    delete: write,
  };
  const owner: Pick<Tenant, 'transaction'> = { transaction: async () => ({ ...(await write()), results: [] }) };
  return { table, owner };
}

// A test double that is built by spreading another keeps its writes.
type Doubles = [TypedTable<typeof visitsTable>, TypedTransactionTable<typeof visitsTable>];
export const spreadDoubles = ([table, inTransaction]: Doubles): Doubles => [{ ...table }, { ...inTransaction }];
