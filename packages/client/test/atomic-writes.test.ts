import { describe, expect, it } from 'vitest';
import { defineTable, type TransactionBuilder } from '../src/index.ts';
import { startTenant } from './tenant-fixture.ts';

const jobsTable = defineTable('jobs', {
  columns: {
    id: { type: 'int', generated: 'id' },
    created: { type: 'timestamp', generated: 'now' },
    priority: { type: 'int', default: 0 },
    cost: { type: 'float', default: 2 },
    worker: 'text?',
  },
  primaryKey: ['id'],
});

describe.each(['typed', 'untyped'])('writes to a %s table', (kind) => {
  const definition = kind === 'typed' ? jobsTable : ('jobs' as unknown as typeof jobsTable);

  async function start(options?: Parameters<typeof startTenant>[0]) {
    const fixture = await startTenant(options);
    await fixture.tenant.migrate([jobsTable]);
    const jobs = fixture.tenant.table(definition);
    const inserted = await jobs.insertMany([{ priority: 1 }, { priority: 3 }, { priority: 2 }]);
    return { ...fixture, jobs, inserted };
  }

  it('return generated ids and the columns that were asked for', async () => {
    const { jobs, inserted } = await start();
    expect(inserted).toMatchObject({ count: 3, rows: [{ id: 1 }, { id: 2 }, { id: 3 }] });
    const { row, position, timestamp } = await jobs.insert({}, { returning: ['id', 'created', '$version'] });
    const created = kind === 'typed' ? new Date(timestamp / 1000) : timestamp;
    expect(row).toEqual({ id: 4, created, $version: position });
    const returning = ['worker'] as const;
    expect((await jobs.update({ id: 4 }, { worker: 'a' }, { returning })).row).toEqual({ worker: 'a' });
    expect((await jobs.upsert({ id: 4, worker: 'b' }, { returning })).row).toEqual({ worker: 'b' });
    expect((await jobs.delete({ id: 4 }, { returning })).row).toEqual({ worker: 'b' });
  });

  it('increment, lower and raise a column, under a guard', async () => {
    const { jobs } = await start();
    const key = { id: 1 };
    const returning = ['priority', 'worker'] as const;
    await Promise.all(Array.from({ length: 20 }, () => jobs.increment(key, { priority: 1 })));
    const lowered = await jobs.min(key, { priority: 30 }, { set: { worker: 'a' }, returning });
    expect(lowered.row).toEqual({ priority: 21, worker: 'a' });
    expect((await jobs.max(key, { priority: 30 }, { returning })).row.priority).toBe(30);
    const overdraft = jobs.increment(key, { priority: -31 }, { where: { priority: { gte: 31 } } });
    await expect(overdraft).rejects.toMatchObject({ code: 'PreconditionFailed' });
  });

  it('update and delete the first matching rows', async () => {
    const { jobs } = await start();
    const orderBy = [{ column: 'priority', direction: 'desc' }] as const;
    const claimed = await jobs.updateWhere({ worker: null }, { worker: 'a' }, { orderBy, limit: 1, returning: ['id'] });
    expect(claimed).toMatchObject({ count: 1, more: true, rows: [{ id: 2 }] });
    const raised = await jobs.updateWhere({ worker: null }, {}, { add: { priority: 10 }, returning: ['priority'] });
    expect(raised).toMatchObject({ count: 2, more: false, rows: [{ priority: 11 }, { priority: 12 }] });
    expect(await jobs.deleteWhere({ worker: 'b' }, { returning: true })).toMatchObject({ count: 0, rows: [] });
    expect(await jobs.deleteWhere({}, { limit: 2 })).toMatchObject({ count: 2, more: true });
  });

  it('keep their order among other calls, and their result on a retry', async () => {
    const { jobs } = await start();
    const add = () => jobs.increment({ id: 1 }, { priority: 1 }, { idempotencyKey: 'k', returning: ['priority'] });
    const [first, seen, again] = await Promise.all([add(), jobs.get({ id: 1 }), add()]);
    expect([first.row.priority, seen?.priority, again.row.priority, again.isReplay]).toEqual([2, 2, 2, true]);
  });

  it('refuse an option that they would ignore', async () => {
    const { jobs, tenant } = await start();
    const refused = [
      jobs.update({ id: 1 }, { priority: 9 }, { where: { priority: 0 } } as never),
      jobs.increment({ id: 1 }, { priority: 9 }, { add: { cost: 1 } } as never),
      jobs.deleteWhere({ id: 9 }, { where: {} } as never),
      jobs.deleteWhere({}, { limt: 1 } as never),
      jobs.deleteWhere({}, { ifVersion: 1 } as never),
      tenant.transaction((tx) => tx.table(definition).deleteWhere({}, { limt: 1 } as never)),
    ];
    const outcomes = await Promise.allSettled(refused);
    expect(outcomes).toMatchObject(refused.map(() => ({ reason: { code: 'InvalidCommand' } })));
    expect((await jobs.query()).rows.map(({ priority }) => priority)).toEqual([1, 3, 2]);
  });

  it('give their results to the transaction callback that returns them', async () => {
    const { tenant, jobs } = await start();
    const { returned, results } = await tenant.transaction((tx) => {
      const table = tx.table(definition).update({ id: 3 }, { worker: 'a' });
      return {
        raised: table.increment({ id: 1 }, { priority: 1 }, { returning: ['priority'] }),
        added: table.insertMany([{}]),
        taken: table.updateWhere({ worker: null }, { worker: 'b' }, { limit: 1 }),
      };
    });
    expect(returned).toEqual({
      raised: { row: { priority: 2 } },
      added: { count: 1, rows: [{ id: 4 }] },
      taken: { count: 1, more: true },
    });
    expect(results).toEqual([null, ...Object.values(returned)]);
    const remove = (id: number) => (table: ReturnType<typeof tableIn>) => table.delete({ id }, { returning: ['id'] });
    const tableIn = (tx: TransactionBuilder) => tx.table(definition);
    expect((await tenant.transaction((tx) => remove(1)(tableIn(tx)))).returned).toEqual({ row: { id: 1 } });
    expect((await tenant.transaction((tx) => [remove(2)(tableIn(tx))])).returned).toEqual([{ row: { id: 2 } }]);
    expect(await tenant.transaction((tx) => tableIn(tx).delete({ id: 3 }))).not.toHaveProperty('returned');
    expect((await jobs.query()).rows).toHaveLength(1);
  });

  it("return only int columns as bigints with ints: 'bigint'", async () => {
    const { jobs, tenant, inserted } = await start({ ints: 'bigint' });
    expect(inserted).toMatchObject({ count: 3, rows: [{ id: 1n }, { id: 2n }, { id: 3n }] });
    const returning = ['priority', 'cost', '$version'] as const;
    const expected = { priority: 2n, cost: 2, $version: expect.any(Number) };
    expect((await jobs.increment({ id: 1n }, { priority: 1n }, { returning })).row).toEqual(expected);
    const { returned } = await tenant.transaction((tx) => tx.table(definition).deleteWhere({ id: 1 }, { returning }));
    expect(returned.rows).toEqual([expected]);
    const { rows } = await jobs.query({ aggregates: { n: 'count', sum: { sum: 'cost' }, mean: { avg: 'id' } } });
    expect(rows).toEqual([{ n: 2n, sum: 4, mean: 2.5 }]);
  });
});

it('a typed insert returns its key even if the id was given', async () => {
  const { tenant } = await startTenant();
  await tenant.migrate([jobsTable]);
  expect((await tenant.table(jobsTable).insert({ id: 7 })).row).toEqual({ id: 7 });
});

it('ifNotExists and ifExists report whether they changed nothing', async () => {
  const { db, tenant } = await startTenant();
  const [ifNotExists, ifExists] = [{ ifNotExists: true }, { ifExists: true }];
  for (const call of [
    () => db.createTenant({ tenantId: 2, name: 'two' }, ifNotExists),
    () => tenant.createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] }, ifNotExists),
    () => tenant.createIndex('t', 'i', { columns: ['id'] }, ifNotExists),
    () => tenant.createProjection('p', { table: 't', aggregates: { n: 'count' } }, ifNotExists),
    () => tenant.dropProjection('p', ifExists),
    () => tenant.dropIndex('i', ifExists),
    () => tenant.dropTable('t', ifExists),
    () => db.deleteTenant(2, ifExists),
  ]) {
    expect([(await call()).skipped, (await call()).skipped], String(call)).toEqual([false, true]);
  }
  await expect(tenant.dropTable('t')).rejects.toMatchObject({ code: 'TableNotFound' });
});
