import { defineTable } from '@kimberlite/client';
import { describe, expect, it, onTestFinished } from 'vitest';
import { collect } from '../../client/test/tenant-fixture.ts';
import { startDatabase } from '../src/index.ts';

const define = (columns: object) =>
  defineTable('people', { columns: { id: 'int', ...columns } as { id: 'int'; fax: 'text?' }, primaryKey: ['id'] });
const nullable = define({ fax: 'text?' });
const required = define({ fax: { type: 'text', default: '' } });
const missing = {
  code: 'ColumnNotFound',
  message: expect.stringMatching(/table "people" has no column "fax".*update the definition/),
  details: { table: 'people', column: 'fax' },
};

async function start(peopleTable = nullable) {
  const db = await startDatabase();
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'test' });
  const tenant = db.tenant(1);
  await tenant.migrate(peopleTable);
  const people = tenant.table(peopleTable);
  await people.insert({ id: 1, fax: 'a' });
  return { tenant, people };
}

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

describe.each([
  ['a required column is dropped', { drop: ['fax'] }, required],
  ['a nullable column is renamed', { rename: { fax: 'phone' } }, nullable],
])('after %s', (_, change, peopleTable) => {
  it('a read of the column fails, and a read of the others works', async () => {
    const { tenant, people } = await start(peopleTable);
    await people.get({ id: 1 });
    await tenant.alterTable('people', change);
    const reads = [
      () => people.get({ id: 1 }),
      () => people.get({ id: 1 }, { select: ['*', '$version'] }),
      () => people.query(),
      () => collect(people.scan()),
      () => first(people.live()),
      () => tenant.transact((tx) => tx.table(peopleTable).get({ id: 1 })),
    ];
    for (const read of reads) await expect(read()).rejects.toMatchObject({ ...missing, outcome: 'not-applied' });
    expect(await people.get({ id: 1 }, { select: ['id'] })).toEqual({ id: 1 });
    expect((await people.query({ aggregates: { n: 'count' } })).rows).toEqual([{ n: 1 }]);
  });

  it('a write that returns the column says whether it took effect', async () => {
    const { tenant, people } = await start(peopleTable);
    await tenant.alterTable('people', change);
    const failure =
      'drop' in change
        ? { ...missing, outcome: 'unknown', message: expect.stringContaining('the write took effect') }
        : { ...missing, outcome: 'not-applied' };
    await expect(people.insert({ id: 2 }, { returning: true })).rejects.toMatchObject(failure);
    const both = tenant.transaction((tx) => {
      tx.table(peopleTable).insert({ id: 3 }, { returning: ['id'] });
      tx.table(peopleTable).insertMany([{ id: 4 }], { returning: true });
    });
    await expect(both).rejects.toMatchObject(failure);
    const { returned } = await tenant.transaction((tx) => tx.table(peopleTable).deleteWhere({}, { returning: ['id'] }));
    expect(returned.rows).toHaveLength('drop' in change ? 4 : 1);
  });

  it('a watch yields the earlier changes and then fails', async () => {
    const { tenant, people } = await start(peopleTable);
    const { position } = await tenant.alterTable('people', change);
    await people.insert({ id: 2 });
    const batches = people.watch({ from: 0 }).batches();
    const { value } = await batches.next();
    expect(value?.changes).toMatchObject([{ after: { id: 1, fax: 'a' } }]);
    expect(value?.position).toBeLessThanOrEqual(position);
    await expect(collect(batches)).rejects.toMatchObject(missing);
  });

  it('a live query of the other columns continues', async () => {
    const { tenant, people } = await start(peopleTable);
    const results = people.live({ select: ['id'] })[Symbol.asyncIterator]();
    await results.next();
    await tenant.alterTable('people', change);
    await people.insert({ id: 2 });
    expect((await results.next()).value?.rows).toEqual([{ id: 1 }, { id: 2 }]);
    await results.return(undefined);
  });
});

it('a row lacks a nullable column that is not added yet, and can be written back', async () => {
  const { tenant } = await start();
  const newer = define({ email: 'text?' });
  const people = tenant.table(newer);
  const rows = [
    await people.get({ id: 1 }),
    await first(people.scan()),
    (await first(people.live()))?.rows[0],
    (await first(people.watch({ from: 0 })))?.after,
    await tenant.transact((tx) => tx.table(newer).get({ id: 1 })),
  ];
  rows.push((await people.upsert(rows[0], { returning: true })).row);
  for (const row of rows) expect(row).toStrictEqual({ id: 1, fax: 'a' });
});

it('a running watch fails when a nullable column is renamed', async () => {
  const { tenant, people } = await start();
  const changes = people.watch({ from: 0 })[Symbol.asyncIterator]();
  await changes.next();
  await tenant.alterTable('people', { rename: { fax: 'phone' } });
  await people.insert({ id: 2 });
  await expect(changes.next()).rejects.toMatchObject(missing);
});

it('an older version does not add an empty column in place of a renamed one', async () => {
  const { tenant, people } = await start(required);
  await tenant.alterTable('people', { rename: { fax: 'phone' } });
  expect(await tenant.migrate(required, { extraColumns: 'keep' })).toMatchObject({
    changes: [],
    kept: [expect.stringContaining('fax')],
  });
  await expect(people.get({ id: 1 })).rejects.toMatchObject(missing);
  const both = define({ phone: required.columns.fax, fax: 'int?' });
  expect((await tenant.migrate(both, { extraColumns: 'keep' })).changes).toEqual(['add column people.fax int?']);
});

describe('a change that is older than a column', () => {
  it('shows the default or null', async () => {
    const { tenant } = await start();
    const since = new Date(0);
    const wider = define({
      fax: 'text?',
      age: 'int?',
      since: { type: 'timestamp', default: since },
      fee: { type: 'decimal', default: '1.50' },
    });
    await tenant.migrate(wider);
    const change = await first(tenant.table(wider).watch({ from: 0 }));
    expect(change?.after).toEqual({ id: 1, fax: 'a', age: null, since, fee: '1.5' });
  });

  it('fails if the column may have had another name', async () => {
    const { tenant } = await start();
    await tenant.alterTable('people', { rename: { fax: 'phone' } });
    const watch = tenant.table(define({ phone: 'text?' })).watch({ from: 0 });
    await expect(first(watch)).rejects.toThrow(/older than the column "phone".*read the table again/);
  });
});
