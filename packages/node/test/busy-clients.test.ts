import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setImmediate as iteration } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { createAuthority, issueCertificate } from '@kimberlite/auth/certificates';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { HttpIntake } from '../src/network/client/http-intake.ts';
import { InputScheduler } from '../src/network/client/input-scheduler.ts';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { firstByteTimeoutMs, openingTimeoutMs } from '../src/network/socket-limits.ts';
import { NodeTls } from '../src/security/node-tls.ts';
import { RecordingLogger } from './records.ts';

// A process that opens hundreds of connections on a busy host takes seconds between the steps of each.

const authority = await createAuthority({ name: 'test' });
const pair = await issueCertificate({ authority, cluster: '0'.repeat(32), hosts: ['localhost'] });
const request = 'GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

async function open({ tls = false, headersTimeout = 20_000 } = {}) {
  const server = createServer({ headersTimeout, connectionsCheckingInterval: 10 });
  const [inputs, logger] = [new InputScheduler(), new RecordingLogger()];
  new HttpIntake(server, { inputs, callerOf: () => 'a', request: (_, response) => response.writeHead(200).end() });
  const certificates = () => ({ server: pair });
  if (tls)
    new NodeTls({ mode: 'require', certificates, logger }).protect(
      server,
      'client',
      new SocketBudget('client', 9, logger),
    );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connect(server.address().port, '127.0.0.1');
  onTestFinished(() => void [socket.destroy(), server.close()]);
  return { server, inputs, socket };
}

async function pass(ms) {
  for (let passed = 0; passed < ms; passed += 1000) {
    vi.advanceTimersByTime(1000);
    await iteration();
  }
}

/** The client has sent its hello, and has not read the reply. */
async function stalledHandshake() {
  const { socket } = await open({ tls: true });
  const late = new Duplex({ read: () => {}, write: (bytes, _, written) => void socket.write(bytes, written) });
  const secured = connectTls({ socket: late, ca: authority.cert, servername: 'localhost' }).on('error', () => {});
  onTestFinished(() => void secured.destroy());
  await once(socket, 'readable');
  return { socket, late, secured };
}

test('a TLS handshake may go on late, but not much later', async () => {
  const { socket, late, secured } = await stalledHandshake();
  await pass(openingTimeoutMs - 1000);
  socket
    .on('data', (bytes) => late.push(bytes))
    .on('end', () => late.push(null))
    .resume();
  secured.write(request);
  expect(await text(secured)).toContain('200 OK');

  const abandoned = await stalledHandshake();
  await pass(openingTimeoutMs);
  await once(abandoned.socket.resume(), 'close');
});

test.each([
  [firstByteTimeoutMs, false],
  [openingTimeoutMs, true],
])('the first request has %i ms to begin; TLS: %s', async (timeoutMs, tls) => {
  const silentFor = async (ms) => {
    const { server, socket } = await open({ tls, headersTimeout: 20 });
    const client = tls ? connectTls({ socket, ca: authority.cert, servername: 'localhost' }) : socket;
    await once(server, 'clientError');
    const response = text(client);
    await pass(ms);
    return { client, response };
  };
  const late = await silentFor(timeoutMs - 1000);
  late.client.write(request);
  expect(await late.response).toContain('200 OK');
  expect(await (await silentFor(timeoutMs)).response).toContain('408');
});

test('a request that waits for its turn does not time out', async () => {
  const { server, inputs, socket } = await open({ headersTimeout: 20 });
  inputs.add({ tenant: 'http', caller: 'a' }, [once(server, 'clientError')].values());
  socket.write(request);
  expect(await text(socket)).toContain('200 OK');
});

test.each([
  [400, 'GET / HTTP/1.1\r\nno colon\r\n\r\n'],
  [408, 'GET / HTTP/1.1\r\n'],
  [431, `GET / HTTP/1.1\r\na: ${'b'.repeat(17_000)}`],
])('a faulty request gets %i', async (status, bytes) => {
  const { socket } = await open(status === 408 ? { headersTimeout: 20 } : {});
  socket.write(bytes);
  expect(String(await once(socket, 'data'))).toContain(`HTTP/1.1 ${status}`);
});
