import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { expect, test, vi } from 'vitest';
import { Fixtures, unpackDirectory } from '../../compat/release/fixtures.ts';
import { releases } from '../../compat/release/releases.ts';
import { createTable, formatSmall } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { cliJson, filesHolding, planErasure } from './fixture.ts';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 120_000 });

const secret = 'MarkerValue';
const at = { tenantId: 7, table: 'people' };
const create = { type: 'CreateTenant', tenantId: 7, name: secret } as const;
const insert = { type: 'Insert', ...at, row: { id: secret } } as const;
const quoting = [insert, { type: 'Query', ...at }, { ...create, idempotencyId: 'again' }] as const;
const erase = [{ type: 'DeleteTenant', tenantId: 7 }, { type: 'Checkpoint' }, { type: 'Compact' }] as const;

const checkpointsIn = (path: string) => readdirSync(path).filter((name) => name.startsWith('checkpoint-'));

/** Leaves the secret in the log, a checkpoint, an idempotency window, and an open and an abandoned session. */
async function nodesWithSecret(count: number) {
  const nodes = await planErasure(count);
  for (const id of nodes.ids) await formatSmall(nodes.config(id));
  await Promise.all(nodes.ids.map(nodes.start));
  const [db, open, abandoned] = [await nodes.client(), await nodes.client(), await nodes.client()];
  await db.exec([create, { type: 'CreateTable', ...at, columns: { id: 'text' }, primaryKey: ['id'] }, insert]);
  for (const client of [open, abandoned]) await client.exec(quoting);
  await abandoned.close();
  await db.exec({ type: 'Checkpoint' });
  return { nodes, db };
}

async function eraseInOneBatch(db: Database): Promise<number> {
  const last = (await db.exec([...quoting, ...erase])).at(-1);
  if (last?.ok !== true) throw new Error('Compact was rejected');
  return last.op;
}

test('a single node that stops after Compact gives a clean backup, and erases after its restart', async () => {
  const { nodes, db } = await nodesWithSecret(1);
  const op = await eraseInOneBatch(db);
  await nodes.stop(0);
  const backup = join(nodes.path, 'backup');
  const { stateHash } = await cliJson('backup', nodes.dataDir(0), backup);
  expect(filesHolding(backup, secret)).toEqual([]);
  await nodes.start(0);
  await nodes.hasErased(0, op);
  expect(filesHolding(nodes.dataDir(0), secret)).toEqual([]);
  expect(checkpointsIn(nodes.dataDir(0))).toHaveLength(2);
  expect(await cliJson('verify', nodes.dataDir(0))).toMatchObject({ stateHash });
});

test('three nodes erase while another tenant writes, and one that was down erases when it returns', async () => {
  const { nodes, db } = await nodesWithSecret(3);
  const table = await createTable(await nodes.client());
  await nodes.stop(2);
  const load = { rows: 0, isOn: true };
  const writing = (async () => {
    while (load.isOn) await table.insert({ id: load.rows++ });
  })();
  const { op } = await db.exec(erase[0]);
  for (const command of erase.slice(1)) await db.exec(command);
  for (const id of [0, 1]) await nodes.hasErased(id, op);
  load.isOn = false;
  await writing;
  await nodes.start(2);
  await nodes.hasErased(2, op);
  expect(nodes.ids.flatMap((id) => filesHolding(nodes.dataDir(id), secret))).toEqual([]);
  for (const id of [0, 2]) await cliJson('verify', nodes.dataDir(id));
  expect((await db.query({ tenantId: 1, table: 't', aggregates: { n: 'count' } })).rows).toEqual([{ n: load.rows }]);
});

test('five idle voters and a standby erase', async () => {
  const { nodes, db } = await nodesWithSecret(5);
  const standby = await nodes.addStandby();
  const ids = [...nodes.ids, standby];
  await until('the standby has the data', () => checkpointsIn(nodes.dataDir(standby)).length > 0, 120_000);
  const op = await eraseInOneBatch(db);
  for (const id of ids) await nodes.hasErased(id, op);
  expect(ids.flatMap((id) => filesHolding(nodes.dataDir(id), secret))).toEqual([]);
});

test('data written by release 7291178 is erased, including a tenant that it deleted', async () => {
  const nodes = await planErasure(1);
  const directory = nodes.dataDir(0);
  unpackDirectory(new Fixtures(releases[0]).text('directory.txt'), directory);
  expect(filesHolding(directory, 'DeleteTenant')).not.toEqual([]);
  await nodes.start(0);
  const db = await nodes.client();
  await nodes.hasErased(0, (await db.exec({ type: 'Compact' })).op);
  expect(filesHolding(directory, 'DeleteTenant')).toEqual([]);
  expect(filesHolding(directory, 'Zoë')).not.toEqual([]);
  await nodes.hasErased(0, await eraseInOneBatch(db));
  expect(['Zoë', 'Grace', 'clinic'].flatMap((text) => filesHolding(directory, text))).toEqual([]);
  await cliJson('verify', directory);
});
