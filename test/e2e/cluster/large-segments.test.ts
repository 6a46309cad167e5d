import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { listPack } from '@kimberlite/log';
import { nodeHasher } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

const at = { tenantId: 1, table: 't' } as const;
// The rows reach the limit of returned bytes, and a remembered outcome packs each `0,` into nine bytes.
const list = new Array(116_500).fill(0);
const commands = [1, 2].map((id) => ({ type: 'Update', ...at, key: { id }, set: { n: 1 }, returning: ['list'] }));
const remembered = { type: 'Transaction', tenantId: 1, commands, idempotencyId: 'large' };

const segmentSizes = (dataDir: string): number[] =>
  readdirSync(dataDir)
    .filter((file) => file.startsWith('pack-'))
    .flatMap((file) => listPack(readFileSync(join(dataDir, file)), nodeHasher) ?? [])
    .map(({ lengthBytes }) => lengthBytes);

test('a segment of over 2 MiB reaches a new node, and is read from packs after a restart', async () => {
  const cluster = await clusterForTest();
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', n: 'int', list: 'json' }, primaryKey: ['id'] });
  for (const id of [1, 2]) await db.exec({ type: 'Insert', ...at, row: { id, n: 0, list } });
  const first = await db.exec(remembered);
  await db.exec({ type: 'Checkpoint' });
  await until('a checkpoint', async () => (await cluster.statuses()).every((row) => row?.checkpoint > 0));

  const lost = ((await cluster.primary()) + 1) % 3;
  const { dataDir, config } = cluster.member(lost);
  await cluster.signal(lost, 'SIGKILL');
  rmSync(dataDir, { recursive: true });
  const recover = ['recover', '--config', config, '--old-machine-is-gone', '--endpoints', cluster.endpoints.join()];
  expect(await cli(recover)).toMatchObject({ code: 0 });
  cluster.start(lost);
  await cluster.converged();
  const [, fetchedBytes] = [...cluster.log(lost).matchAll(/"fetchedBytes":(\d+)/g)].at(-1);
  expect(Number(fetchedBytes)).toBeGreaterThan(2 ** 21);
  expect(await cluster.metric(lost, 'kimberlite_segments_fetched_total')).toBeGreaterThan(0);

  await Promise.all([0, 1, 2].map((replica) => cluster.signal(replica, 'SIGKILL')));
  expect(Math.max(...segmentSizes(dataDir))).toBeGreaterThan(2 ** 21);
  cluster.startAll();
  await cluster.converged();
  const again = await db.exec(remembered);
  expect(again.isReplay).toBe(true);
  expect(JSON.stringify(again.result) === JSON.stringify(first.result)).toBe(true);
  expect(JSON.stringify(again.result).length).toBeGreaterThan(4 * list.length);
  await cluster.converged();
  expect((await cluster.statuses()).map((row) => row.damageFound)).toEqual([0, 0, 0]);
});
