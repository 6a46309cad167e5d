import { features } from '@kimberlite/base';
import { connect, defineTable } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { migrateCorrecting } from '../src/dev/empty-columns.ts';
import { useCluster } from './cluster-fixture.ts';

const { server, exec, rows } = useCluster();

/** Migrates as `dev` does after a save. */
async function save(columns: object, more = {}, options = {}): Promise<string[]> {
  const client = await connect({ endpoints: [server().endpoint] });
  const tables = [defineTable('t', { columns: { id: 'int', ...columns }, primaryKey: ['id'], ...more })];
  const changes: string[] = [];
  await migrateCorrecting(client, 1, { tables, options }, (change) => changes.push(change)).finally(() =>
    client.close(),
  );
  return changes;
}
const insert = (row: object) => exec({ type: 'Insert', table: 't', row });

test.each([
  [{ titel: 'text?' }, { title: 'text?' }, { title: null }],
  [{ done: 'text?' }, { done: 'bool?' }, { done: null }],
  [{ meat: 'json?' }, {}, {}],
  [{ tgas: { type: 'json', default: [] } }, {}, {}],
  [{ dnoe: { type: 'bool', default: false } }, { done: { type: 'bool', default: false } }, { done: false }],
])('the empty column %j becomes %j', async (mistyped, corrected, row) => {
  await save(mistyped);
  await insert({ id: 1 });
  expect((await save(corrected))[0]).toContain('held no data');
  expect([await rows(), await save(corrected)]).toEqual([[{ id: 1, ...row }], []]);
});

test('its index, reference and check follow it', async () => {
  server().version = features.constraints;
  const saveAs = (name: string) =>
    save(
      { [name]: 'int?' },
      {
        indexes: { byParent: { columns: [name] } },
        references: { above: { columns: [name], table: 't' } },
        checks: { positive: { [name]: { gt: 0 } } },
      },
    );
  await saveAs('praent');
  expect((await saveAs('parent')).join()).toMatch(/create index.*add reference.*add check/);
});

test('an empty table takes another required column or key', async () => {
  await save({ titel: 'text' });
  await save({ title: 'text', at: { type: 'timestamp', generated: 'now' } });
  await expect(insert({ id: 1 })).rejects.toThrow('title');
  await save({ id: 'text', title: 'text' });
  await insert({ id: 'a', title: 'b' });
  await expect(save({ title: 'text' })).rejects.toThrow('Refused');
});

test.each([
  ['text?', ''],
  ['json?', {}],
  [{ type: 'json', default: [] }, [1]],
  [{ type: 'int?', default: 0 }, null],
  [{ type: 'int', default: 0 }, 1],
])('nothing is dropped if a column of %j holds %j', async (type, used) => {
  await save({ empty: 'text?', used: type });
  await insert({ id: 1, used });
  await expect(save({})).rejects.toThrow('its data would be lost');
  expect(await rows()).toEqual([{ id: 1, empty: null, used }]);
});

test('an older module drops nothing', async () => {
  await save({ added: 'text?' }, {}, { version: 2 });
  await expect(save({})).rejects.toThrow('version 2 has migrated');
});
