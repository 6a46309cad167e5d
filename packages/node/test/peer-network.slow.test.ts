import { createServer } from 'node:net';
import { clusterId, seedRandom, protocolVersion, type ReplicaId, replicaId } from '@kimberlite/base';
import { createCodec, type PeerHello } from '@kimberlite/wire';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { freePorts } from '../../../test/support/ports.ts';
import { startProxy } from '../../../test/support/proxy.ts';
import { until } from '../../../test/support/wait.ts';
import { type Address, formatAddress } from '../src/config/address.ts';
import { PeerNetwork } from '../src/peers/peer-network.ts';
import { WipedPeerCheck } from '../src/peers/wiped-peer-check.ts';
import { SocketBudget } from '../src/network/socket-budget.ts';
import { livenessTickMs } from '../src/network/socket-limits.ts';
import { eventually } from './eventually.ts';
import { quietMetrics, RecordingLogger, sample } from './records.ts';
import { refusingPort } from './refusing-port.ts';
import { slowProxy, ticksUntil } from './slow-proxy.ts';

const codec = createCodec();
const cluster = clusterId('0123456789abcdef0123456789abcdef');
const [unused, alsoUnused] = [await refusingPort(), await refusingPort()];
const nowhere: Address = unused.at;
afterAll(() => {
  for (const { release } of [unused, alsoUnused]) release();
});

interface Node {
  readonly network: PeerNetwork;
  readonly logger: RecordingLogger;
  readonly metrics: ReturnType<typeof quietMetrics>;
  readonly received: { readonly from: ReplicaId; readonly text: string }[];
  at: Address;
}

interface NodeChanges {
  readonly hello?: Partial<PeerHello>;
  /** Called whenever the node makes a hello. It returns the view to report. */
  readonly view?: () => number;
  readonly secret?: string | null;
  readonly queueBytesMax?: number;
  readonly arriving?: (bytes: number) => void;
  readonly listen?: Address;
  /** Why the peer history refuses other replicas. */
  readonly historyProblem?: string;
  readonly history?: WipedPeerCheck;
  readonly groupMismatch?: (message: string) => void;
  /** The node has not read its data directory yet. */
  readonly opening?: boolean;
  /** The handshake names the address on which the node listens. */
  readonly announces?: boolean;
}

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

/** A node of three that listens; `addresses` are filled in as far as they are known. */
async function node(replica: number, addresses: readonly Address[], changes: NodeChanges = {}): Promise<Node> {
  const logger = new RecordingLogger();
  const metrics = quietMetrics();
  const received: Node['received'] = [];
  const hello: PeerHello = {
    cluster,
    replica: replicaId(replica),
    incarnation: 0,
    view: 0,
    epoch: 0,
    voters: [0, 1, 2],
    protocolVersion,
    protocolVersionOldest: 1,
    versionInForce: 1,
    pipelineMax: 8,
    slots: 1024,
    checkpointInterval: 256,
    began: 'nothing',
    firstOp: 'a'.repeat(32),
    endpoint: `ws://node-${replica}`,
    adminUrl: null,
    ...changes.hello,
  };
  const announced: { peerAddress?: string } = {};
  const problem = () => changes.historyProblem ?? null;
  const network = new PeerNetwork({
    replica: replicaId(replica),
    addresses,
    hello: () => (changes.opening === true ? null : { ...hello, ...announced, view: changes.view?.() ?? hello.view }),
    wipedPeerCheck: changes.history ?? { problem, snapshot: () => problem, record: () => {} },
    secret: changes.secret ?? null,
    codec,
    queueBytesMax: changes.queueBytesMax ?? 1_000_000,
    budget: new SocketBudget('peer', 256, logger),
    forwarded: ({ socket }) => socket.destroy(),
    random: seedRandom(replica),
    receive: (from, frame) => received.push({ from, text: Buffer.from(frame).toString() }),
    arrivals: () => changes.arriving ?? (() => {}),
    groupMismatch: changes.groupMismatch ?? (() => {}),
    logger,
    metrics,
  });
  closing.push(() => network.close());
  const at = await network.listen(changes.listen ?? { host: '127.0.0.1', port: 0 });
  if (changes.announces === true) announced.peerAddress = formatAddress(at);
  return { network, logger, metrics, received, at };
}

/** Replica 0 listens, replica 2 dials it. */
async function pair(lower: NodeChanges = {}, higher: NodeChanges = {}): Promise<readonly [Node, Node]> {
  const zero = await node(0, [nowhere, nowhere, nowhere], lower);
  const two = await node(2, [zero.at, nowhere, nowhere], higher);
  two.network.dial();
  return [zero, two];
}

const connected = (a: Node, peer: number): boolean => a.network.problems().get(replicaId(peer)) === null;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

it('a host that answers no dial is unreachable, not refused', async () => {
  const proxy = await startProxy({ to: nowhere.port });
  closing.push(proxy.close);
  proxy.cut();
  const two = await node(2, [proxy.address, nowhere, nowhere]);
  two.network.dial();
  const problem = () => two.network.problems().get(replicaId(0));
  await until('the dial has failed', () => problem() !== 'not connected yet');
  expect(problem()).toBe('no answer within 2000 ms');
  expect(two.logger.text()).not.toContain('refused a replica');
});

it('reports the bytes of a large frame before it is complete', async () => {
  const framesAtRead: number[] = [];
  const [zero, two] = await pair({ arriving: () => framesAtRead.push(zero.received.length) });
  await eventually('connected', () => connected(two, 0) && connected(zero, 2));
  two.network.send(replicaId(0), new Uint8Array(500_000));
  await eventually('the frame has arrived', () => zero.received.length === 1);
  expect(framesAtRead).toContain(0);
});

describe('a replica that announces another address than the listed one', () => {
  const announces = true;
  const dials = async (from: Node): Promise<number> =>
    (await sample(from.metrics, 'kimberlite_peer_dials_total{peer="0"}')) ?? 0;

  it('is not followed if its handshake is refused, or while it is known behind a proxy', async () => {
    const refusedBy = async (changes: NodeChanges): Promise<void> => {
      const two = await node(2, [nowhere, nowhere, nowhere], { announces, ...changes });
      const zero = await node(0, [nowhere, nowhere, two.at], { announces });
      for (const { network } of [zero, two]) network.dial();
      await eventually('the check is refused', () => two.logger.text().includes('refused a replica'));
      const before = await dials(two);
      await until('it has dialled again', async () => (await dials(two)) > before + 3);
      expect([connected(two, 0), two.logger.text()]).toEqual([false, expect.not.stringContaining(`${zero.at.port}`)]);
    };
    const cutOff = async (): Promise<void> => {
      const later = { host: '127.0.0.1', port: (await freePorts(1))[0] ?? 0 };
      const zero = await node(0, [nowhere, nowhere, later], { announces });
      const proxy = await startProxy({ to: zero.at.port });
      const two = await node(2, [proxy.address, nowhere, nowhere], { announces, listen: later });
      for (const { network } of [zero, two]) network.dial();
      await eventually('connected', () => connected(two, 0) && connected(zero, 2));
      proxy.close();
      // By then replica 0 has announced its address in a check.
      await until('it has dialled for 3 s', async () => (await dials(two)) > 55);
      expect(connected(two, 0)).toBe(false);
    };
    await Promise.all([refusedBy({ historyProblem: 'replaced' }), refusedBy({ secret: 'another' }), cutOff()]);
  });
});

describe('a view change during a handshake', () => {
  const historyAt = (view: number): WipedPeerCheck => {
    const history = new WipedPeerCheck(null, new RecordingLogger(), 3);
    for (const replica of [0, 2]) history.record(replica, { incarnation: 0, view });
    return history;
  };

  /** Connects a peer that enters view 17 just after making its `nth` hello. The other side learns of that at once. */
  async function change(replica: number, nth: number, viewAfter: number): Promise<readonly [Node, Node]> {
    const history = historyAt(16);
    let hellos = 0;
    const view = (): number => {
      hellos += 1;
      if (hellos === nth) history.record(replica, { incarnation: 0, view: 17 });
      return hellos <= nth ? 16 : viewAfter;
    };
    return replica === 0 ? pair({ view }, { history }) : pair({ history }, { view });
  }

  // A node makes a hello for each connection that it opens, and another when the peer's challenge arrives. Replica 2
  // dials two peers, so its third hello is the one that is sent.
  const moments = [
    { replica: 0, nth: 1 },
    { replica: 0, nth: 2 },
    { replica: 2, nth: 1 },
    { replica: 2, nth: 3 },
  ];

  it.each(moments)('does not tell healthy replica $replica to empty its directory (hello $nth)', async (moment) => {
    const [zero, two] = await change(moment.replica, moment.nth, 17);
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    expect(zero.logger.text() + two.logger.text()).not.toContain('refused');
    expect((moment.replica === 0 ? two : zero).network.hellos()[moment.replica]?.view).toBe(17);
  });

  it.each(moments)('still refuses replica $replica if it stays in the old view (hello $nth)', async (moment) => {
    const both = await change(moment.replica, moment.nth, 16);
    const text = () => both.map(({ logger }) => logger.text()).join();
    await eventually('it is refused', () => text().includes('data directory is new or stale (view 16, was view 17)'));
    expect(text()).not.toContain('connected to a replica');
  });

  it.each([
    { viewAfter: 17, logged: 'connected to a replica', absent: 'refused' },
    { viewAfter: 16, logged: 'data directory is new or stale', absent: 'connected to a replica' },
  ])('judges an older release by its second handshake (view $viewAfter)', async ({ viewAfter, logged, absent }) => {
    const history = historyAt(17);
    const handshakes = vi.spyOn(history, 'snapshot').mock.calls;
    const view = (): number => (handshakes.length < 2 ? 16 : viewAfter);
    const [zero] = await pair({ history }, { view, hello: { protocolVersion: 5 } });
    await eventually(logged, () => zero.logger.text().includes(logged));
    expect(zero.logger.text()).not.toContain(absent);
  });
});

describe('a reloaded `replicas`', () => {
  it('is checked without a refusal although the view has risen since the handshake message was made', async () => {
    const history = new WipedPeerCheck(null, new RecordingLogger(), 3);
    const [zero, two] = await pair({ announces: true, history }, { announces: true });
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    zero.network.heard(replicaId(2), 0, 1);
    zero.network.dial();
    zero.network.configure([nowhere, nowhere, alsoUnused.at]);
    await eventually('it is found', () => zero.network.peerAddresses()[0]?.address === formatAddress(two.at));
  });

  it('redirects a replica that cannot connect, and one that is connected', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere], { announces: true });
    const two = await node(2, [nowhere, nowhere, nowhere]);
    two.network.dial();
    two.network.configure([zero.at, nowhere, nowhere]);
    await eventually('connected', () => connected(two, 0));
    let proxied = 0;
    const proxy = await startProxy({ to: (nth) => ((proxied = nth + 1), zero.at.port) });
    closing.push(proxy.close);
    two.network.configure([proxy.address, nowhere, nowhere]);
    // If the new connection takes more than 60 ms, the probe for an ended process passes through the proxy too.
    await eventually('a check and a connection went through the proxy', () => proxied >= 2 && connected(two, 0));
  });
});

describe('two replicas of one cluster', () => {
  it.each([null, 'the same secret on both sides'])('exchange frames both ways (secret: %s)', async (secret) => {
    const [zero, two] = await pair({ secret }, { secret });
    await eventually('both sides are connected', () => connected(zero, 2) && connected(two, 0));
    zero.network.send(replicaId(2), bytes('down'));
    two.network.send(replicaId(0), bytes('up 1'));
    two.network.send(replicaId(0), bytes('up 2'));
    await eventually('frames arrive', () => zero.received.length === 2 && two.received.length === 1);
    expect(two.received).toEqual([{ from: 0, text: 'down' }]);
    expect(zero.received).toEqual([
      { from: 2, text: 'up 1' },
      { from: 2, text: 'up 2' },
    ]);
    expect(zero.network.hellos()[2]?.endpoint).toBe('ws://node-2');
  });

  it('reconnect soon after the lower one restarts', async () => {
    const [zero, two] = await pair();
    await eventually('connected', () => connected(two, 0));
    await zero.network.close();
    await eventually('the loss is seen', () => !connected(two, 0));
    await eventually('several attempts failed', () => two.logger.text().includes('cannot reach a replica'));
    const again = await node(0, [nowhere, nowhere, nowhere], { listen: zero.at });
    const start = performance.now();
    await eventually('connected again', () => connected(two, 0) && connected(again, 2));
    expect(performance.now() - start).toBeLessThan(1000);
  });

  it('connect at the logged or the configured address, whichever works', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    const [there, gone] = [`127.0.0.1:${zero.at.port}`, `127.0.0.1:${alsoUnused.at.port}`];
    const moved = await node(1, [zero.at, nowhere, nowhere]);
    moved.network.meet([gone, '', '']);
    moved.network.dial();
    await eventually('found where it is configured', () => connected(moved, 0));
    const added = await node(2, [nowhere, nowhere, nowhere]);
    added.network.meet([there, '', '']);
    added.network.dial();
    await eventually('found where the log says', () => connected(added, 0));
  });

  it('log one failure for each candidate address', async () => {
    const server = createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    closing.push(() => server.close());
    const { port } = server.address() as { readonly port: number };
    const two = await node(2, [nowhere]);
    two.network.meet([`127.0.0.1:${port}`]);
    two.network.dial();
    const lines = (): number => two.logger.text().match(/cannot reach a replica/g)?.length ?? 0;
    await eventually('both are logged', () => lines() === 2);
    await new Promise((resolve) => setTimeout(resolve, 1000));
    expect(lines()).toBe(2);
  });

  it('drop and count frames that cannot be sent, without an error', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    zero.network.send(replicaId(1), bytes('lost'));
    expect(await sample(zero.metrics, 'kimberlite_peer_frames_dropped_total{peer="1"}')).toBe(1);
  });

  it('queue no more than the limit for a peer that does not read', async () => {
    const [zero, two] = await pair({ queueBytesMax: 100_000 });
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    const frame = new Uint8Array(60_000);
    // Within one event-loop iteration, so that the queue does not drain.
    for (let i = 0; i < 50; i++) zero.network.send(replicaId(2), frame);
    expect(await sample(zero.metrics, 'kimberlite_peer_frames_sent_total{peer="2"}')).toBe(1);
    expect(await sample(zero.metrics, 'kimberlite_peer_frames_dropped_total{peer="2"}')).toBe(49);
  });

  it('report their round trip while connected, and the bytes that wait', async () => {
    const [zero, two] = await pair();
    const figures = () => zero.network.figures().get(2);
    await eventually('a ping is answered', () => typeof figures()?.roundTripMs === 'number');
    expect(await sample(zero.metrics, 'kimberlite_peer_round_trip_seconds{peer="2"}')).toBeGreaterThan(0);
    zero.network.send(replicaId(2), new Uint8Array(60_000));
    expect(figures()?.queuedBytes).toBeGreaterThanOrEqual(60_000);
    await two.network.close();
    await eventually('the loss is seen', () => figures()?.roundTripMs === null);
    const text = await zero.metrics.registry.metrics();
    expect(text).toContain('kimberlite_peer_queue_bytes{peer="2"} 0');
    expect(text).not.toContain('kimberlite_peer_round_trip_seconds{');
  });

  it('keep the newest connection, because the older may be half open', async () => {
    const [zero, two] = await pair();
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    const twin = await node(2, [zero.at, nowhere, nowhere]);
    twin.network.dial();
    await eventually('the twin is connected', () => connected(twin, 0));
    twin.network.send(replicaId(0), bytes('newest'));
    await eventually('its frame is received', () => zero.received.some((frame) => frame.text === 'newest'));
    await eventually('the older one logs the conflict', () =>
      two.logger.text('error').includes('another process runs as replica 2'),
    );
    await twin.network.close();
  });

  it('detect a connection that went silent without closing, and redial', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    // A proxy that can fail silently, without FIN or RST.
    const proxy = await startProxy({ to: zero.at.port });
    closing.push(proxy.close);
    const two = await node(2, [proxy.address, nowhere, nowhere]);
    two.network.dial();
    await eventually('connected', () => connected(two, 0) && connected(zero, 2));
    proxy.cut();
    await eventually('both ends notice', () => !connected(two, 0) && !connected(zero, 2), 15_000);
    await eventually('the loss is logged', () =>
      /lost the connection to a replica.*no reply to 3 pings/.test(two.logger.text()),
    );
    proxy.restore();
    await eventually('connected again', () => connected(two, 0) && connected(zero, 2), 15_000);
  });

  it('send no pings while frames flow both ways', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    closing.push(() => vi.useRealTimers());
    const [zero, two] = await pair();
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    const ping = vi.spyOn(WebSocket.prototype, 'ping');
    closing.push(() => ping.mockRestore());
    zero.network.send(replicaId(2), bytes('there'));
    two.network.send(replicaId(0), bytes('back'));
    await eventually('both arrived', () => zero.received.length + two.received.length === 2);
    vi.advanceTimersByTime(livenessTickMs);
    expect(ping).toHaveBeenCalledTimes(0);
    vi.advanceTimersByTime(livenessTickMs);
    expect(ping).toHaveBeenCalledTimes(2);
  });

  it('stay connected while a large frame arrives slowly', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    closing.push(() => vi.useRealTimers());
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    const proxy = await slowProxy(zero.at, 1_000);
    closing.push(proxy.close);
    const two = await node(2, [proxy.address, nowhere, nowhere]);
    two.network.dial();
    await ticksUntil('connected', () => connected(zero, 2) && connected(two, 0));
    two.network.send(replicaId(0), new Uint8Array(10_000));
    await ticksUntil(
      'all of it is there, or the connection is gone',
      () => zero.received.length > 0 || !connected(zero, 2),
    );
    expect(zero.received.map(({ text }) => text.length)).toEqual([10_000]);
  });
});

describe('mismatched nodes', () => {
  const cases: readonly (readonly [string, NodeChanges, string, RegExp])[] = [
    ['another cluster', { hello: { cluster: clusterId('f'.repeat(32)) } }, 'wrong-cluster', /cluster f{32}/],
    [
      'another protocol version',
      { hello: { protocolVersion: 99, protocolVersionOldest: 99 } },
      'wrong-version',
      /version 99/,
    ],
    ['another count of replicas', { hello: { voters: [0, 1, 2, 3, 4] } }, 'wrong-limits', /give all nodes the same/],
    ['another pipeline', { hello: { pipelineMax: 9 } }, 'wrong-limits', /pipelineMax/],
    ['another number of slots', { hello: { slots: 7 } }, 'wrong-limits', /slots/],
    ['another checkpoint interval', { hello: { checkpointInterval: 7 } }, 'wrong-limits', /checkpointInterval/],
    ['another initial state', { hello: { began: 'op 9 (ab)' } }, 'wrong-cluster', /restore all from one backup/],
    [
      'other data under one clusterId',
      { hello: { firstOp: 'b'.repeat(32) } },
      'wrong-cluster',
      /two clusters with different data/,
    ],
    ['the same replica', { hello: { replica: replicaId(0) } }, 'wrong-replica', /both nodes run as replica 0/],
    ['a secret where there is none', { secret: 'only here, long enough' }, 'wrong-secret', /peerSecret/],
  ];
  it.each(cases)('both log the refusal of %s', async (_, higher, code, message) => {
    const [zero, two] = await pair({}, higher);
    await eventually('both log the reason', () => [zero, two].every((n) => n.logger.text('error').includes(code)));
    expect(`${zero.logger.text('error')}\n${two.logger.text('error')}`).toMatch(message);
    expect(connected(zero, 2) || connected(two, 0)).toBe(false);
    expect(await sample(zero.metrics, `kimberlite_peer_refusals_total{reason="${code}"}`)).toBeGreaterThan(0);
    expect(two.network.problems().get(replicaId(0))).toContain(code);
    expect([zero.received, two.received]).toEqual([[], []]);
  });

  it('both report a group mismatch if they list different replicas, but not for other differences', async () => {
    const mismatches: string[] = [];
    const groupMismatch = (message: string): void => void mismatches.push(message);
    await pair({ groupMismatch }, { groupMismatch, hello: { voters: [0, 1, 2, 3, 4] } });
    await eventually('both report it', () => new Set(mismatches).size === 2);
    const others: string[] = [];
    const [zero] = await pair({ groupMismatch: (message) => others.push(message) }, { hello: { slots: 7 } });
    await eventually('it is refused', () => zero.logger.text('error').includes('slots'));
    expect(others).toEqual([]);
  });

  it('both log wrong-secret if their secrets differ', async () => {
    const [zero, two] = await pair({ secret: 'one secret of the two' }, { secret: 'the other of the two' });
    await eventually('both log the reason', () =>
      [zero, two].every((n) => n.logger.text('error').includes('wrong-secret')),
    );
    expect(connected(zero, 2) || connected(two, 0)).toBe(false);
  });

  it('the dialer refuses a replica that answers at the address of another', async () => {
    const one = await node(1, [nowhere, nowhere, nowhere]);
    const two = await node(2, [one.at, nowhere, nowhere]);
    two.network.dial();
    await eventually('the dialer logs it', () =>
      two.logger.text('error').includes('replica 1 answered at the address of replica 0'),
    );
    expect(connected(two, 0)).toBe(false);
  });

  it('a replica refuses a dial from a lower id', async () => {
    const two = await node(2, [nowhere, nowhere, nowhere]);
    // Configured as replica 2, so that it dials, but its hello claims replica 1.
    const one = await node(2, [two.at, nowhere, nowhere], { hello: { replica: replicaId(1) } });
    one.network.dial();
    await eventually('it is refused', () => two.logger.text('error').includes('only the higher id dials'));
  });

  it('a repeated refusal is logged once', async () => {
    const [zero, two] = await pair({}, { secret: 'only here, long enough' });
    const refusals = 'kimberlite_peer_refusals_total{reason="wrong-secret"}';
    let seen = 0;
    await eventually('refused several times', () => {
      void sample(zero.metrics, refusals).then((count) => {
        seen = count;
      });
      return seen >= 4;
    });
    expect(zero.logger.text('error').split('\n')).toHaveLength(1);
    expect(two.logger.text('error').split('\n')).toHaveLength(1);
  });

  it.each([
    ['that was dialled', 0],
    ['that has dialled', 2],
  ])('a refusal only by the side %s is logged once by the other, which stays disconnected', async (_, refusing) => {
    const refusingSide: NodeChanges = { historyProblem: 'empty it' };
    const [zero, two] = await pair(refusing === 0 ? refusingSide : {}, refusing === 2 ? refusingSide : {});
    const [here, there] = refusing === 0 ? [zero, two] : [two, zero];
    const refusals = 'kimberlite_peer_refusals_total{reason="forgotten"}';
    let seen = 0;
    await eventually('refused several times', () => {
      void sample(here.metrics, refusals).then((count) => {
        seen = count;
      });
      return seen >= 6;
    });
    const logged = there.logger.lines.filter(({ fields }) => fields['peer'] === refusing).map(({ message }) => message);
    expect(logged).toEqual(['refused by a replica: empty it']);
    expect(there.network.problems().get(replicaId(refusing))).toContain('refused by the peer: forgotten');
  });
});

describe('unexpected callers on the peer port', () => {
  const dial = async (url: string, options: object = {}): Promise<{ socket: WebSocket; ended: Promise<string> }> => {
    const socket = new WebSocket(url, options);
    closing.push(() => socket.terminate());
    const ended = new Promise<string>((resolve) => {
      socket.on('unexpected-response', (_request, response) => resolve(`http ${response.statusCode}`));
      socket.on('close', (code, reason) => resolve(`${code} ${reason.toString()}`));
      socket.on('error', () => {});
    });
    return { socket, ended };
  };

  it('a replica that dials during startup gets 503, which is neither logged nor counted', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere], { opening: true });
    const two = await node(2, [zero.at, nowhere, nowhere]);
    two.network.dial();
    await eventually('it is logged', () => two.logger.text().includes('cannot reach a replica'));
    expect(two.network.problems().get(replicaId(0))).toBe('HTTP 503: this node is still opening its data directory');
    expect(zero.logger.lines).toEqual([]);
    expect(await sample(zero.metrics, 'kimberlite_peer_refusals_total{reason="stranger"}')).toBe(0);
  });

  it('web pages are refused', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    const { ended } = await dial(`ws://127.0.0.1:${zero.at.port}/peer`, { origin: 'http://evil.example' });
    expect(await ended).toBe('http 403');
  });

  it('plain HTTP gets 426 with the purpose of the port', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    const response = await fetch(`http://127.0.0.1:${zero.at.port}/`);
    expect([response.status, await response.text()]).toEqual([426, expect.stringContaining('other replicas')]);
  });

  it.each<[string, string | Uint8Array, string]>([
    ['garbage', bytes('hello?'), '4006'],
    ['text', 'hello?', '4006'],
    ['a frame over the bound', new Uint8Array(4_194_305), '1009'],
  ])('%s closes only that connection', async (_, sent, code) => {
    const [zero, two] = await pair();
    await eventually('connected', () => connected(zero, 2) && connected(two, 0));
    const { socket, ended } = await dial(`ws://127.0.0.1:${zero.at.port}/peer`);
    socket.on('open', () => socket.send(sent));
    expect(await ended).toMatch(new RegExp(`^${code}`));
    expect(connected(zero, 2)).toBe(true);
  });

  it('an echoed challenge is refused', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere], { secret: 'a secret of some length' });
    const { socket, ended } = await dial(`ws://127.0.0.1:${zero.at.port}/peer`);
    socket.on('message', (data: Buffer) => socket.send(data));
    expect(await ended).toMatch(/^4006 .*echoed the handshake challenge/);
  });

  it('a silent connection is closed at the handshake timeout', async () => {
    const zero = await node(0, [nowhere, nowhere, nowhere]);
    const { ended } = await dial(`ws://127.0.0.1:${zero.at.port}/peer`);
    expect(await ended).toMatch(/^4007/);
  });
});
