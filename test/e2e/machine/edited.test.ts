import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectMachine } from '@kimberlite/client/machine';
import type { AnyMachine } from '@kimberlite/machine';
import { startNode } from '@kimberlite/node';
import { expect, onTestFinished, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { formatSmall, type PlannedNode, planNodes, serve } from '../../support/nodes.ts';
import { until } from '../../support/wait.ts';
import { workspace, type Workspace } from '../backup/fixture.ts';
import { machineEntry } from './modules.ts';

interface Shop extends AnyMachine {
  readonly queries: { readonly revenue: () => number };
}

const shop = ({ price = '10', refund = '10', result = 'null', more = '', exported = 'v1' } = {}): string => `
import { defineMachine, z } from '${machineEntry}';
${more}
const apply = (price) => (state, { type }) =>
  ({ state: { revenue: state.revenue + (type === 'buy' ? price : -${refund}) }, result: ${result} });
const v1 = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ revenue: 0 }),
  commands: { buy: z.object({}), refund: z.object({}) },
  apply: apply(${price}),
  queries: { revenue: (state) => state.revenue },
});
export default ${exported};`;

const version2 = 'defineMachine({ ...v1, version: 2, apply: apply(50), upgrade: { from: v1, migrate: (old) => old } })';

/** Each edit has its own file, because a process imports a file only once. */
function module({ path }: Workspace, name: string, text: string): string {
  writeFileSync(path(`${name}.mjs`), text);
  return path(`${name}.mjs`);
}

async function open(endpoints: readonly string[]) {
  const client = await connectMachine<Shop>({ machine: 'shop', endpoints });
  onTestFinished(() => client.close());
  return client;
}

const contentOf = (directory: string): string[] =>
  readdirSync(directory)
    .filter((name) => name !== 'lock')
    .map(
      (name) =>
        `${name} ${createHash('sha1')
          .update(readFileSync(join(directory, name)))
          .digest('hex')}`,
    );

const running = (node: PlannedNode, machine: string): PlannedNode => ({ ...node, config: { ...node.config, machine } });

/** A single node that has sold 30 times at 10, some of them after its last checkpoint. */
async function afterSales(space: Workspace, text = shop()) {
  const machine = module(space, 'first', text);
  const [node] = (await planNodes(space.path(), 1, { machine, checkpointInterval: '24' })) as [PlannedNode];
  await formatSmall(node.config);
  const served = await serve(node);
  const client = await open([node.endpoint]);
  for (let sale = 0; sale < 30; sale++) await client.call('buy', {});
  await client.close();
  return { node, served, machine };
}

async function revenueWith(node: PlannedNode, machine: string): Promise<number> {
  const served = await serve(running(node, machine));
  const client = await open([node.endpoint]);
  const { value } = await client.query('revenue');
  await client.close();
  await served.stop();
  return value;
}

test('a single node refuses an edit that changes its past, keeps its files, and starts after each remedy', async () => {
  const space = workspace();
  module(space, 'price', 'export const price = 10;');
  const imported = shop({ price: 'price', more: "import { price } from './price.mjs';" });
  const { node, served, machine } = await afterSales(space, imported);
  await served.stop();
  const { dataDir } = node.config;
  const before = contentOf(dataDir);
  const start = (path: string) =>
    startNode({ config: running(node, path).config, journal: { write: () => {} }, processMetrics: false });
  const dearer = module(space, 'dearer', shop({ price: '12' }));
  await expect(start(dearer)).rejects.toThrow(/gives another state.*the module's hash was.*upgrade\.from.*state-marks/);
  await expect(start(module(space, 'result', shop({ result: '1' })))).rejects.toThrow('gives other results');
  const elsewhere = workspace();
  module(elsewhere, 'price', 'export const price = 12;');
  await expect(start(module(elsewhere, 'same', imported))).rejects.toThrow('a file that it imports has changed');
  expect(contentOf(dataDir)).toEqual(before);

  expect(await revenueWith(node, module(space, 'harmless', shop({ price: '5 + 5', refund: '7' })))).toBe(300);
  expect(await revenueWith(node, machine)).toBe(300);
  rmSync(join(dataDir, 'state-marks'));
  const rewritten = await revenueWith(node, dearer);
  expect(rewritten).toBeGreaterThan(300);
  await expect(start(machine)).rejects.toThrow('gives another state');

  await serve(running(node, module(space, 'upgraded', shop({ price: '12', exported: version2 }))));
  const client = await open([node.endpoint]);
  await until('version 2 is in force', async () => (await client.version()) === 2);
  await client.call('buy', {});
  expect((await client.query('revenue')).value).toBe(rewritten + 50);
});

test('offline replays refuse the edit, also if they end early', async () => {
  const space = workspace();
  const { node, served, machine } = await afterSales(space);
  const { cli, json, path } = space;
  const dearer = module(space, 'dearer', shop({ price: '12' }));
  const harmless = module(space, 'harmless', shop({ refund: '7' }));
  const refused = async (...args: string[]): Promise<void> =>
    expect(await cli(...args, '--machine', dearer), args.join(' ')).toMatchObject({
      code: 1,
      err: expect.stringContaining('Machine "shop" would change the past'),
    });
  await refused('backup', '--endpoints', node.endpoint, 'unverified');
  await refused('backup', node.config.dataDir, 'uncopied');
  expect(await json('backup', '--endpoints', node.endpoint, 'archive', '--machine', machine)).toMatchObject({
    ok: true,
  });
  expect(await json('backup', node.config.dataDir, 'copy', '--machine', machine)).toMatchObject({ ok: true });
  await served.stop();
  for (const source of [path('copy'), path('archive')]) {
    const [{ file, config }] = (await planNodes(space.path(), 1)) as [PlannedNode];
    const restore = ['restore', source, '--config', file];
    await refused('verify', source);
    await refused('inspect', 'commands', source);
    await refused(...restore);
    await refused(...restore, '--at', '28');
    await refused('fork', source, '--at', '28', '--base-port', String(config.client.port));
    expect(await json(...restore, '--at', '28', '--machine', harmless)).toMatchObject({ ok: true });
    rmSync(config.dataDir, { recursive: true });
    expect(await json(...restore, '--unchecked', '--machine', dearer)).toMatchObject({ ok: true });
  }
});

test('a cluster refuses the edit after kill -9, also if only its last op shows it, and in a rolling restart', async () => {
  const space = workspace();
  const deploy = (text: string): string => module(space, 'deployed', text);
  const settings = { machine: deploy(shop()) };
  const cluster = await clusterForTest({ settings });
  const replicas = [0, 1, 2];
  const isDown = (replica: number): boolean => cluster.pid(replica) === undefined;
  const hasRefused = (replica: number): boolean =>
    isDown(replica) && cluster.logTail(replica, 2).includes('would change the past');
  const killAll = () =>
    Promise.all(replicas.filter((replica) => !isDown(replica)).map((replica) => cluster.signal(replica, 'SIGKILL')));
  const client = await open(cluster.endpoints);
  await client.call('buy', {});
  await client.call('buy', {});
  // The backups do not yet know that this op is committed.
  await client.call('refund', {});
  await killAll();
  deploy(shop({ refund: '7' }));
  cluster.startAll();
  await until('a majority refuses', () => replicas.filter(hasRefused).length >= 2);
  await killAll();

  deploy(shop());
  cluster.startAll();
  await cluster.converged();
  deploy(shop({ price: '12' }));
  await cluster.signal(0, 'SIGTERM');
  cluster.start(0);
  await until('the first node of the rollout refuses', () => hasRefused(0));
  expect((await client.query('revenue')).value).toBe(10);
});
