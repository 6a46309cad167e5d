import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import tls from 'node:tls';
import { defineFunctions, route } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { haproxy, startHaproxy, tlsRecipe } from '../../support/haproxy.ts';
import { freePort } from '../../support/ports.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

const settings = { trustedProxies: ['127.0.0.1'], publicTenants: ['1'], failureTimeoutMs: '5000' };
let cluster: SecureCluster;
let silent: Promise<string>;

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  cluster.functions = defineFunctions({
    address: route('GET /address', ({ address }) => new Response(`<${address}>`), { public: true }),
  });
  // Node 0 also takes plain text.
  for (const replica of cluster.replicas)
    await cluster.restart(replica, { ...settings, tlsMode: replica === 0 ? 'prefer' : 'require' });
  await cluster.settled();
  await createNotes(await cluster.connect(), 1);
  silent = answerOf(await open(['PROXY TCP4']));
});
afterAll(() => cluster.close());

const header = (address: string) => `PROXY TCP4 ${address} 127.0.0.1 4711 443\r\n`;
const request = 'GET /address HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 192.0.2.9\r\nConnection: close\r\n\r\n';
const logged = () => cluster.log.map(({ line }) => line).join('\n');

/** Sends each part in its own packet. */
async function open(parts: readonly string[], { port = cluster.basePort, from = '127.0.0.1' } = {}): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, localAddress: from, noDelay: true }).on('error', () => {});
  await once(socket, 'connect');
  for (const part of parts) {
    await sleep(2);
    socket.write(part);
  }
  return socket;
}

/** The address that the route saw, or else the status line. */
async function answerOf(socket: Socket): Promise<string> {
  let text = '';
  socket.on('error', () => {}).on('data', (chunk) => (text += chunk));
  await new Promise((resolve) => socket.once('close', resolve));
  return /<(.*)>/.exec(text)?.[1] ?? text.split('\r\n')[0];
}

function askOverTls(socket: Socket): Promise<string> {
  const secured = tls.connect({ socket, host: '127.0.0.1', ca: cluster.ca });
  secured.write(request);
  return answerOf(secured);
}

test.each([
  ['a header', [header('192.0.2.1')], '192.0.2.1'],
  ['a header in pieces', [...header('192.0.2.1')], '192.0.2.1'],
  ['a header that names another trusted proxy', [header('127.0.0.1')], '192.0.2.9'],
  ['no header', [], '192.0.2.9'],
])('a trusted proxy may send %s', async (_, parts, address) => {
  expect(await askOverTls(await open(parts))).toBe(address);
  expect(await answerOf(await open([...parts, request]))).toBe(address);
  expect(await answerOf(await open([parts.join('') + request]))).toBe(address);
});

test('only the first header counts, and only from a trusted proxy', async () => {
  const own = header('192.0.2.2') + request;
  expect(await answerOf(await open([header('192.0.2.1') + own]))).toContain('400');
  expect(await answerOf(await open([own], { from: '127.0.0.2' }))).toContain('400');
  expect(logged()).toMatch(/PROXY header from 127.0.0.2: .* list it in trustedProxies/);
});

test('a malformed header ends the connection, and the log says why', async () => {
  expect(await answerOf(await open([header('nowhere') + request]))).toBe('');
  expect(logged()).toContain('PROXY header from 127.0.0.1: it does not have two addresses');
});

test.for(['send-proxy-v2', 'send-proxy'])("the manual's haproxy names callers over TLS with %s", async (option, t) => {
  const port = await freePort();
  const config = tlsRecipe(port, cluster.basePort).replace('send-proxy-v2', option);
  const logChecks = '  option log-health-checks\n';
  const balancer = startHaproxy(haproxy.require(t), cluster.directory.path, config + logChecks);
  await until('each node passes its check', () => balancer.err.split('Layer7 check passed').length > 3);
  const callers = Array.from({ length: 12 }, (_, i) => `127.0.0.${10 + i}`);
  expect(await Promise.all(callers.map(async (from) => askOverTls(await open([], { port, from }))))).toEqual(callers);
  const db = await cluster.connect({ endpoints: [`wss://127.0.0.1:${port}`] });
  await db.tenant(1).table('notes').upsert({ id: 1, text: option });
});

test('an unfinished header times out', async () => expect(await silent).toBe(''));

test('a node without TLS takes the header too', async ({ onTestFinished }) => {
  const plain = await SecureCluster.format(1);
  onTestFinished(() => plain.close());
  plain.functions = cluster.functions;
  await plain.restart(0, { ...settings, tlsCert: undefined, tlsKey: undefined, tlsCa: undefined });
  for (const parts of [[header('192.0.2.1'), request], [header('192.0.2.1') + request]])
    await expect.poll(async () => answerOf(await open(parts, { port: plain.basePort }))).toBe('192.0.2.1');
});
