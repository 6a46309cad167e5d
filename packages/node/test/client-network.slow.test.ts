import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { err, replicaId } from '@kimberlite/base';
import { createCodec, type ServerMessage } from '@kimberlite/wire';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { OriginCheck } from '../src/network/origin-check.ts';
import { ClientLink } from '../src/client-port/client-link.ts';
import { requestAction } from '../src/admin/action-socket.ts';
import { ClientNetwork, type ClientNetworkOptions } from '../src/client-port/client-network.ts';
import { InputScheduler } from '../src/network/client/input-scheduler.ts';
import {
  clientPingAfter,
  controlFramesMax,
  handshakeTimeoutMs,
  idleConnectionsMax,
  upgradesPerIteration,
} from '../src/network/socket-limits.ts';
import { Authenticator } from '../src/security/authenticator.ts';
import { Visitors } from '../src/security/visitors.ts';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { eventually } from './eventually.ts';
import { quietMetrics, RecordingLogger, sample } from './records.ts';
import { slowProxy, ticksUntil } from './slow-proxy.ts';

const codec = createCodec();
const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

type Bounds = Partial<
  Pick<
    ClientNetworkOptions,
    'connectionsMax' | 'descriptorsMax' | 'primary' | 'queueBytesMax' | 'queueBytesTotalMax' | 'request'
  >
>;

async function server(bounds: Bounds = {}, steps: () => Iterable<number> = () => []) {
  const logger = new RecordingLogger();
  const metrics = quietMetrics();
  const opened: number[] = [];
  const closed: number[] = [];
  const received: { readonly from: number; readonly bytes: Uint8Array }[] = [];
  const network = new ClientNetwork({
    fleet: { senderOf: () => null },
    access: new OriginCheck({ hosts: ['db.example.com'], origins: () => ['http://127.0.0.1:7021'] }),
    codec,
    authenticator: new Authenticator({ verifier: null, isRequired: false, logger, metrics }),
    visitors: new Visitors({ clientsMax: 10 }, { authMode: null, descriptorsMax: Infinity, metrics }),
    replica: replicaId(0),
    connectionsMax: 10,
    descriptorsMax: Number.POSITIVE_INFINITY,
    budget: new SocketBudget('client', (bounds.connectionsMax ?? 10) + idleConnectionsMax, logger),
    forwarding: { open: () => err('there are no peers') },
    primary: () => 0,
    allowsActions: () => false,
    act: async () => null,
    request: (request, response) => request.pipe(response),
    queueBytesMax: 1_000_000,
    queueBytesTotalMax: 10_000_000,
    ...bounds,
    opened: (id) => opened.push(id),
    inputs: new InputScheduler(),
    receive: (from, bytes) => {
      received.push({ from, bytes });
      return steps();
    },
    closed: (id) => closed.push(id),
    logger,
    metrics,
  });
  const { port } = await network.listen({ host: '127.0.0.1', port: 0 });
  closing.push(() => network.stop());
  return { network, logger, metrics, opened, closed, received, port };
}

/** A client of raw frames. `ended` resolves with how the connection ended. */
function client(port: number, options: { headers?: Record<string, string>; origin?: string } = {}, path = '') {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, { perMessageDeflate: false, ...options });
  closing.push(() => socket.terminate());
  const frames: Buffer[] = [];
  socket.on('message', (data: Buffer) => frames.push(data));
  const ended = new Promise<string>((resolve) => {
    socket.on('unexpected-response', (_request, response) => {
      let body = '';
      response.on('data', (chunk: Buffer) => {
        body += chunk.toString();
      });
      response.on('end', () => resolve(`http ${response.statusCode} ${body}`));
    });
    socket.on('close', (code, reason) => resolve(`${code} ${reason.toString()}`));
    socket.on('error', () => {});
  });
  const isOpen = new Promise<void>((resolve) => socket.on('open', () => resolve()));
  return { socket, frames, ended, isOpen };
}

const errorsIn = (frames: readonly Buffer[]): string[] =>
  frames.flatMap((frame) => {
    const messages = codec.decodeServerFrame(frame);
    const list: readonly ServerMessage[] = messages.ok ? messages.value : [];
    return list.flatMap((message) => (message.type === 'error' ? [message.code] : []));
  });

it('a full backup keeps its last descriptors for tunnels to the primary', async () => {
  const { port } = await server({ descriptorsMax: 8, primary: () => 1 });
  await Promise.all([0, 1, 2].map(() => client(port).isOpen));
  const full = /^http 503 the 8 file descriptors for clients are taken/;
  expect(await client(port).ended).toMatch(full);
  expect(await client(port, {}, '/?replica=2').ended).toMatch(full);
  // The node admits this one, and only then finds that it has no route.
  expect(await client(port, {}, '/?replica=1').ended).toMatch(/^http 502 there are no peers/);
});

it('a backup reserves no descriptor for a page, and checks its origin', async () => {
  const { port } = await server({ descriptorsMax: 8, primary: () => 1 });
  const outcomeOf = (options = {}): Promise<string> => {
    const { isOpen, ended } = client(port, options, '/?streams');
    return Promise.race([isOpen.then(() => 'open'), ended]);
  };
  expect(await outcomeOf({ origin: 'https://other.example' })).toMatch(/^http 403/);
  const outcomes = await Promise.all(Array.from({ length: 6 }, () => outcomeOf()));
  expect(outcomes.toSorted()).toEqual([expect.stringMatching(/^http 503/), ...Array(5).fill('open')]);
});

it('an offer to upgrade to HTTP/2 is served over HTTP/1.1, and the connection stays usable', async () => {
  const { port } = await server();
  const socket = connect(port, '127.0.0.1');
  closing.push(() => socket.destroy());
  let received = '';
  socket.on('data', (chunk) => {
    received += chunk;
  });
  const offer = 'connection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AAMAAABk';
  for (const body of ['first', 'again']) {
    socket.write(`POST /v1/exec HTTP/1.1\r\nhost: localhost\r\n${offer}\r\ncontent-length: 5\r\n\r\n${body}`);
    await vi.waitUntil(() => received.endsWith(`${body}\r\n0\r\n\r\n`), { timeout: 10_000 });
  }
  expect(received.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 200', 'HTTP/1.1 200']);
});

it.each([
  ['content-length: 5', 'first'],
  ['transfer-encoding: chunked', '5\r\nfirst\r\n0\r\n\r\n'],
])('a request for a WebSocket with %s is served as plain HTTP', async (framing, body) => {
  const { port } = await server();
  const socket = connect(port, '127.0.0.1');
  closing.push(() => socket.destroy());
  const offer = `connection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: ${'A'.repeat(22)}==`;
  socket.write(`GET / HTTP/1.1\r\nhost: localhost\r\n${offer}\r\n${framing}\r\n\r\n${body}`);
  expect(String(await new Promise((resolve) => socket.once('data', resolve)))).toMatch(/^HTTP\/1.1 200/);
});

it('a connection is not read while its frames wait, and loses none of them', async () => {
  let isStuck = true;
  const { port, received } = await server({}, function* () {
    while (isStuck) yield 0;
  });
  const { socket, isOpen } = client(port);
  await isOpen;
  const frames = 400;
  for (let i = 0; i < frames; i++) socket.send(Buffer.alloc(100_000, i));
  await vi.waitUntil(() => received.length > 0, { timeout: 10_000 });
  // A node that kept reading would have taken all of it by the time that the queue stops shrinking.
  let queued = 0;
  await vi.waitUntil(() => queued === (queued = socket.bufferedAmount), { timeout: 10_000, interval: 200 });
  expect(queued).toBeGreaterThan(0);
  isStuck = false;
  await vi.waitUntil(() => received.length === frames, { timeout: 10_000 });
  expect(received.map(({ bytes }) => bytes[0])).toEqual(Array.from({ length: frames }, (_, i) => i % 256));
});

it('a flood of pings ends the connection', async () => {
  const { port, metrics } = await server();
  const { socket, isOpen, ended } = client(port);
  await isOpen;
  socket.send(Buffer.of(1));
  for (let i = 0; i < 3 * controlFramesMax; i++) socket.ping();
  await ended;
  expect(await sample(metrics, 'kimberlite_client_refusals_total{reason="bad-frame"}')).toBe(1);
});

it('pipelined requests are all answered, a few at a time', async () => {
  let [open, most, answered] = [0, 0, 0];
  const { port } = await server({
    request: (_, response) => {
      most = Math.max(most, ++open);
      setImmediate(() => response.end(() => ([open, answered] = [open - 1, answered + 1])));
    },
  });
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  closing.push(() => socket.destroy());
  socket.resume().write('GET / HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(5000));
  await vi.waitUntil(() => answered === 5000 || socket.destroyed, { timeout: 20_000 });
  expect(answered).toBe(5000);
  expect(most).toBeLessThan(100);
});

it('a page learns why a full node refuses it', async () => {
  const { port } = await server({ connectionsMax: 0 });
  const { frames, ended } = client(port, { origin: 'http://127.0.0.1:7021' });
  expect(await ended).toMatch(/^1008 too-many/);
  expect(frames.flatMap((frame) => codec.decodeServerFrame(frame).value)).toMatchObject([
    { notice: 'TooManyConnections', message: expect.stringContaining('clientsMax') },
    { code: 'too-many' },
  ]);
});

it('headers have a deadline, but a whole request has none', async () => {
  const { port, network } = await server();
  expect(network.server.requestTimeout).toBe(0);
  const socket = connect(port, '127.0.0.1');
  closing.push(() => socket.destroy());
  socket.write('GET / HTTP/1.1\r\n');
  expect(String(await once(socket, 'data'))).toContain('408');
});

describe('the client port', () => {
  it.each<[string, { headers?: Record<string, string>; origin?: string }]>([
    ['a program, which sends no origin', {}],
    ['by a loopback name', { headers: { host: 'localhost:7001' } }],
    ['by a loopback address', { headers: { host: '127.9.9.9' } }],
    ['by IPv6 loopback', { headers: { host: '[::1]:7001' } }],
    ['by a configured name', { headers: { host: 'DB.example.com:443' } }],
    ['a page of the cluster', { origin: 'http://127.0.0.1:7021' }],
    ['the same page under another loopback name', { origin: 'http://localhost:7021' }],
  ])('accepts a connection: %s', async (_, options) => {
    const { port, opened } = await server();
    await client(port, options).isOpen;
    expect(opened).toEqual([1]);
  });

  it.each<[string, { headers?: Record<string, string>; origin?: string }, RegExp]>([
    ['a foreign page', { origin: 'https://evil.example' }, /^http 403 .*evil\.example.*allowedOrigins/],
    ['a page of another port', { origin: 'http://127.0.0.1:7022' }, /^http 403 .*allowedOrigins/],
    ['a page without an origin of its own', { origin: 'null' }, /^http 403/],
    ['a rebound name', { headers: { host: 'evil.example:7001' } }, /^http 403 .*"evil\.example:7001".*allowedHosts/],
    ['a name that only looks like loopback', { headers: { host: 'localhost.evil.example' } }, /^http 403/],
    ['a name that begins like an address', { headers: { host: '127.0.0.1.evil.example' } }, /^http 403/],
    ['a name with a user', { headers: { host: 'evil@localhost' } }, /^http 403/],
  ])('refuses %s', async (_, options, answer) => {
    const { port, opened } = await server();
    expect(await client(port, options).ended).toMatch(answer);
    expect(opened).toEqual([]);
  });

  it('logs each refusal reason once, and counts every attempt', async () => {
    const { port, logger, metrics } = await server();
    for (const host of ['one.example', 'one.example', 'two.example', 'one.example'])
      await client(port, { headers: { host } }).ended;
    expect(logger.lines.map(({ fields }) => fields['host'])).toEqual(['one.example', 'two.example']);
    expect(await sample(metrics, 'kimberlite_client_refusals_total{reason="host"}')).toBe(4);
  });

  it('refuses a connection above clientsMax with 503', async () => {
    const { port, metrics } = await server({ connectionsMax: 2 });
    await client(port).isOpen;
    await client(port).isOpen;
    expect(await client(port).ended).toMatch(/^http 503 .*clientsMax/);
    expect(await sample(metrics, 'kimberlite_client_connections')).toBe(2);
  });
});

it('the Host header is required, and may be the local address of the connection', () => {
  const access = new OriginCheck({ hosts: [], origins: () => [] });
  expect([undefined, '', ':7001', '/'].map((header) => access.hostAllowed(header, '10.0.0.1'))).toEqual(
    Array(4).fill(false),
  );
  expect(access.hostAllowed('10.0.0.1:7001', '::ffff:10.0.0.1')).toBe(true);
  expect(access.hostAllowed('10.0.0.2:7001', '10.0.0.1')).toBe(false);
});

describe('simultaneous connections', () => {
  const request = [
    'GET / HTTP/1.1',
    'Host: localhost',
    'Connection: Upgrade',
    'Upgrade: websocket',
    'Sec-WebSocket-Version: 13',
    `Sec-WebSocket-Key: ${'A'.repeat(22)}==`,
    '\r\n',
  ].join('\r\n');

  /** Opens TCP connections that have not sent a request yet. */
  async function openSockets(port: number, size: number): Promise<Socket[]> {
    const sockets = Array.from({ length: size }, () => connect(port, '127.0.0.1').on('error', () => {}));
    closing.push(() => sockets.map((socket) => socket.destroy()));
    await Promise.all(sockets.map((socket) => once(socket, 'connect')));
    await new Promise((resolve) => setTimeout(resolve, 50));
    return sockets;
  }

  it('are admitted a few per event-loop iteration', async () => {
    const { port, opened } = await server({ connectionsMax: 100 });
    for (const socket of await openSockets(port, 50)) socket.write(request);
    const admitted: number[] = [];
    for (let before = 0; before < 50; before = opened.length) {
      await new Promise((resolve) => setImmediate(resolve));
      admitted.push(opened.length - before);
    }
    expect(Math.max(...admitted)).toBeLessThanOrEqual(upgradesPerIteration);
  });

  it('leave nothing open if they reset while queued', async () => {
    const { port, opened, closed } = await server({ connectionsMax: 100 });
    const sockets = await openSockets(port, 50);
    for (const socket of sockets) socket.write(request);
    await eventually('the first are admitted', () => opened.length > 0);
    for (const socket of sockets) socket.resetAndDestroy();
    await client(port).isOpen;
    await eventually('only the one that stayed is left', () => opened.length - closed.length === 1);
  });
});

describe('connections without an upgrade', () => {
  const silent = (port: number): { over: boolean } => {
    const state = { over: false };
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    socket.resume().on('close', () => {
      state.over = true;
    });
    closing.push(() => socket.destroy());
    return state;
  };

  it('are closed after a timeout', async () => {
    const { port } = await server();
    const one = silent(port);
    await eventually('it is over', () => one.over);
  });

  it('are closed beyond their file descriptor limit', async () => {
    const { port } = await server({ connectionsMax: 1 });
    const all = Array.from({ length: idleConnectionsMax + 6 }, () => silent(port));
    await eventually('some are closed', () => all.some(({ over }) => over));
    expect(all.filter(({ over }) => over).length).toBeLessThanOrEqual(5);
  });

  it('are destroyed after a refusal if the client does not close', async () => {
    const { port } = await server();
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {});
    closing.push(() => socket.destroy());
    socket.write('GET / HTTP/1.1\r\nHost: evil.example\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    const [answer] = (await once(socket, 'data')) as [Buffer];
    expect(answer.toString()).toMatch(/^HTTP\/1.1 403 /);
    await eventually('a write fails', () => {
      socket.write('.');
      return socket.destroyed;
    });
  });
});

describe('a connection', () => {
  it('carries frames both ways and has a unique id', async () => {
    const { port, network, received, opened, closed } = await server();
    const a = client(port);
    await a.isOpen;
    const b = client(port);
    await b.isOpen;
    b.socket.send(Uint8Array.of(1, 2, 3));
    await eventually('the frame is there', () => received.length === 1);
    expect(received[0]).toEqual({ from: 2, bytes: Uint8Array.of(1, 2, 3) });
    expect(Object.getPrototypeOf(received[0]?.bytes)).toBe(Uint8Array.prototype);
    network.send(2, Uint8Array.of(4));
    await eventually('the answer is there', () => b.frames.length === 1);
    expect(a.frames).toEqual([]);
    a.socket.close();
    await eventually('the close is reported', () => closed.length === 1);
    expect([opened, closed]).toEqual([[1, 2], [1]]);
    network.send(1, Uint8Array.of(5));
  });

  it('is closed with the reason the host gives', async () => {
    const { port, network } = await server();
    const { ended, isOpen, frames } = client(port);
    await isOpen;
    network.send(1, codec.encodeServerFrame([{ type: 'error', code: 'wrong-cluster', message: 'not here' }]));
    network.close(1, `not this cluster: ${'é'.repeat(200)}`);
    expect(await ended).toMatch(/^1008 not this cluster: é+…$/);
    expect(errorsIn(frames)).toEqual(['wrong-cluster']);
  });

  it('stays open if its hello arrived while the process was stalled', async () => {
    const { port, received } = await server();
    const { socket, isOpen } = client(port);
    await isOpen;
    socket.send(Uint8Array.of(1));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, handshakeTimeoutMs + 50);
    await eventually('the hello is read', () => received.length === 1);
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(socket.readyState).toBe(WebSocket.OPEN);
  });

  it('stays open while a large frame arrives slowly', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    closing.push(() => vi.useRealTimers());
    const { port, received, closed } = await server();
    const proxy = await slowProxy({ host: '127.0.0.1', port }, 1_000);
    closing.push(proxy.close);
    const { socket } = client(proxy.address.port);
    socket.on('open', () => {
      socket.send(new Uint8Array(1));
      socket.send(new Uint8Array(20_000));
    });
    await ticksUntil('all of it is there, or the connection is gone', () => received.length === 2 || closed.length > 0);
    expect(received.map(({ bytes }) => bytes.length)).toEqual([1, 20_000]);
  });

  it('is closed if it sends no hello', async () => {
    const { port } = await server();
    const { ended, frames } = client(port);
    expect(await ended).toMatch(/^1008 not-greeted/);
    expect(errorsIn(frames)).toEqual(['not-greeted']);
  });

  it.each<[string, string | Uint8Array, RegExp]>([
    ['text', 'hello', /^1008 bad-frame/],
    ['an oversized frame', new Uint8Array(4_194_305), /^(1009|1008 too-large|1006)/],
  ])('is closed if it sends %s', async (_, sent, reason) => {
    const { port, received, closed } = await server();
    const { socket, ended, isOpen } = client(port);
    await isOpen;
    socket.send(sent);
    expect(await ended).toMatch(reason);
    await eventually('the host is notified', () => closed.length === 1);
    expect(received).toEqual([]);
  });

  it('is pinged while idle, but not while it exchanges frames', async () => {
    const unheardMs = vi.spyOn(clientPingAfter, 'unheardMs', 'get').mockReturnValue(1_900);
    closing.push(() => unheardMs.mockRestore());
    const { port, network, opened } = await server();
    const [busy, idle] = [client(port), client(port)];
    const pings = { busy: 0, idle: 0 };
    busy.socket.on('ping', () => pings.busy++);
    idle.socket.on('ping', () => pings.idle++);
    await Promise.all([busy.isOpen, idle.isOpen]);
    for (const { socket } of [busy, idle]) socket.send(Uint8Array.of(0));
    const traffic = setInterval(() => {
      busy.socket.send(Uint8Array.of(0));
      for (const id of opened) network.send(id, Uint8Array.of(0));
    }, 20);
    closing.push(() => clearInterval(traffic));
    await eventually('the idle client is pinged', () => pings.idle >= 3);
    // The first check may come before any traffic.
    expect(pings.busy).toBeLessThan(2);
  });

  it('gets a "stopping" error when the node stops', async () => {
    const { port, network } = await server();
    const { ended, isOpen, frames } = client(port);
    await isOpen;
    await network.stop();
    expect(await ended).toMatch(/^1008 stopping/);
    expect(errorsIn(frames)).toEqual(['stopping']);
  });
});

describe('a client that does not read its replies', () => {
  const flood = async (bounds: Bounds, clients: number) => {
    const made = await server(bounds);
    const paused = Array.from({ length: clients }, () => client(made.port));
    for (const one of paused) {
      await one.isOpen;
      // Stands in for its hello. It reads nothing afterwards.
      one.socket.send(Uint8Array.of(0));
      one.socket.pause();
    }
    await eventually('all have sent a frame', () => made.received.length === clients);
    return { ...made, paused };
  };
  const frame = new Uint8Array(200_000);

  it('is closed when its queue exceeds the limit, while others stay open', async () => {
    const { network, logger, closed, metrics, port } = await flood({ queueBytesTotalMax: 1_000_000_000 }, 1);
    const healthy = client(port);
    await healthy.isOpen;
    // The kernel's buffers take the first megabytes.
    await eventually('it is closed', () => {
      network.send(1, frame);
      network.send(2, frame.subarray(0, 10));
      return closed.length > 0;
    });
    expect(closed).toEqual([1]);
    expect(logger.text()).toContain('is not reading its replies');
    expect(await sample(metrics, 'kimberlite_client_refusals_total{reason="slow-reader"}')).toBe(1);
    expect(healthy.socket.readyState).toBe(WebSocket.OPEN);
  });

  it('is closed when the total of all queues exceeds its limit', async () => {
    const { network, closed } = await flood({ queueBytesMax: 30_000_000, queueBytesTotalMax: 4_000_000 }, 3);
    await eventually('one is closed', () => {
      for (const id of [1, 2, 3]) network.send(id, frame);
      return closed.length > 0;
    });
    expect(closed.length).toBeLessThan(3);
  });

  it('does not have its queue measured on every send to another slow client', async () => {
    const clients = 10;
    const { network } = await flood({ queueBytesMax: 30_000_000, queueBytesTotalMax: 30_000_000 }, clients);
    const toAll = (bytes: Uint8Array): void => {
      for (let id = 1; id <= clients; id++) network.send(id, bytes);
    };
    // Within one event-loop iteration, so that the queues do not drain.
    toAll(frame);
    toAll(frame);
    const reads = vi.spyOn(ClientLink.prototype, 'waitingBytes', 'get');
    closing.push(() => reads.mockRestore());
    toAll(frame.subarray(0, 10));
    expect(reads.mock.calls.length).toBeLessThanOrEqual(3 * clients);
  });

  it('is not read from while its queue is large, and is again once it reads', async () => {
    const { network, paused, received } = await flood(
      { queueBytesMax: 100_000_000, queueBytesTotalMax: 100_000_000 },
      1,
    );
    const [one] = paused;
    for (let i = 0; i < 150; i++) network.send(1, frame);
    one?.socket.send(Uint8Array.of(1));
    let polls = 0;
    await eventually('50 polls have passed', () => ++polls > 50);
    expect(received).toHaveLength(1);
    one?.socket.resume();
    await eventually('its frame is received', () => received.length === 2);
    expect(one?.frames.length).toBeGreaterThan(0);
  });

  it('is closed even if nothing more is sent to it', async () => {
    const { network, closed, logger } = await flood({ queueBytesMax: 100_000_000, queueBytesTotalMax: 100_000_000 }, 1);
    for (let i = 0; i < 100; i++) network.send(1, frame);
    await eventually('it is closed', () => closed.length === 1, 20_000);
    expect(logger.text()).toContain('is not reading its replies');
  });
});

it.each([0, 1])('refuses an operator action for replica %i where actions are denied', async (replica) => {
  const { port, logger } = await server();
  const result = await requestAction({ endpoint: `ws://127.0.0.1:${port}`, cluster: 'c', replica, route: '/transfer' });
  expect(result.type).toBe('not-delivered');
  expect(logger.text('warn')).toContain('clientPortActions');
});

it('pings that arrive together are all answered, up to the limit', async () => {
  const { port } = await server();
  const { socket, isOpen, ended } = client(port);
  const [[response]] = await Promise.all([once(socket, 'upgrade'), isOpen]);
  const pings = controlFramesMax / 2;
  let pongs = 0;
  const answered = new Promise((resolve) => socket.on('pong', () => ++pongs === pings && resolve('answered')));
  response.socket.cork();
  socket.send(Buffer.of(1));
  for (let i = 0; i < pings; i++) socket.ping();
  response.socket.uncork();
  expect(await Promise.race([answered, ended])).toBe('answered');
});
