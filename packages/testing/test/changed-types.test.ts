import { defineSchema } from '@kimberlite/client';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { collect } from '../../client/test/tenant-fixture.ts';
import { startDatabase, type TestDatabase } from '../src/index.ts';
import { table } from './migration-fixture.ts';

const key = { id: 1 };
const uuid = 'abcdef00-0000-7000-8000-000000000000';
const mismatch = { code: 'TypeMismatch', outcome: 'not-applied', details: { table: 't', column: 'n' } };
const functions = defineFunctions({
  read: query(z.string(), ({ tx }, type) => {
    const handle = tx.table(table('t', { n: type }));
    return [handle.get(key).n, handle.query({ select: ['n'] }).rows[0].n];
  }),
  touch: mutation(
    z.string(),
    ({ tx }, type) => tx.table(table('t', { n: type })).delete(key, { returning: true }).row.n,
  ),
  set: mutation(z.any(), ({ tx }, [type, n]) => void tx.table(table('t', { n: type })).update(key, { n })),
});

let db: TestDatabase;
let tenants = 0;
beforeAll(async () => {
  db = await startDatabase({ functions, onLog: () => {} });
});
afterAll(() => db.close());

/** A table whose column `n` has the stored type, and a handle that defines it otherwise. */
async function create(defined: string, stored: string, ...values: unknown[]) {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `t${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.createTable('t', { columns: { id: 'int', n: stored }, primaryKey: ['id'] });
  await tenant.table('t').insertMany(values.map((n, i) => ({ id: i + 1, n })));
  const definition = table('t', { n: defined });
  return { tenant, tenantId, definition, handle: tenant.table(definition) };
}

/** The same, but the column has replaced one of the defined type. */
async function start(defined: string, stored: string, ...values: unknown[]) {
  const created = await create(defined, defined);
  const { tenant } = created;
  await tenant.alterTable('t', { drop: ['n'] });
  const { position } = await tenant.alterTable('t', { add: { n: stored.replace(/\??$/, '?') } });
  await tenant.table('t').insertMany(values.map((n, i) => ({ id: i + 1, n })));
  return { position, ...created };
}

const first = async <T>(stream: AsyncIterable<T>): Promise<T | undefined> => {
  for await (const each of stream) return each;
  return undefined;
};

it.each([
  ['text', 'text?', null, null],
  ['int', 'float', 1.5, 1.5],
  ['uuid', 'text', uuid.toUpperCase(), uuid.toUpperCase()],
  ['decimal', 'text', '19.90', '19.90'],
  ['timestamp', 'int', 5_000, new Date(5)],
  ['timestamp', 'float', 5_000, new Date(5)],
  ['int', 'timestamp', 5_007, 5_007],
  ['json', 'timestamp', 5_007, 5_007],
])('in a table that never changed, every route reads %s from the %s %s', async (defined, stored, value, n) => {
  const { tenant, tenantId, handle } = await create(defined, stored, value);
  // Each route gets its own definition, so that none relies on what another has learnt.
  const fresh = () => table('t', { n: defined });
  const listed = (await db.connectAs({ subject: 'listed', role: 'write', tenantId, tables: ['t'] })).tenant(tenantId);
  const rows = [
    await listed.table(fresh()).get(key),
    (await tenant.table(fresh()).query()).rows[0],
    (await first(tenant.table(fresh()).live())).rows[0],
    (await first(handle.watch({ from: 0 }))).after,
    await tenant.transact((tx) => tx.table(fresh()).get(key)),
    (await tenant.table(fresh()).upsert(key, { merge: true, returning: true })).row,
  ];
  expect(rows).toEqual(rows.map(() => ({ id: 1, n })));
  expect(await tenant.functions().read(defined)).toEqual([n, n]);
  expect((await tenant.functions().touch(defined)).result).toEqual(n);
});

it.each([
  ['timestamp', 'int', new Date(5)],
  ['int', 'timestamp', 5_000],
])('in a table that never changed, %s is written to %s and compared with it', async (defined, stored, n) => {
  const { tenant, handle } = await create(defined, stored, 1);
  await handle.insert({ id: 2, n });
  expect((await handle.query({ where: { n: { gte: n } }, orderBy: ['n'] })).rows).toEqual([{ id: 2, n }]);
  expect(await tenant.table('t').get({ id: 2 })).toEqual({ id: 2, n: 5_000 });
});

it.each([
  ['int', 'text', '007'],
  ['text', 'timestamp', 5],
  ['timestamp', 'text', '2030-01-01'],
])('%s refuses the %s %s also in a table that never changed', async (defined, stored, value) => {
  const { handle } = await create(defined, stored, value);
  for (const read of [() => handle.get(key), () => first(handle.watch({ from: 0 }))])
    await expect(read()).rejects.toMatchObject(mismatch);
});

it('a loose column does not excuse another that is altered later', async () => {
  const { tenant } = await create('int', 'int', 1);
  await tenant.alterTable('t', { add: { city: 'text?' } });
  const handle = tenant.table(table('t', { n: 'int', city: 'text' }));
  const row = { id: 1, n: 1, city: null };
  const streams = [handle.watch(), handle.live()].map((each) => each[Symbol.asyncIterator]());
  const changed = streams[0].next();
  expect([await handle.get(key), (await streams[1].next()).value.rows]).toEqual([row, [row]]);
  await handle.update(key, { n: 1 });
  expect((await changed).value.after).toEqual(row);
  await tenant.alterTable('t', { change: { n: { nullable: true } } });
  expect(await handle.get(key)).toEqual(row);
  await tenant.table('t').update(key, { n: null });
  await expect(handle.get(key)).rejects.toMatchObject(mismatch);
  for (const stream of streams) await expect(stream.next()).rejects.toMatchObject(mismatch);
  await expect(tenant.functions().read('int')).rejects.toThrow('column "n"');
});

it.each([
  ['int', 'decimal', '9007199254740993', 9007199254740993n],
  ['float', 'decimal', '0.0000001', 1e-7],
  ['decimal', 'float', 1e21, '1000000000000000000000'],
  ['text', 'int', 9007199254740993n, '9007199254740993'],
])('%s reads the %s %s exactly', async (defined, stored, value, n) => {
  const { handle } = await start(defined, stored, value);
  expect([await handle.get(key), ...(await handle.query().then(({ rows }) => rows))]).toEqual([
    { id: 1, n },
    { id: 1, n },
  ]);
});

it.each([
  ['int', 'decimal', '1.5'],
  ['int', 'float', 1.5],
  ['int', 'float', 1e300],
  ['int', 'text', '007'],
  ['int', 'int?', null],
  ['float', 'int', 9007199254740993n],
  ['float', 'decimal', '0.10000000000000000001'],
  ['float', 'text', ''],
  ['decimal', 'text', 'free'],
  ['uuid', 'text', uuid.toUpperCase()],
  ['bool', 'text', 'false'],
  ['text', 'bytes', 'AAAA'],
  ['bytes', 'text', 'AAAA'],
  ['json', 'timestamp', 5],
  ['timestamp', 'float', 5],
])('%s refuses to read the %s %s', async (defined, stored, value) => {
  const { handle, position } = await start(defined, stored, value);
  await expect(handle.get(key)).rejects.toMatchObject(mismatch);
  await expect(handle.query({ select: ['n'] })).rejects.toMatchObject(mismatch);
  await expect(collect(handle.watch({ from: position }))).rejects.toMatchObject(mismatch);
  expect(await handle.get(key, { select: ['id'] })).toEqual(key);
});

it.each([
  ['text', '007', 'decimal'],
  ['text', uuid.toUpperCase(), 'uuid'],
  ['text', 'AAAA', 'bytes'],
  ['text', '2030-01-01', 'timestamp'],
  ['decimal', '19.90', 'text'],
  ['uuid', uuid.toUpperCase(), 'text'],
  ['int', 5, 'timestamp'],
  ['timestamp', new Date(5), 'int'],
])('no route writes the %s %s to a column of %s', async (defined, n, stored) => {
  const { tenant, tenantId, definition, handle } = await start(defined, `${stored}?`, null);
  const write = (tx): void => void tx.table(definition).update(key, { n });
  const writes = [
    async () =>
      (await db.connectAs({ subject: 'first call', role: 'write' }))
        .tenant(tenantId)
        .table(definition)
        .update(key, { n }),
    async () =>
      (await db.connectAs({ subject: 'listed', role: 'write', tenantId, tables: ['t'] }))
        .tenant(tenantId)
        .transact(write, { idempotencyKey: 'k' }),
    () => handle.upsert({ id: 1, n }),
    () => handle.load([{ id: 2, n }]),
    () => handle.updateWhere({}, { n }),
    () => tenant.transaction(write),
    () => tenant.transact(write),
    () => tenant.schedule('later', { afterMs: 0 }, write),
    () => tenant.transaction((tx) => tx.schedule('later', { afterMs: 0 }, write)),
  ];
  for (const run of writes) await expect(run()).rejects.toMatchObject(mismatch);
  await expect(tenant.functions().set([defined, n])).rejects.toThrow('column "n"');
  expect((await tenant.table('t').query()).rows).toEqual([{ id: 1, n: null }]);
});

it.each([
  ['decimal', 'text'],
  ['text', 'decimal'],
  ['text', 'int'],
])('%s is not ordered as %s', async (defined, stored) => {
  const { tenant, definition, handle } = await start(defined, stored, '9', '10');
  const where = { n: { gte: '10' } };
  const calls = [
    () => handle.query({ select: ['id'], where: { or: [where] } }),
    () => handle.query({ select: ['id'], orderBy: [{ column: 'n' }] }),
    () => handle.query({ aggregates: { most: { max: 'n' } } }),
    () => handle.query({ groupBy: ['n'] }),
    () => handle.max(key, { n: '10' }),
    () => handle.deleteWhere(where),
    () => collect(handle.watch({ where })),
    () => tenant.transaction((tx) => tx.table(definition).require(key, { where }).delete(key)),
  ];
  for (const run of calls) await expect(run()).rejects.toMatchObject(mismatch);
  expect((await handle.query({ where: { n: '10' } })).rows).toEqual([{ id: 2, n: '10' }]);
});

it('aggregates have the defined types, and decimals are not added as floats', async () => {
  const aggregates = { sum: { sum: 'n' }, avg: { avg: 'n' }, max: { max: 'n' } };
  const { handle: ints } = await start('int', 'decimal', '1', '1', '2');
  expect((await ints.query({ aggregates })).rows).toEqual([{ sum: 4, avg: expect.closeTo(4 / 3, 12), max: 2 }]);
  const { handle: decimals } = await start('decimal', 'float', 0.1, 0.2);
  await expect(decimals.query({ aggregates: { sum: { sum: 'n' } } })).rejects.toMatchObject(mismatch);
  await expect(decimals.increment(key, { n: 0.2 })).rejects.toMatchObject(mismatch);
});

it('related rows and paths are converted and checked', async () => {
  const { tenant, definition } = await start('int', 'text', '100');
  const child = table('child', {}, { references: { parent: { columns: ['id'], table: 't' } } });
  await tenant.migrate(child);
  const children = tenant.table(defineSchema({ definition, child }).child);
  await children.insert(key);
  expect((await children.query({ select: ['parent.n'], with: { parent: true } })).rows).toEqual([
    { 'parent.n': 100, parent: { id: 1, n: 100 } },
  ]);
  const where = { n: { lt: '99' } };
  for (const query of [
    { orderBy: ['parent.n'] },
    { where: { parent: { some: where } } },
    { with: { parent: { where } } },
  ])
    await expect(children.query(query)).rejects.toMatchObject(mismatch);
});

it('a watch and a live query end when their condition changes its meaning', async () => {
  const { tenant, handle } = await create('decimal', 'decimal', '9', '10');
  const where = { n: { gte: '10' } };
  const streams = [handle.watch({ where, from: 0 }), handle.live({ where })].map((each) =>
    each[Symbol.asyncIterator](),
  );
  for (const stream of streams) await stream.next();
  await tenant.alterTable('t', { change: { n: { type: 'text' } } });
  for (const stream of streams) await expect(stream.next()).rejects.toThrow('column "n"');
});

it('a retry is a replay, whatever its definition', async () => {
  const { tenant, handle } = await start('int', 'int', 1);
  const options = { idempotencyKey: 'once' };
  await tenant.table('t').increment(key, { n: 1 }, options);
  expect(await handle.increment(key, { n: 1 }, options)).toMatchObject({ isReplay: true });
});

it('types are validated, and may name only the tables of the token', async () => {
  const { tenantId } = await start('int', 'int', 1);
  for (const types of [1, { t: 1 }, { t: { n: -1 } }, { t: { n: 'int' } }])
    await expect(db.query({ tenantId, table: 't', types })).rejects.toMatchObject({ code: 'InvalidCommand' });
  const limited = await db.connectAs({ subject: 'ada', role: 'write', tenantId, tables: ['t'] });
  const call = { tenantId, table: 't', types: { secret: { n: 0 } } };
  for (const run of [
    () => limited.query(call),
    () => limited.exec({ type: 'Delete', key, ...call }),
    () => collect(limited.watch(call)),
  ])
    await expect(run()).rejects.toMatchObject({ code: 'PermissionDenied' });
});
