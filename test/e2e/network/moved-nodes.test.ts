import { join } from 'node:path';
import { requestAction } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { clientOf, createTable } from '../../support/nodes.ts';
import { movingCluster } from './moving-cluster.ts';

test('two nodes move one after the other, the second by recovery, and everything follows', async () => {
  const cluster = await movingCluster();
  const table = await createTable(await clientOf([0, 1, 2].map(cluster.node)));
  await table.insert({ id: 1 });
  await cluster.stop(0);
  cluster.move(0);
  await cluster.start(0);
  await cluster.connected();
  // The configurations of replicas 0 and 1 each have the other's old address.
  await cluster.stop(1);
  await cluster.recover(1);
  await cluster.start(1);
  await cluster.connected();

  const through = cluster.node(2).endpoint;
  const status = JSON.parse((await cliInProcess(['status', '--json', '--endpoints', through])).out);
  expect(status.replicas).toMatchObject(
    [0, 1, 2].map(cluster.node).map(({ endpoint, admin }) => ({ via: endpoint, adminUrl: admin })),
  );
  for (const [from, to] of [
    [2, 0],
    [0, 1],
  ] as const) {
    const request = { cluster: status.cluster, replica: to, route: '/members/2/promote?dryRun' };
    const forwarded = await requestAction({ ...request, endpoint: cluster.node(from).endpoint });
    expect(forwarded).toMatchObject({ type: 'answered' });
  }
  expect((await cluster.run('transfer', '--to', '0')).code).toBe(0);
  await table.insert({ id: 2 });
  await cluster.stop(2);
  await table.insert({ id: 3 });
  const backup = await cluster.run('backup', join(cluster.directory, 'backup'));
  expect(backup.code, backup.err).toBe(0);
}, 120_000);
