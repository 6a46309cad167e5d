import { Database } from '@kimberlite/client';
import { expect, it, vi } from 'vitest';
import { useCluster } from './cluster-fixture.ts';

const { cli, exec, createTable, importFile, rows } = useCluster();

const columns = { id: { type: 'int', generated: 'id' }, at: { type: 'timestamp', generated: 'now' }, v: 'text?' };
const table = 't';

/** A table that has generated the ids 1 to 3, and holds only the first. */
async function withDeletedRows(): Promise<void> {
  await createTable(columns);
  await exec(
    { type: 'InsertMany', table, rows: [{}, {}, {}] },
    { type: 'DeleteWhere', table, where: { id: { gt: 1 } } },
  );
}

it('exec prints returned rows as JSON', async () => {
  await createTable({ id: 'int', n: 'int', data: 'bytes' });
  await exec({ type: 'Insert', table, row: { id: 1, n: '9007199254740992', data: 'AAE=' } });
  const command = JSON.stringify({
    type: 'Increment',
    tenantId: 1,
    table,
    key: { id: 1 },
    add: { n: 1 },
    returning: true,
  });
  expect((await cli(['exec', command])).out).toContain('{"row":{"id":1,"n":"9007199254740993","data":"AAE="}}');
});

it('export and import keep generated columns and the last id, also while ids are being generated', async () => {
  await withDeletedRows();
  const before = await rows();
  const { query } = Database.prototype;
  const busy = vi.spyOn(Database.prototype, 'query').mockImplementation(async function (this: Database, ...args) {
    if (args[0].table === '$tables') {
      const at = { tenantId: 1, table };
      await this.exec([
        { type: 'Insert', ...at, row: { v: 'passing' } },
        { type: 'DeleteWhere', ...at, where: { v: 'passing' } },
      ]);
    }
    return query.apply(this, args);
  });
  expect((await cli(['export', '--out', 'all.jsonl'])).code).toBe(0);
  busy.mockRestore();
  await exec({ type: 'Insert', table, row: {} });
  const next = (await rows())[1]?.['id'];
  await exec({ type: 'DeleteTenant' });
  expect((await cli(['import', 'all.jsonl'])).code).toBe(0);
  await exec({ type: 'Insert', table, row: {} });
  expect(await rows()).toMatchObject([...before, { id: next }]);
});

it('import numbers rows after the last generated id, and leaves the timestamp to the cluster', async () => {
  await withDeletedRows();
  expect((await importFile('v\na', '--append')).code).toBe(0);
  expect(await rows()).toMatchObject([{ id: 1 }, { id: 4, v: 'a' }]);
  await exec({ type: 'DeleteWhere', table, where: {} });
  await importFile('v\nb');
  await importFile('v\nb\nc', '--resume');
  expect(await rows()).toMatchObject([
    { id: 5, v: 'b' },
    { id: 6, v: 'c' },
  ]);
});

it('import reads the timestamps of InsertMany as it does those of Insert', async () => {
  await createTable(columns);
  const command = { type: 'InsertMany', tenantId: 1, table, rows: [{ at: '1970-01-01 00:00:01+00' }] };
  expect((await cli(['import', '-'], { stdin: JSON.stringify(command) })).code).toBe(0);
  expect(await rows()).toMatchObject([{ id: 1, at: 1_000_000 }]);
});

it('describe shows generated columns', async () => {
  await createTable(columns);
  expect((await cli(['describe', table, '--tenant', '1'])).out).toMatch(/id .*generated id.*at .*commit time/s);
});
