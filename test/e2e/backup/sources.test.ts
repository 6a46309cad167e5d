import { existsSync } from 'node:fs';
import { type ServerResponse } from 'node:http';
import { expect, test } from 'vitest';
import { accessProblem } from '../../../packages/node/src/backup/access.ts';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';
import { metricOf, singleNode, statusOf, workspace } from './fixture.ts';
import { behindProxy } from './proxy-fixture.ts';

trackConcurrentTests();

const routes = [
  'offer',
  'log?after=0',
  'checkpoint?from=0',
  'segments',
  'report?gaps=1',
  'profile?tenant=1',
  'tenant?tenant=1&cursor=zz',
].map((name) => `/backup/${name}`);

test.concurrent('a backup needs an admin token for all tenants, works over TLS, and refuses a node without a quorum', async () => {
  const space = workspace();
  const cluster = await SecureCluster.start(3);
  cleanUp(() => cluster.close());
  const { position } = await (await createNotes(await cluster.connect(), 1)).insert({ id: 1 });
  const backup = (token?: string) => {
    cluster.write('token', token ?? '');
    const login = token === undefined ? [] : ['--token-file', cluster.path('token')];
    return space.json('backup', 'copy', '--endpoints', cluster.endpoint(), '--ca', cluster.path('ca.pem'), ...login);
  };
  const lesser = [await cluster.token({ role: 'write' }), await cluster.token({ tenantId: 1 })];
  for (const route of routes) {
    expect((await cluster.http('POST', route)).status).toBe(401);
    for (const token of lesser) expect((await cluster.http('POST', route, token)).status).toBe(403);
    expect((await cluster.http('GET', route, await cluster.token())).status).toBe(404);
  }
  expect((await backup()).error.code).toBe('Unauthenticated');
  for (const token of lesser) expect((await backup(token)).error.code).toBe('PermissionDenied');
  expect(existsSync(space.path('copy'))).toBe(false);

  const metrics = async (replica: number): Promise<string> =>
    (await cluster.http('GET', '/metrics', undefined, replica)).body;
  const sample = /^kimberlite_backup_last_success_timestamp_seconds \d{10}/m;
  expect(await metrics(0)).not.toMatch(sample);
  expect(await backup(await cluster.token())).toMatchObject({ ok: true, position });
  for (const replica of cluster.replicas) expect(await metrics(replica)).toMatch(sample);

  const token = await cluster.token();
  await Promise.all(cluster.nodes.slice(1).map((node) => node.stop()));
  await until('the last node refuses', async () => (await cluster.http('POST', routes[0], token)).status === 503);
  expect((await cluster.http('POST', routes[1], token)).body).toContain('no contact with a quorum');
});

test.concurrent('without tokens, web pages and callers beyond loopback get nothing', async () => {
  const node = await singleNode(workspace());
  const action = { 'x-kimberlite-action': node.config.clusterId };
  const status = async (route: string, headers: Record<string, string>): Promise<number> =>
    (await fetch(`${node.admin}${route}`, { method: 'POST', headers })).status;
  for (const route of routes) {
    expect(await status(route, {})).toBe(405);
    expect(await status(route, { origin: node.admin, ...action })).toBe(403);
    expect(await status(route, { 'x-kimberlite-action': '1' })).toBe(409);
  }
  expect(await status('/backup/log?after=-1', action)).toBe(400);
  expect(await status('/backup/report?gaps=NaN', action)).toBe(400);
  const segments = (body: string) => fetch(`${node.admin}/backup/segments`, { method: 'POST', headers: action, body });
  for (const body of ['', '0'.repeat(33), 'g'.repeat(32), `${'0'.repeat(31)}\n`, '0'.repeat(32 * 2049)])
    expect((await segments(body)).status).toBe(400);
  expect([...new Uint8Array(await (await segments('0'.repeat(32))).arrayBuffer())]).toEqual([1, 0, 0, 0, 0]);
  expect(await metricOf(node, 'archive_gaps_total')).toBe(0);

  expect(accessProblem(node.config, action, '192.0.2.1')?.code).toBe('PermissionDenied');
  expect(accessProblem({ ...node.config, client: { host: '0.0.0.0', port: 1 } }, action, '192.0.2.1')).toBeNull();
});

test.concurrent('a backup continues where a connection broke, and refetches what arrived damaged', async () => {
  const sentBytes = new Map<ServerResponse, number>();
  const { space, node, backup } = await behindProxy((_url, chunk, response) => {
    const sent = (sentBytes.get(response) ?? 0) + chunk.length;
    sentBytes.set(response, sent);
    // Each request gets one fault, after a part or an op has passed.
    if (sent < 400_000 || sent - chunk.length >= 400_000) return chunk;
    if (sentBytes.size % 2 === 0) return chunk.fill(0xff, chunk.length >> 1);
    response.destroy();
    return null;
  });
  await node.insert(50, 'x'.repeat(30_000));
  await node.checkpoint();
  await node.insert(50, 'y'.repeat(30_000));
  const { stateHash } = await statusOf(node);
  expect(await backup()).toMatchObject({ ok: true, stateHash });
  expect(await space.json('verify', 'copy')).toMatchObject({ ok: true, stateHash });
  for (const path of ['/backup/segments', '/backup/log']) {
    expect([...sentBytes.keys()].filter(({ req }) => req.url?.startsWith(path)).length).toBeGreaterThan(2);
  }
});

test.concurrent("a backup whose replay differs from the cluster's state hash is not kept", async () => {
  const { space, backup } = await behindProxy((_, chunk) =>
    Buffer.from(chunk.toString('latin1').replace(/"stateHash":"./g, '"stateHash":"z'), 'latin1'),
  );
  expect((await backup()).error).toMatchObject({
    code: 'BackupFailed',
    message: expect.stringContaining('state hash'),
  });
  expect(existsSync(space.path('copy'))).toBe(false);
});

test.concurrent('a node of the first release is named as the cause', async () => {
  const { backup } = await behindProxy((_url, _chunk, response) => {
    response.writeHead(404).end('try /transfer or /members/N/ with add, promote, remove, hand-over or replace\n');
    return null;
  });
  expect((await backup()).error.code).toBe('UpgradeNeeded');
});
