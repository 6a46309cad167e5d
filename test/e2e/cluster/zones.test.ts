import { type NodeConfig, startNode } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { cliInProcess } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, createLayout, createTable, formatSmall, planNode } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';

test('the primary moves to its preferred zone, a transfer holds it elsewhere, and status explains', async () => {
  const layout = await createLayout(directoryForTest(), 3);
  const planned = ['a', 'b', 'c'].map((zone, replica) => planNode(layout, replica, { zone, primaryZones: ['c'] }));
  const configs = planned.map(({ config }) => config);
  const nodes = await Promise.all(
    planned.map(async ({ config }, replica) => {
      await formatSmall(config);
      const rereadConfig = () =>
        ({ ok: true, value: { config: configs[replica] as NodeConfig, warnings: [] } }) as const;
      const node = await startNode({ config, rereadConfig, journal: { write: () => {} }, processMetrics: false });
      cleanUp(node.stop);
      return node;
    }),
  );
  const endpoints = planned.map(({ endpoint }) => endpoint).join();
  const run = async (...args: string[]) => (await cliInProcess([...args, '--endpoints', endpoints])).out;
  const status = async () => JSON.parse(await run('status', '--json'));
  const table = await createTable(await clientOf(planned));

  let id = 0;
  await until('replica 2 is the primary', async () => {
    await table.insert({ id: id++ });
    return (await status()).primary === 2;
  });
  expect(await status()).not.toHaveProperty('zoneWarnings');
  expect(await run('status')).toMatch(/endpoint\W+zone\W+role[^]*\bc\W+primary/);

  expect(await run('transfer', '--to', '1')).toContain(
    'the primary stays out of the preferred zone c for another 10 minutes. To return it sooner, run `kimberlite transfer --to 2`.',
  );
  const held = { primaryHoldSeconds: expect.any(Number) };
  expect(await status()).toMatchObject({ primary: 1, replicas: [held, held, held] });
  expect(await run('transfer', '--to', '2')).toBe('Replica 2 is the primary now (previously replica 1).\n');
  await until('the hold has ended', async () => !(await run('status', '--json')).includes('primaryHoldSeconds'));

  configs[0] = planNode(layout, 0, { zone: 'b', primaryZones: ['d'] }).config;
  await nodes[0]?.reload();
  expect((await status()).zoneWarnings).toMatchObject(
    ['zone-holds-quorum', 'primary-zones-differ', 'primary-zone-empty'].map((code) => ({ code })),
  );
  configs[2] = planNode(layout, 2, { zone: 'c', primaryZones: ['b'] }).config;
  await nodes[2]?.reload();
  const { view } = await status();
  expect(JSON.parse(await run('transfer', '--to', '2', '--json'))).toMatchObject({
    from: 2,
    holdSeconds: expect.any(Number),
  });
  expect((await status()).view).toBe(view);
  await nodes[0]?.stop();
  expect((await status()).replicas[0]).toMatchObject({ reachable: false, zone: 'b' });
  expect(await run('status')).toContain('Zone b holds 2 of 3 voters, so losing it stops writes.');
  expect((await table.query()).rows.length).toBeGreaterThan(0);
}, 120_000);
