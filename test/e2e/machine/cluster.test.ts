import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken } from '@kimberlite/auth';
import { connect } from '@kimberlite/client';
import { connectMachine, type MachineSubscription } from '@kimberlite/client/machine';
import type { AnyMachine } from '@kimberlite/machine';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { cli, cliInProcess, startCli } from '../../support/cli.ts';
import { clusterForTest, createCluster, type TestCluster } from '../../support/cluster.ts';
import { startDev } from '../../support/dev.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';
import { writeModules } from './modules.ts';

interface Counter extends AnyMachine {
  readonly queries: { readonly state: () => { readonly count: number } };
}

const directory = temporaryDirectory();
const modules = writeModules(directory.path);
const pathOf = (name: string): string => join(directory.path, name);
afterAll(directory.remove);

async function open(endpoints: readonly string[], options: object = {}) {
  const client = await connectMachine<Counter>({ machine: 'counter', endpoints, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function machineCluster(name: string, nodes: number, machine: string): Promise<TestCluster> {
  const cluster = await createCluster({
    nodes,
    directory: pathOf(name),
    settings: { machine, checkpointInterval: 16 },
  });
  onTestFinished(cluster.destroy);
  return cluster;
}

function collect(subscription: MachineSubscription<unknown>): unknown[] {
  const received: unknown[] = [];
  void (async () => {
    for await (const { message } of subscription) received.push(message);
  })().catch((error) => received.push(error));
  return received;
}

const failureOf = async (args: readonly string[]): Promise<string> => {
  const command = startCli(args);
  onTestFinished(() => void command.child.kill('SIGTERM'));
  expect((await command.ended).code).toBe(1);
  return command.out + command.err;
};

test('a machine survives a failover and state sync, upgrades, and is restored from a backup', async () => {
  const deployed = pathOf('deployed.mjs');
  copyFileSync(modules.v1, deployed);
  const cluster = await machineCluster('three', 3, deployed);
  cluster.startAll();
  await cluster.converged();
  const client = await open(cluster.endpoints);
  const counts = collect(client.subscribe('counts'));
  const primary = await cluster.primary();
  for (let round = 0; round < 60; round++) {
    const calls = [1, 2, 3].map(() => client.call('add', { by: 1 }));
    if (round === 5) await cluster.signal(primary, 'SIGKILL');
    await Promise.all(calls);
  }
  await client.call('later', { afterMs: 20 });
  await until('the timer has fired', () => counts.length > 180);
  expect(counts).toEqual([...Array.from({ length: 180 }, (_, i) => i + 1), 280]);

  copyFileSync(modules.v2, deployed);
  cluster.start(primary);
  for (const replica of [0, 1, 2].filter((other) => other !== primary)) {
    await cluster.converged();
    expect(await client.version()).toBe(1);
    await cluster.signal(replica, 'SIGTERM');
    cluster.start(replica);
  }
  await until('version 2 is in force', async () => (await client.version()) === 2);
  const { value, position } = await client.query('state');
  expect(value).toEqual({ count: 280_000 });

  const { hash } = await cluster.converged();
  const [data, backup] = [pathOf('three/node-0'), pathOf('backup')];
  const copied = await cli(['backup', data, backup, '--machine', modules.v2, '--json']);
  expect(JSON.parse(copied.out)).toMatchObject({ ok: true, stateHash: hash });
  await cluster.close();
  expect(await failureOf(['verify', backup])).toContain('holds machine "counter", not tables');
  expect(await failureOf(['verify', backup, '--machine', modules.v1])).toContain('needs version 2');

  const port = await freeBasePort(1);
  const config = pathOf('restored.json');
  const [clientAddress, peer, admin] = [0, 10, 20].map((offset) => `127.0.0.1:${port + offset}`);
  const keys = { clusterId: 'a'.repeat(32), replica: 0, dataDir: 'restored', machine: 'v2.mjs' };
  writeFileSync(config, JSON.stringify({ client: clientAddress, replicas: [peer], admin, ...keys }));
  expect(await cli(['restore', backup, '--config', config])).toMatchObject({ code: 0 });
  const node = startCli(['start', '--config', config]);
  await node.prints('is up');
  const restored = await open([`ws://${clientAddress}`]);
  await restored.call('add', { by: 1 });
  expect((await restored.query('state')).value).toEqual({ count: 280_001 });
  const resumed = collect(restored.subscribe('counts', { from: position }));
  await until('the subscription of the old cluster ends', () => resumed.length > 0);
  expect(resumed).toMatchObject([{ code: 'Resync' }]);
});

test('an added node fetches the state and the messages, and continues alone', async () => {
  const cluster = await machineCluster('grown', 1, modules.v1);
  cluster.startAll();
  await cluster.converged();
  const client = await open(cluster.endpoints);
  for (let round = 0; round < 100; round++) await client.call('add', { by: 1 });
  const db = await cluster.connect();
  await db.exec({ type: 'Compact' });

  const port = await freeBasePort(1);
  const [address, peer, admin] = [0, 10, 20].map((offset) => `127.0.0.1:${port + offset}`);
  const first = JSON.parse(readFileSync(cluster.members[0]?.config ?? '', 'utf8'));
  const config = pathOf('added.json');
  const own = {
    replica: 1,
    dataDir: pathOf('added'),
    client: address,
    peer,
    admin,
    replicas: [...first.replicas, peer],
  };
  writeFileSync(config, JSON.stringify({ ...first, ...own }));
  const operate = async (...args: string[]): Promise<void> =>
    expect(await cliInProcess([...args, '--endpoints', cluster.endpoints.join()])).toMatchObject({ code: 0 });
  await operate('member', 'add', '--config', config);
  const node = startCli(['start', '--config', config]);
  await node.prints('is up');
  await operate('member', 'promote', '1');
  await operate('transfer');
  await operate('member', 'remove', '0');
  expect(node.err).toContain('state sync: fetching a checkpoint');

  const added = await open([`ws://${address}`]);
  const counts = collect(added.subscribe('counts', { from: 0 }));
  await added.call('add', { by: 1 });
  await until('the messages arrive', () => counts.length > 100);
  expect(counts).toEqual(Array.from({ length: 101 }, (_, i) => i + 1));
});

test('a full heap refuses commands that enlarge the state, and accepts those that shrink it', async () => {
  const cluster = await clusterForTest({
    nodes: 1,
    settings: { machine: modules.hoard },
    environment: () => ({ NODE_OPTIONS: '--max-old-space-size=96' }),
  });
  const client = await open(cluster.endpoints);
  let count = 0;
  const fill = async (): Promise<void> => {
    for (; count < 1000; count++) await client.call('keep', { count: 5000 });
  };
  await expect(fill()).rejects.toMatchObject({
    code: 'QuotaExceeded',
    outcome: 'not-applied',
    message: expect.stringContaining("remove data from the machine's state"),
  });
  expect(count).toBeGreaterThan(10);
  expect((await client.query('state')).value).toEqual({ count });
  await client.call('clear', {});
  await client.call('keep', { count: 5000 });
  expect((await client.query('state')).value).toEqual({ count: 1 });
});

test('a node with the wrong machine is refused by its data directory and by its peers', async () => {
  const cluster = await machineCluster('mixed', 2, modules.v1);
  const [first = '', second = ''] = cluster.members.map(({ config }) => config);
  const reconfigure = (config: string, machine: string | undefined): void =>
    writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), machine }));
  reconfigure(second, modules.other);
  cluster.startAll();
  await until('the peers refuse each other', () =>
    /runs \\"other.*fix --machine/.test(cluster.logTail(0) + cluster.logTail(1)),
  );
  await cluster.signal(1, 'SIGTERM');
  reconfigure(second, modules.v1);
  cluster.start(1);
  await (await open(cluster.endpoints)).call('add', { by: 1 });
  await cluster.close();
  reconfigure(first, undefined);
  expect(await failureOf(['start', '--config', first])).toContain('holds machine "counter", not tables');
  expect(await failureOf(['start', '--config', first, '--machine', modules.other])).toContain('not "other"');
  expect(await failureOf(['start', '--config', first, '--machine', pathOf('missing.js')])).toContain('is not a file');
});

test('the data of tables is refused to a machine, and stays usable', async () => {
  const cluster = await clusterForTest({ nodes: 1 });
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'kept' });
  await expect(open(cluster.endpoints)).rejects.toThrow('The cluster runs tables, not machine "counter"');
  await cluster.signal(0, 'SIGTERM');
  const config = cluster.members[0]?.config ?? '';
  expect(await failureOf(['start', '--config', config, '--machine', modules.v1])).toContain('holds tables');
  cluster.startAll();
  expect((await db.query({ tenantId: 0, table: '$tenants' })).rows).toMatchObject([{ name: 'kept' }]);
});

test('dev reports impure commands, and enforces tokens', async () => {
  const data = pathOf('dev');
  const dev = await startDev(data, await freeBasePort(1), ['--nodes', '1', '--secure', '--machine', modules.v1]);
  onTestFinished(dev.stop);
  const read = (name: string): string => readFileSync(join(data, name), 'utf8').trim();
  const [endpoints, tls] = [[`wss://127.0.0.1:${dev.basePort}`], { ca: read('ca.pem') }];
  const token = await createToken({ key: read('signing-key.pem'), role: 'write', tenantId: 'all', subject: 'zoë' });
  const client = await open(endpoints, { token, tls });
  const inbox = collect(client.messages());

  await expect(client.call('make', { mistake: 'mutate' })).rejects.toThrow('read only property');
  for (const mistake of ['Date.now()', 'new Date()', 'Math.random()', 'performance.now()', 'crypto.randomUUID()']) {
    await expect(client.call('make', { mistake })).rejects.toThrow(`${mistake} is not deterministic`);
  }
  await until('dev shows the place of the mistake', () => /Math\.random\(\) is not.*v1\.mjs/s.test(dev.process.err));
  const added = await client.call('add', { by: 2 });
  expect(added).toMatchObject({ ok: true, result: 'zoë' });
  await until('the direct message arrives', () => inbox.length > 0);
  expect(inbox).toEqual([new Date(added.timestamp / 1000).toISOString()]);

  const admin = await connect({ endpoints, tls, token: read('admin.token') });
  onTestFinished(() => admin.close());
  await expect(admin.createTenant({ tenantId: 1, name: 'a' })).rejects.toThrow('has no tables');
  await admin.exec({ type: 'RevokeTokens', subject: 'zoë' });
  await expect(client.query('state')).rejects.toMatchObject({ code: 'Unauthenticated' });
  await dev.stop();
  expect(await failureOf(['dev', '--data-dir', data, '--base-port', String(dev.basePort)])).toContain('--machine');
});
