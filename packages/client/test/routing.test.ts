import { type ClientId, clusterId, replicaId, seedRandom, sha256Hasher, view } from '@kimberlite/base';
import { type ClientMessage, encodeQuery, encodeQueryAnswer, type ServerMessage } from '@kimberlite/wire';
import { describe, expect, it } from 'vitest';
import { createClientSession, type SessionOutput, type WatchOutput, WatchSession } from '../src/index.ts';
import type { SocketInput } from '../src/transport/sockets.ts';
import { codec, type Reply, statusOf } from './scripted-server.ts';

const front = 'ws://front';
type Advertised = 'front' | 'open' | 'refusing' | 'silent';

/** Three replicas behind one address, in virtual time. `pick` chooses the replica for the nth connection to it. */
class Network {
  nowMs = 0;
  view = 0;
  roundTripMs = 20;
  advertised: Advertised;
  /** A replica that refuses connections, and one that answers nothing. */
  dead: number | null = null;
  frozen: number | null = null;
  readonly links = new Map<number, { readonly url: string; readonly replica: number }>();
  readonly dials: string[] = [];
  readonly queries: number[] = [];
  readonly results: string[] = [];
  step: (input: SocketInput | { type: 'tick' }) => readonly (SessionOutput | WatchOutput)[] = () => [];
  private inputs: { readonly atMs: number; readonly input: SocketInput }[] = [];
  private picks = 0;
  private readonly pick: (nth: number) => number;

  constructor(pick: (nth: number) => number, advertised: Advertised) {
    this.pick = pick;
    this.advertised = advertised;
  }

  run(ms: number, isDone = () => false): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && !isDone(); this.nowMs += 10) {
      const due = this.inputs.filter(({ atMs }) => atMs <= this.nowMs);
      this.inputs = this.inputs.filter(({ atMs }) => atMs > this.nowMs);
      for (const { input } of due) this.execute(this.step(input));
      this.execute(this.step({ type: 'tick' }));
    }
  }

  failOver(how: 'dead' | 'frozen' | 'transfer'): void {
    if (how !== 'transfer') this[how] = this.view % 3;
    for (const [connection, { replica }] of this.links) if (replica === this.dead) this.cut(connection);
    this.run(500);
    this.view += 1;
    for (const connection of this.links.keys()) this.deliver(connection, { type: 'view', ...this.whereTo() });
  }

  execute(outputs: readonly (SessionOutput | WatchOutput)[]): void {
    for (const output of outputs) {
      if (output.type === 'connect') this.dial(output.connection, output.endpoint);
      else if (output.type === 'disconnect') this.links.delete(output.connection);
      else if (output.type === 'settled') this.results.push(output.result.type);
      else if (output.type === 'watch-failed') this.results.push(output.failure.code);
      else if (output.type === 'send') {
        const messages = codec.decodeClientFrame(output.frame);
        for (const message of messages.ok ? messages.value : []) this.receive(output.connection, message);
      }
    }
  }

  private dial(connection: number, url: string): void {
    this.dials.push(url);
    const isFront = url.startsWith(front);
    const entry = isFront ? this.pick(this.picks++) : Number(url[5]);
    const replica = Number(url.split('replica=')[1] ?? entry);
    if ((!isFront && this.advertised === 'silent') || entry === this.frozen || replica === this.frozen) return;
    if ((!isFront && this.advertised === 'refusing') || entry === this.dead || replica === this.dead)
      return this.cut(connection);
    this.links.set(connection, { url, replica });
    this.post({ type: 'connected', connection });
  }

  private receive(connection: number, message: ClientMessage): void {
    const replica = replicaId(this.links.get(connection)?.replica ?? 0);
    const isPrimary = replica === this.view % 3;
    const endpoints = [0, 1, 2].map((i) => (this.advertised === 'front' ? front : `ws://${i}`));
    if (message.type === 'hello') {
      const members = endpoints.map((endpoint, i) => ({ replica: replicaId(i), endpoint, adminUrl: null }));
      const cluster = clusterId('c'.repeat(32));
      this.deliver(connection, { type: 'welcome', protocolVersion: 1, cluster, replica, members, ...this.whereTo() });
    } else if (message.type === 'status') this.deliver(connection, statusOf(0, endpoints));
    else if (message.type === 'query' && isPrimary) {
      const { query } = message.query;
      this.queries.push(query);
      const body = encodeQueryAnswer({ ok: true, value: { rows: [], position: 1, timestamp: 1 } });
      this.deliver(connection, { type: 'reply', reply: { type: 'answer', query, op: 1, timestamp: 1, body } as Reply });
    } else if (message.type === 'watch') {
      // The backups lag, and do not have the tenant yet.
      if (isPrimary) this.results.push('watching');
      else
        this.deliver(connection, {
          type: 'watch-ended',
          watch: message.watch,
          reason: 'gone',
          oldest: null,
          message: '',
        });
    }
  }

  private whereTo() {
    return { view: view(this.view), primary: replicaId(this.view % 3) };
  }

  private deliver(connection: number, message: ServerMessage): void {
    const link = this.links.get(connection);
    if (link === undefined || link.replica === this.frozen) return;
    this.post({ type: 'frame', connection, frame: codec.encodeServerFrame([message], 1) });
  }

  private cut(connection: number): void {
    this.links.delete(connection);
    this.post({ type: 'disconnected', connection, reason: 'refused' });
  }

  private post(input: SocketInput): void {
    this.inputs.push({ atMs: this.nowMs + this.roundTripMs, input });
  }
}

const options = (seed: number) => ({
  endpoints: [front],
  client: 'a'.repeat(32) as ClientId,
  codec,
  random: seedRandom(seed),
  forwarding: true,
});

function clientOf(network: Network, seed = 1) {
  const session = createClientSession({ ...options(seed), hasher: sha256Hasher });
  network.step = (input) => session.step(input, network.nowMs);
  let calls = 0;
  const issue = (): void => {
    const packed = encodeQuery({ tenantId: 0, table: '$tenants' });
    session.step({ type: 'query', call: ++calls, packed, level: { type: 'linearizable' } }, network.nowMs);
  };
  const read = (withinMs: number): void => {
    issue();
    network.run(withinMs, () => network.results.length === calls);
    expect(network.results, network.dials.join(' ')).toEqual(Array(calls).fill('answer'));
  };
  return { issue, read };
}

describe.each<Advertised>(['front', 'open', 'refusing', 'silent'])('advertised addresses: %s', (advertised) => {
  describe.each([
    ['a round-robin balancer', (seed: number) => (nth: number) => (nth + seed) % 3],
    ['a port-forward to a backup', () => () => 2],
  ])('through %s', (_, picker) => {
    it.each(['dead', 'frozen', 'transfer'] as const)('calls follow the primary (%s)', (how) => {
      for (let seed = 0; seed < 12; seed++) {
        const network = new Network(picker(seed), advertised);
        const { read } = clientOf(network, seed);
        read(1_500);
        network.failOver(how);
        read(how === 'frozen' ? 5_000 : 2_500);
      }
    });

    it('calls succeed when a round trip exceeds the handshake timeout', () => {
      const network = new Network(picker(1), advertised);
      network.roundTripMs = 1_200;
      clientOf(network).read(15_000);
    });

    it('a watch moves on from lagging backups', () => {
      const network = new Network(picker(1), advertised);
      const session = new WatchSession({ ...options(1), cluster: null, reached: front });
      network.step = (input) => session.step(input, network.nowMs);
      network.execute(session.step({ type: 'watch', watch: 1, body: new Uint8Array(), after: 0 }, 0));
      network.run(10_000);
      expect(network.results, network.dials.join(' ')).toEqual(['watching']);
    });
  });
});

it('a client that reaches the primary directly never asks to be forwarded', () => {
  const network = new Network(() => 2, 'open');
  const { read } = clientOf(network);
  read(1_000);
  network.failOver('dead');
  read(1_000);
  expect(network.dials.filter((url) => url.includes('replica='))).toEqual([]);
});

it('a busy forwarded client switches to a direct connection without repeating a call', () => {
  const network = new Network(() => 2, 'refusing');
  const { issue, read } = clientOf(network);
  read(1_000);
  network.advertised = 'open';
  for (let i = 0; i < 300; i++) {
    issue();
    network.run(10);
  }
  expect([...network.links.values()]).toEqual([{ url: 'ws://0', replica: 0 }]);
  read(100);
  expect(network.queries).toEqual([...new Set(network.queries)]);
});

it('a forwarded client retries an unreachable primary less and less often', () => {
  const network = new Network(() => 2, 'refusing');
  clientOf(network).read(1_000);
  network.run(300_000);
  expect(network.dials.length).toBeLessThan(15);
});
