import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from '@kimberlite/client';
import { loadConfig, startNode } from '@kimberlite/node';
import { expect, it } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { freeBasePort, freePort } from '../../support/ports.ts';
import { singleNode, workspace, type Workspace } from './fixture.ts';

const hosts = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1'];
const layout = async (out: string) => [...hosts, '--base-port', String(await freeBasePort()), '--out', out];

function configOf(space: Workspace, out: string, replica: number) {
  const loaded = loadConfig({ file: space.path(out, `node-${replica}.yaml`) });
  if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
  return loaded.value.config;
}

async function startAll(space: Workspace, out: string) {
  const start = (n: number) => startNode({ config: configOf(space, out, n), journal: { write: () => {} } });
  const nodes = await Promise.all([0, 1, 2].map(start));
  for (const node of nodes) cleanUp(node.stop);
  const read = (...names: string[]): string => readFileSync(space.path(...names), 'utf8');
  const client = async (token = read(out, 'admin.token'), caOf = out) => {
    const endpoints = nodes.map(({ endpoint }) => endpoint);
    const db = await connect({ endpoints, token, tls: { ca: read(caOf, 'ca.pem') }, connectTimeoutMs: 30_000 });
    cleanUp(() => db.close());
    return db;
  };
  return { nodes, client, read };
}

it('restores a secure cluster from the most advanced survivor, with the old CA, tokens and settings', async () => {
  const space = workspace();
  await space.cli('init', ...(await layout('old')), '--zones', 'a,b,c', '--primary-zones', 'a,b');
  appendFileSync(space.path('old/node-0.yaml'), 'clientsMax: 77\n');
  for (const n of [0, 1, 2]) await space.cli('format', '--config', space.path(`old/node-${n}.yaml`));
  const old = await startAll(space, 'old');
  const db = await old.client();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  await db.tenant(1).table('t').insert({ id: 1 });
  const flags = ['--endpoints', old.nodes[0]?.endpoint ?? '', '--ca', 'old/ca.pem', '--token-file', 'old/admin.token'];
  await space.cli('backup', 'early', ...flags);
  await old.nodes[2]?.stop();
  const { position } = await db.tenant(1).table('t').insert({ id: 2 });
  await db.close();
  await Promise.all(old.nodes.map((node) => node.stop()));

  const behind = await space.cli('restore', 'old/data/node-2', ...(await layout('behind')));
  expect(behind.out).toMatch(/acknowledged after position \d+ \(20.*\) are lost/);
  expect(behind.out).toContain("The old cluster's certificates and tokens are refused");
  expect(behind.out).not.toContain('kimberlite format');

  const sources = ['early', 'old/data/node-2', 'old/data/node-1'];
  const reuse = ['--reuse', 'old', '--zones', 'b,c,d', '--failure-timeout-ms', '900'];
  const restored = await space.json('restore', ...sources, ...(await layout('new')), ...reuse);
  expect(restored).toMatchObject({ source: space.path('old/data/node-1'), position, isComplete: true });
  expect(restored.candidates).toHaveLength(3);
  expect(restored.clusterId).not.toBe(configOf(space, 'old', 0).clusterId);
  const settings = { zone: 'd', primaryZones: ['b'], clientsMax: 77, failureTimeoutMs: 900 };
  expect(configOf(space, 'new', 2)).toMatchObject(settings);
  expect(statSync(space.path('new')).mode & 0o077).toBe(0);

  const { client, read } = await startAll(space, 'new');
  const app = await space.cli('token', 'create', '--key', 'old/signing-key.pem', '--role', 'write', '--tenant', '1');
  const table = (await client(app.out.trim(), 'old')).tenant(1).table('t');
  expect((await table.query()).rows).toEqual([{ id: 1 }, { id: 2 }]);
  expect((await table.insert({ id: 3 })).position).toBeGreaterThan(position);
  await expect(client(read('old', 'admin.token'))).rejects.toMatchObject({ code: 'Unauthenticated' });

  const single = ['--config', space.path('old/node-0.yaml'), '--cluster-id', 'a'.repeat(32)];
  const one = await space.cli('restore', 'early', ...single, '--data-dir', space.path('one'));
  expect(one.err).toMatch(/the node will not start[^]*cert create[^]*admin\.token, are refused/);
});

it('restores to a position, and writes nothing when it refuses', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const first = await node.insert(1);
  await node.insert(2);
  await node.running.stop();
  const { dataDir, clusterId } = node.config;
  const other = await singleNode(workspace());
  const refusals: [string[], RegExp][] = [
    [['missing'], /does not exist/],
    [[dataDir, other.config.dataDir], /only the directories and backups of one cluster/],
    [[dataDir, '--at', '9999'], /The log ends at position/],
    [[dataDir, dataDir, '--at', '1'], /need one backup/],
    [[dataDir, '--cluster-id', clusterId], /same clusterId/],
    [[dataDir, '--replica', '1'], /--replica cannot be used with --hosts/],
    [[dataDir, '--config', 'node-0.yaml'], /Pass one of them/],
    [[dataDir, '--zones', 'a,b'], /2 zones for 3 hosts/],
    [[dataDir, '--zones', 'a,b,c', '--primary-zones', 'z'], /no host's zone/],
    [[dataDir, '--log-level', 'loud'], /logLevel/],
    [[dataDir, '--reuse', 'missing'], /cannot be read/],
  ];
  for (const [args, message] of refusals) {
    const { code, err } = await space.cli('restore', ...args, ...hosts, '--out', 'out');
    expect([code > 0, err, existsSync(space.path('out'))]).toEqual([true, expect.stringMatching(message), false]);
  }
  expect((await space.cli('restore', dataDir, ...hosts)).err).toContain('Pass both --hosts and --out');
  mkdirSync(space.path('used/data'), { recursive: true });
  writeFileSync(space.path('used/data/precious'), '');
  expect((await space.cli('restore', dataDir, ...hosts, '--out', 'used')).err).toContain('Refusing to overwrite');
  expect(readdirSync(space.path('used'), { recursive: true })).toEqual(['data', 'data/precious']);

  const restored = await space.json('restore', dataDir, '--at', String(first), ...(await layout('out')));
  expect(restored).toMatchObject({ position: first, isComplete: false });
  const db = await (await startAll(space, 'out')).client();
  expect((await db.tenant(1).table('t').query()).rows).toEqual([{ id: 1, text: 'row' }]);
});

it('a copy of a data directory never proves that nothing is lost, also if it records the members', async () => {
  const space = workspace();
  const node = await singleNode(space);
  const { dataDir, clusterId, peer } = node.config;
  const replicas = `127.0.0.1:${peer.port},127.0.0.1:${await freePort()}`;
  const standby = ['--cluster-id', clusterId, '--replica', '1', '--replicas', replicas, '--data-dir', space.path('s')];
  expect((await space.cli('member', 'add', ...standby, '--endpoints', node.endpoint)).code).toBe(0);
  await node.insert(1);
  await space.cli('backup', dataDir, 'copy');
  await node.insert(1);
  await node.running.stop();
  const isComplete = async (source: string, out: string) =>
    (await space.json('restore', source, ...hosts, '--out', out)).isComplete;
  expect([await isComplete('copy', 'a'), await isComplete(dataDir, 'b')]).toEqual([false, true]);
});
