import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:https';
import { protocolVersion } from '@kimberlite/base';
import { action, defineFunctions, route, z } from '@kimberlite/functions';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { randomId } from '../../support/nodes.ts';
import { freePorts } from '../../support/ports.ts';
import { RawClient } from '../../support/raw-client.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';
import { get, pebble, startPebble } from './pebble.ts';

const addressOf = (replica: number): string => `127.0.0.${replica + 1}`;

async function prepare(count: number) {
  const cluster = await SecureCluster.format(count);
  cleanUp(() => cluster.close());
  const [httpPort, httpsPort] = await freePorts(2);
  const start = (replica: number, acmeDirectory: string) =>
    cluster.restart(replica, {
      domains: ['app.test', 'www.app.test'],
      http: `${addressOf(replica)}:${httpPort}`,
      https: `${addressOf(replica)}:${httpsPort}`,
      acmeDirectory,
      acmeCa: cluster.path('ca.pem'),
      failureTimeoutMs: '2000',
      // The peers then use TLS only for the certificate, and the HTTPS port must still require it.
      tlsMode: 'allow',
    });
  const token = await cluster.token();
  const read = async (path: string, replica = 0) => (await cluster.http('GET', path, token, replica)).body;
  const warns = (text: string) => until(`node 0 warns: ${text}`, async () => (await read('/status')).includes(text));
  return { cluster, httpPort, httpsPort, start, token, read, warns };
}

// Only Linux has more than one loopback address by default.
test.runIf(process.platform === 'linux')('nodes obtain, share, serve and renew a certificate', async (context) => {
  const program = pebble.require(context);
  const { cluster, httpPort, httpsPort, start, token, read, warns } = await prepare(3);
  cluster.functions = defineFunctions({
    origin: action(z.object({}), ({ origin }) => origin),
    page: route('GET /origin', ({ origin }) => new Response(origin)),
  });
  let dialled = 2;
  const ca = await startPebble(program, cluster, httpPort, () => addressOf(dialled));
  for (const replica of cluster.replicas) await start(replica, ca.directory);
  const host = `www.app.test:${httpsPort}`;
  const headers = {
    host,
    authorization: `Bearer ${await cluster.token({ tenantId: 1 })}`,
    origin: `https://app.test:${httpsPort}`,
  };
  const visit = (replica: number) =>
    get({ host: addressOf(replica), port: httpsPort, path: '/origin', ca: ca.root, headers });
  const shown = (replica: number) =>
    visit(replica).then(
      ({ fingerprint }) => fingerprint,
      () => null,
    );
  for (const replica of cluster.replicas) await until('it is trusted', async () => (await shown(replica)) !== null);
  const first = await shown(0);

  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'app' });
  await expect.poll(() => visit(1)).toMatchObject({ status: 200, body: `https://${host}` });
  expect(await db.tenant(1).functions().origin({})).toMatchObject({ result: headers.origin });
  const redirect = await get({ port: httpPort, path: '/a?b', headers: { host: 'other.test' } });
  expect(redirect).toMatchObject({ status: 308, headers: { location: 'https://app.test/a?b' } });
  expect((await get({ port: httpPort, path: '/.well-known/acme-challenge/x' })).status).toBe(404);
  expect((await get({ port: httpsPort })).body).toContain('requires TLS');

  // Neither the node that was dialled nor one that it forwards to advertises an internal address.
  for (const replica of [0, 1]) {
    const raw = await RawClient.open(`wss://127.0.0.1:${httpsPort}/?replica=${replica}`, headers, {
      ca: ca.root,
      servername: 'app.test',
    });
    const members = cluster.replicas.map(() => ({ endpoint: `wss://${host}`, adminUrl: null }));
    raw.send([{ type: 'hello', protocolVersion, client: randomId(), cluster: null, token }, { type: 'status' }]);
    const sent = (type: string) => raw.received.find((message) => message.type === type);
    await until('the node answers', () => sent('status') !== undefined);
    expect([sent('welcome'), sent('status')]).toMatchObject([{ replica, members }, { row: { members } }]);
    raw.close();
  }

  await cluster.nodes[2].stop();
  const isRenewing = async (replica: number) =>
    (await cluster.http('POST', '/certificate/renew', token, replica)).status === 200;
  const renew = () => until('the primary renews', async () => (await isRenewing(0)) || isRenewing(1));
  expect((await cluster.http('POST', '/certificate/renew', await cluster.token({ role: 'write' }))).status).toBe(403);
  await renew();
  await warns('connection refused');
  expect(await read('/metrics')).toContain('code="public-certificate-failing"');
  expect(ca.issued()).toBe(1);
  dialled = 1;
  await renew();
  await until('it is renewed', async () => ![first, null].includes(await shown(0)));
  await start(2, ca.directory);
  await until('node 2 has it', async () => (await shown(2)) === (await shown(0)));
  // If the node's own retry has ended just before the second request, that request orders once more.
  expect([2, 3]).toContain(ca.issued());

  const file = cluster.path('data-0/acme.json');
  const [{ accountKey, certificate }] = JSON.parse(readFileSync(file, 'utf8'));
  const pages = await Promise.all(
    ['/status', '/credentials', '/diagnostics', '/overview', '/metrics'].map((path) => read(path)),
  );
  for (const key of [accountKey, certificate.key])
    expect(JSON.stringify([pages, cluster.log])).not.toContain(key.split('\n')[1]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

test('a node runs while its CA is down, and keeps a Retry-After through a restart', async () => {
  const { cluster, start, token, warns } = await prepare(1);
  const [port] = await freePorts(1);
  const directory = `https://127.0.0.1:${port}/dir`;
  await start(0, directory);
  await warns('ECONNREFUSED');
  let requests = 0;
  const ca = createServer(await cluster.issue(), (_, response) => {
    requests += 1;
    response.writeHead(429, { 'retry-after': '7200' }).end(JSON.stringify({ detail: 'too many orders' }));
  });
  await once(ca.listen(port, '127.0.0.1'), 'listening');
  cleanUp(() => void ca.close());
  await cluster.http('POST', '/certificate/renew', token);
  await warns('too many orders');
  await start(0, directory);
  await cluster.settled();
  expect((await cluster.http('POST', '/certificate/renew', token)).body).toContain('allow no order before');
  expect(requests).toBe(1);
});
