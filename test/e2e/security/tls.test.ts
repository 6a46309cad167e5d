import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:tls';
import { checkSecurityFiles } from '@kimberlite/node';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { createAuthority } from '@kimberlite/auth/certificates';
import { PauseNotices } from '../../../packages/node/src/peers/pause-notices.ts';
import { PeerNetwork } from '../../../packages/node/src/peers/peer-network.ts';
import { randomId } from '../../support/nodes.ts';
import { SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

let cluster;
beforeAll(async () => {
  cluster = await SecureCluster.start(1);
});
afterAll(() => cluster.close());

const foreign = {
  'another cluster': (of) => of.issue({ cluster: randomId() }),
  'another CA': async (of) => of.issue({ authority: await createAuthority({ name: 'test' }) }),
};
const expired = (of) => of.issue({ notBefore: new Date(Date.now() - 3 * 86_400_000), days: 1 });

it.each([0, 10, 20])('the port at offset %i explains that it requires TLS', async (offset) => {
  const response = await fetch(`http://127.0.0.1:${cluster.basePort + offset}/status`);
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('requires TLS')]);
});

it.each([
  ['this cluster', (of) => of.issue(), 'open'],
  ['no CA', () => ({}), '403'],
  ['the past', expired, '403'],
  ...Object.entries(foreign).map((entry) => [...entry, '403']),
])('a peer with a certificate from %s', async (_name, issue, expected) => {
  const socket = new WebSocket(`wss://127.0.0.1:${cluster.basePort + 10}/peer`, {
    ca: cluster.ca,
    ...(await issue(cluster)),
  });
  expect(await once(socket, 'open').then(() => 'open', String)).toContain(expected);
  socket.terminate();
});

it('a node announces a pause before slow reads, during which TLS holds back heartbeats', async ({ onTestFinished }) => {
  const profiles = vi.spyOn(PeerNetwork.prototype, 'sendProfile');
  const received = vi.spyOn(PauseNotices.prototype, 'received');
  onTestFinished(() => void vi.restoreAllMocks());
  const pair = await SecureCluster.start(2);
  onTestFinished(() => pair.close());
  for (const network of new Set(profiles.mock.contexts)) network.flush();
  await until('both nodes have a notice', () => received.mock.calls.filter(([, ms]) => ms === 2_000).length === 2);
});

it.for(Object.keys(foreign))('a node sends nothing to a listener from %s', async (name, { onTestFinished }) => {
  const pair = await SecureCluster.format(2);
  const received = [];
  const listener = createServer(await foreign[name](pair), (socket) =>
    socket.on('error', () => {}).on('data', (data) => received.push(data)),
  ).listen(pair.basePort + 10, '127.0.0.1');
  onTestFinished(() => pair.close().then(() => listener.close()));
  await pair.restart(1);
  await until(
    'it logs why',
    () => received.length > 0 || pair.log.some(({ reason }) => /lacks the name|SIGNATURE/.test(reason)),
  );
  expect(received).toEqual([]);
});

it.each([
  ['lacks the alternative name', foreign['another cluster']],
  ['is not issued by', foreign['another CA']],
  ['is valid only from', expired],
  ['is not the key of', async (of) => ({ ...(await of.issue()), key: (await of.issue()).key })],
  ['is not a complete certificate', (of) => of.issue().then(({ cert, key }) => ({ cert: cert.slice(0, 200), key }))],
  ['is not valid for 127.0.0.1', (of) => of.issue({ hosts: ['db.example.com'] })],
])('keeps the old certificate if the new one %s', async (problem, issue) => {
  cluster.install(0, await issue(cluster));
  expect(checkSecurityFiles(cluster.config(0))).toMatchObject([{ message: expect.stringContaining(problem) }]);
  // The next test waits for the node to notice a new file by itself.
  await cluster.nodes[0].reload();
  // Each status request makes a new handshake, which the bad certificate would fail.
  const warning = async () => (await cluster.status()).replicas[0].warnings[0];
  await until('status reports it', async () => (await warning())?.message.includes(problem));
  expect((await warning()).code).toBe('certificate-reload-failed');
});

it('reports the expiry of a reloaded certificate', async () => {
  const issued = await cluster.issue({ notBefore: new Date(Date.now() - 85 * 86_400_000), days: 90 });
  cluster.install(0, issued);
  const line = `kimberlite_tls_certificate_expiry_timestamp_seconds ${Date.parse(new X509Certificate(issued.cert).validTo) / 1000}\n`;
  await until('the metric follows', async () => (await cluster.http('GET', '/metrics')).body.includes(line));
  expect((await cluster.status()).replicas[0].warnings).toMatchObject([{ code: 'certificate-expiring' }]);
});
