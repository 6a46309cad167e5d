import { X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { protocolVersion } from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import { loadConfig, startNode } from '@kimberlite/node';
import { expect, it } from 'vitest';
import { openArchive } from '../../../packages/backup/src/archive/archive.ts';
import { lastLog, lastRange, writeCatalog } from '../../../packages/backup/src/archive/catalog.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { clientOf, planNodes, serve } from '../../support/nodes.ts';
import { freeBasePort, freePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';
import { restoreOne, singleNode, statusOf, workspace, type Workspace } from './fixture.ts';

const hosts = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1'];
const layout = async (out: string) => [...hosts, '--base-port', String(await freeBasePort()), '--out', out];

const untilVersion = (node, version) =>
  until(`protocol ${version} is in force`, async () => (await statusOf(node)).versionInForce >= version);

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

async function withBackup() {
  const space = workspace();
  const node = await singleNode(space);
  await node.insert(1);
  await space.cli('backup', 'backup', '--endpoints', node.endpoint);
  return space;
}

it('--reuse keeps the ports, data directories and zones, and says what other hosts cannot keep', async () => {
  const space = await withBackup();
  // No node starts on these files.
  const old = ['--base-port', '9001', '--data-dir', '/srv/db', '--zones', 'a,b,c', '--primary-zones', 'a,b'];
  await space.cli('init', '--hosts', 'x,y,z', ...old, '--out', 'old');
  const file = space.path('old/node-1.yaml');
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace('0.0.0.0:9022', '127.0.0.1:9999').replace('/srv/db/node-1', '/mnt/fast'),
  );
  const restore = (out: string, names: string, ...flags: string[]) =>
    space.cli('restore', 'backup', '--reuse', 'old', '--hosts', names, '--out', out, ...flags);
  const layoutOf = (out: string, replica: number) => {
    const { client, peer, admin, advertisedClient, advertisedAdmin, dataDir, zone, primaryZones } = configOf(
      space,
      out,
      replica,
    );
    return { client, peer, admin, advertisedClient, advertisedAdmin, dataDir, zone, primaryZones };
  };

  const same = await restore('same', 'x,y,z');
  for (const n of [0, 1, 2]) expect(layoutOf('same', n)).toEqual(layoutOf('old', n));
  expect(configOf(space, 'same', 0).replicas).toEqual(configOf(space, 'old', 0).replicas);
  expect([same.err, same.out]).toEqual(['', expect.stringMatching(/as \/mnt\/fast[^]*wss:\/\/x:9001,wss:\/\/y:9002/)]);
  await restore('reordered', 'y,z,x');
  expect(layoutOf('reordered', 0)).toEqual(layoutOf('old', 1));

  const moved = await restore('moved', 'x,y,w');
  const kept = { client: { port: 9003 }, dataDir: '/srv/db/node-2', zone: undefined, primaryZones: undefined };
  expect(layoutOf('moved', 2)).toMatchObject(kept);
  expect(moved.err).toMatch(/--base-port[^]*--data-dir[^]*--zones[^]*--primary-zones/);
  const given = await restore('given', 'x,y,z', '--base-port', '8001', '--data-dir', '/new', '--zones', 'b,a,d');
  expect([given.err, layoutOf('given', 1)]).toMatchObject([
    '',
    { admin: { port: 8022 }, dataDir: '/new/node-1', zone: 'a' },
  ]);
});

it("--reuse keeps the public certificate, and each node's own settings and files", async () => {
  const space = await withBackup();
  await space.cli('init', '--hosts', 'x,y,z', '--out', 'old');
  const peers = 'tlsPeerCert: peer.pem\ntlsPeerKey: peer-key.pem\ntlsPeerName: spiffe://example/db\n';
  for (const n of [0, 1, 2]) {
    const file = space.path(`old/node-${n}.yaml`);
    const text = readFileSync(file, 'utf8').replace('auth-keys.pem', '/etc/keys.pem');
    writeFileSync(file, `${text}${peers}clientsMax: 7${n}\nfailureTimeoutMs: 50${n}\nwebhookFile: /hook-${n}\n`);
  }
  const { err } = await space.cli(
    'restore',
    'backup',
    '--reuse',
    'old',
    '--hosts',
    'y,w,x',
    '--out',
    'new',
    '--failure-timeout-ms',
    '900',
  );
  expect(err).toMatch(/on w, authKeys is auth-keys.pem[^]*public certificate node-2.pem/);
  const configs = [0, 1, 2].map((n) => configOf(space, 'new', n));
  expect(configs).toMatchObject([71, 72, 70].map((clientsMax) => ({ clientsMax, failureTimeoutMs: 900 })));
  expect(configs.flatMap(({ webhookFile }) => webhookFile ?? [])).toEqual([]);
  const [{ tlsCert, tlsKey, tlsPeerCert, tlsPeerName, authKeys }] = configs;
  expect([authKeys, statSync(tlsKey).mode & 0o077]).toEqual(['/etc/keys.pem', 0]);
  expect(readFileSync(tlsCert)).toEqual(readFileSync(space.path('old/node-1.pem')));
  expect(new X509Certificate(readFileSync(tlsPeerCert)).subjectAltName).toContain(tlsPeerName);
});

/** Runs the built command, and kills it as it first touches a matching path in one of these ways. */
async function killedAt(space: Workspace, pattern: string, argv: readonly string[]): Promise<void> {
  const hook = `
    import fs from 'node:fs';
    import { syncBuiltinESMExports } from 'node:module';
    for (const name of ['open', 'openSync', 'renameSync']) {
      const original = fs[name];
      fs[name] = (...args) => (${pattern}.test(args.slice(0, 2).join(' ')) ? process.kill(process.pid, 'SIGKILL') : original(...args));
    }
    syncBuiltinESMExports();`;
  writeFileSync(space.path('kill.mjs'), hook);
  const command = startCli([...argv], {
    cwd: space.path(),
    env: { NODE_OPTIONS: `--import=${space.path('kill.mjs')}` },
  });
  expect((await command.ended).signal, command.err).toBe('SIGKILL');
}

it('an interrupted restore can be repeated, and a finished one cannot', async () => {
  const space = await withBackup();
  const [node] = await planNodes(space.path(), 1);
  const one = ['restore', 'backup', '--config', node.file];
  await killedAt(space, '/checkpoint-\\d/', one);
  expect((await space.cli('format', '--config', node.file)).code).toBe(1);
  const refusal = await serve(node).catch((error) => error.message);
  expect(await space.cli(...one)).toMatchObject({ code: 0 });
  expect(refusal).toContain('run `kimberlite restore` again');
  expect((await space.json(...one)).error.code).toBe('DirectoryNotEmpty');
  await serve(node);
  expect((await (await clientOf([node])).tenant(1).table('t').query()).rows).toHaveLength(1);

  const all = ['restore', 'backup', ...hosts, '--out', 'out'];
  await space.cli('restore', 'backup', ...hosts, '--out', 'whole');
  for (const pattern of ['/checkpoint-\\d/', '/node-1\\.yaml/']) {
    rmSync(space.path('out'), { recursive: true, force: true });
    await killedAt(space, pattern, all);
    expect(await space.cli(...all)).toMatchObject({ code: 0 });
    expect(readdirSync(space.path('out'))).toEqual(readdirSync(space.path('whole')));
  }
  expect((await space.json(...all)).error.code).toBe('FileExists');
});

it('a restore to an earlier position keeps the revocations that came after it', async () => {
  const space = workspace();
  const node = await singleNode(space);
  await node.db.exec({ type: 'RevokeTokens', subject: 'twice' });
  await untilVersion(node, 5);
  const position = await node.insert(1);
  await node.db.exec({ type: 'RevokeTokens', tokenId: 'stolen', expiresAt: '2199-01-01T00:00:00Z' });
  await node.db.exec({ type: 'RevokeTokens', subject: 'twice' });
  await node.db.exec({ type: 'SignOut', tenantId: 1, sessions: ['ended'] });
  await node.insert(1);
  const revocations = async (db: typeof node.db) => (await db.query({ tenantId: 0, table: '$revocations' })).rows;
  const latest = await revocations(node.db);
  await space.cli('backup', 'archive', '--endpoints', node.endpoint);
  await node.running.stop();
  for (const source of ['archive', node.config.dataDir]) {
    const restored = await restoreOne(space, source, '--at', String(position));
    await serve(restored.node);
    const db = await clientOf([restored.node]);
    expect(await revocations(db)).toEqual(latest);
    expect(restored.answer).toMatchObject({ position, laterRevocations: 3 });
    expect((await db.tenant(1).table('t').query()).rows).toHaveLength(1);
    expect((await space.json('verify', restored.node.config.dataDir)).ok).toBe(true);
  }

  const log = space.path(
    'archive',
    readdirSync(space.path('archive')).findLast((name) => name.startsWith('log-')),
  );
  const { catalog } = await openArchive(space.path('archive'));
  const { end } = lastLog(lastRange(catalog));
  const after = { ...end, op: end.op + 10 };
  const baseless = { bases: [], logs: [{ after, end: after, bytes: 0, state: null }], completeTo: 0 };
  writeCatalog(space.path('archive'), { ...catalog, ranges: [...catalog.ranges, baseless] });
  const gapped = await space.cli('restore', 'archive', '--at', String(position), ...hosts, '--out', 'gapped');
  expect([gapped.code, gapped.err]).toEqual([0, expect.stringMatching(/valid again.*gap/)]);

  writeCatalog(space.path('archive'), catalog);
  writeFileSync(log, readFileSync(log).subarray(0, -1));
  const partial = await restoreOne(space, 'archive', '--at', String(position));
  await serve(partial.node);
  expect(await revocations(await clientOf([partial.node]))).toEqual(latest);
  expect(partial.answer.laterRevocations).toBeNull();
  const damaged = await space.cli('restore', 'archive', '--at', String(position), ...hosts, '--out', 'out');
  expect([damaged.code, damaged.err]).toEqual([0, expect.stringContaining('valid again')]);
});

it('a restore to before protocol 5 keeps later sign-outs, unless the version is held', async () => {
  const space = workspace();
  const node = await singleNode(space, { protocolVersionMax: '4' });
  await untilVersion(node, 4);
  const at = ['--at', String(await node.insert(1))];
  await node.running.stop();
  const stateHash = async () =>
    (await space.json('restore', node.config.dataDir, ...at, '--config', target.file)).stateHash;
  const [target] = await planNodes(space.path(), 1, { protocolVersionMax: '4' });
  const before = await stateHash();
  expect(before).toMatch(/^[0-9a-f]+$/);
  rmSync(target.config.dataDir, { recursive: true });

  const upgraded = await serve({ ...node, config: { ...node.config, protocolVersionMax: 5 } });
  await untilVersion(node, 5);
  await (await clientOf([node])).exec({ type: 'SignOut', tenantId: 1, sessions: ['ended'] });
  await upgraded.stop();
  expect(await stateHash()).toBe(before);
  const { code, err } = await space.cli(
    'restore',
    node.config.dataDir,
    ...at,
    ...hosts,
    '--out',
    'out',
    '--protocol-version-max',
    '4',
  );
  expect([code, err]).toEqual([0, expect.stringContaining('protocol 4 cannot store 1 later sign-out.')]);

  const restored = await restoreOne(space, node.config.dataDir, ...at);
  await serve(restored.node);
  await untilVersion(restored.node, protocolVersion);
  const { rows } = await (await clientOf([restored.node])).query({ tenantId: 1, table: '$signOuts' });
  expect(rows).toMatchObject([{ name: 'ended' }]);
});
