import { expect, test } from 'vitest';
import { clientOf, createTable, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { movingCluster } from './moving-cluster.ts';

test.each([
  { moved: 0, down: 2 },
  { moved: 2, down: 0 },
])('replica $down finds replica $moved, which moved while it was down, and remembers', async ({ moved, down }) => {
  const cluster = await movingCluster();
  await Promise.all([cluster.stop(down), cluster.stop(moved)]);
  cluster.move(moved);
  await cluster.start(moved);
  await until('replica 1 has learned it', () => cluster.log(1)?.includes('a replica has a new address') === true);
  await cluster.stop(1);
  await cluster.start(down);
  await until('it has learned it too', () => cluster.log(down)?.includes('a replica has a new address') === true);
  await cluster.stop(down);
  await Promise.all([cluster.start(down), cluster.start(1)]);
  await cluster.connected();
  expect(`${cluster.log(down)}${cluster.log(1)}`).not.toContain('a replica has a new address');
});

test('all nodes move one after the other', async () => {
  const cluster = await movingCluster();
  const table = await createTable(await clientOf([0, 1, 2].map(cluster.node)));
  for (const id of [2, 0, 1]) {
    await cluster.stop(id);
    await cluster.recover(id);
    await cluster.start(id);
    await cluster.connected();
    await table.insert({ id });
  }
  expect((await table.query()).rows).toHaveLength(3);
});

test.each([0, 2])('the replaced machine of replica %i redirects no node when it runs again', async (id) => {
  const cluster = await movingCluster();
  const old = cluster.node(id);
  await cluster.stop(id);
  await cluster.recover(id);
  await cluster.start(id);
  await cluster.connected();
  await until('replica 1 has learned it', () => cluster.log(1)?.includes('a replica has a new address') === true);
  await cluster.stop(id);
  const lines: string[] = [];
  await serve(old, (_level, message) => lines.push(message));
  await until('it is refused', () => lines.some((line) => line.includes('another machine has replaced')));
  const { replicas } = JSON.parse((await cluster.run('status', '--json')).out);
  expect(replicas[id]).toMatchObject({ reachable: false, endpoint: cluster.node(id).endpoint });
  await cluster.start(id);
  await cluster.connected();
  expect(cluster.log(1)?.match(/a replica has a new address/g)).toHaveLength(1);
});

test('two nodes that move at once find each other through the third', async () => {
  const cluster = await movingCluster();
  await Promise.all([cluster.stop(0), cluster.stop(2)]);
  for (const id of [0, 2]) cluster.move(id);
  await Promise.all([cluster.start(0), cluster.start(2)]);
  await cluster.connected();
});
