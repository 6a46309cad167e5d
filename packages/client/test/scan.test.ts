import { expect, it } from 'vitest';
import { collect, startTenant } from './tenant-fixture.ts';

const ids = Array.from({ length: 10 }, (_, id) => id);

async function start() {
  const fixture = await startTenant();
  await fixture.tenant.createTable('t', { columns: { id: 'int', n: 'int' }, primaryKey: ['id'] });
  const table = fixture.tenant.table<{ id: number; n: number }>('t');
  const { position } = await table.insertMany(ids.map((id) => ({ id, n: id })));
  return { ...fixture, table, position };
}

it.each(['linearizable', 'local'] as const)('a %s scan shows one state while rows change', async (consistency) => {
  const { table } = await start();
  const seen: number[] = [];
  for await (const { id, n } of table.scan({ orderBy: ['n'] }, { pageSize: 3, consistency })) {
    seen.push(n);
    if (id === 0) await table.updateWhere({}, {}, { add: { n: 100 } });
    if (id === 4) await table.delete({ id: 9 });
  }
  expect(seen).toEqual(ids);
});

it.each([0, 2, 3, 7, 10, 20_000])('a limit of %i caps the total, not the page', async (limit) => {
  const { table } = await start();
  const rows = await collect(table.scan({ limit, select: ['id'] }, { pageSize: 3 }));
  expect(rows).toEqual(ids.slice(0, limit).map((id) => ({ id })));
});

it('scans a past state, and groups', async () => {
  const { table, position } = await start();
  await table.deleteWhere({});
  const groups = table.scan({ at: position, groupBy: ['n'], aggregates: { rows: 'count' } }, { pageSize: 4 });
  expect(await collect(groups)).toEqual(ids.map((n) => ({ n, rows: 1 })));
});

it('a projection of several pages fails before its first row, unless snapshot is false', async () => {
  const { tenant } = await start();
  await tenant.createProjection('p', { table: 't', groupBy: ['n'], aggregates: { rows: 'count' } });
  const projection = tenant.table('p');
  await expect(projection.scan({}, { pageSize: 3 }).next()).rejects.toThrow('pass snapshot: false');
  expect(await collect(projection.scan())).toHaveLength(10);
  expect(await collect(projection.scan({}, { pageSize: 3, snapshot: false }))).toHaveLength(10);
});

it('stops when its signal aborts', async () => {
  const { table } = await start();
  const controller = new AbortController();
  const rows = table.scan({}, { pageSize: 1, signal: controller.signal });
  await rows.next();
  controller.abort();
  await expect(rows.next()).rejects.toMatchObject({ code: 'Aborted' });
});

it('refuses a bad limit, a bad page size and a cursor', async () => {
  const { table } = await start();
  await expect(table.scan({ limit: -1 }).next()).rejects.toThrow('limit: must be a non-negative integer');
  await expect(table.scan({}, { pageSize: 0 }).next()).rejects.toThrow('pageSize: must be an integer from 1');
  await expect(table.scan({ cursor: 'x' } as never).next()).rejects.toThrow('does not take cursor');
});
