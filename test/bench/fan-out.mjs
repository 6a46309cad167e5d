// What it takes to tell one write to many watchers, each with a socket of its own.
//
//   npm run bench -- fan-out [--watchers 1000] [--writes 100] [--idle-ms 5000] [--topic] [--json]
//   npm run bench -- fan-out --live function,table [--against BUILT_CHECKOUT[,ANOTHER]] [--watchers 1000] [--writes 100] [--rounds 5]
//
// A row is inserted, and the next one when every watcher has heard of it. Latencies begin with the call of the insert: until it
// is acknowledged, until each watcher has the change, until the last one has. All watchers live in this one process, so what they
// cost is in the latencies; clientCpuMs says how much that is. Processor time is per write and without what the same processes
// use while nothing is written. The same writes without watchers go first: their cost is that of a write alone.
// With --topic, messages are published to subscribers instead. The last row is a bare ws server in a process of its own, which
// sends the same message to as many sockets.
//
// With --live, each watcher is a client that follows the same 20 newest rows, through a query function or a query on the table. This
// checkout, the others and the bare server take turns. `cpuMs` is the processor time of all servers for one write, without their idle
// use, and `ratio` divides a row's by the first row's.
import { fork } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { seedRandom } from '@kimberlite/base';
import { connect, WatchSession } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { nodeCrc32, nodeHasher } from '@kimberlite/node';
import { createCodec, encodeChangeFilter } from '@kimberlite/wire';
import { WebSocket } from 'ws';
import { cpuSeconds, readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const options = readArguments({
  watchers: 1000,
  writes: 100,
  idleMs: 5000,
  topic: false,
  json: false,
  live: '',
  against: '',
  rounds: 5,
});
/** Watchers that connect at the same time: a node greets them one after the other. */
const connectingMax = 50;
const tickMs = 1000;
const patience = { timeoutMs: 240_000 };
const codec = createCodec({ crc32: nodeCrc32, hasher: nodeHasher });

const filter = options.topic ? { tenantId: 1, table: null, topic: 't' } : { tenantId: 1, table: 't' };
const text = 'what everybody is to hear of';

let nextId = 1;

/** Collects when each watcher heard of the row that was written last. */
class Hearing {
  constructor(watchers) {
    this.watchers = watchers;
  }

  begin(id, began) {
    this.id = id;
    this.began = began;
    this.times = [];
    if (this.watchers === 0) return Promise.resolve(this.times);
    return new Promise((resolve) => {
      this.resolve = resolve;
    });
  }

  heard(id) {
    // The row before the first one is what a new watch begins with.
    if (id !== this.id) return;
    this.times.push(performance.now() - this.began);
    if (this.times.length === this.watchers) this.resolve(this.times);
  }
}

/** The SDK's watch with a socket of its own and nothing else: a whole client would have a second one for its calls. */
class Follower {
  constructor(hearing, after) {
    const client = randomBytes(16).toString('hex');
    const random = seedRandom(randomInt(2 ** 32));
    this.hearing = hearing;
    this.sockets = new Map();
    this.session = new WatchSession({ endpoints: cluster.endpoints, client, codec, random, cluster: null });
    this.input({ type: 'watch', watch: 1, after, body: encodeChangeFilter(filter) });
    setInterval(() => this.input({ type: 'tick' }), tickMs);
  }

  input(input) {
    for (const output of this.session.step(input, performance.now())) this.execute(output);
  }

  execute(output) {
    const { connection, type } = output;
    if (type === 'connect') return this.dial(connection, output.endpoint);
    if (type === 'send') return this.sockets.get(connection)?.send(output.frame);
    if (type === 'disconnect') return this.sockets.get(connection)?.terminate();
    if (type === 'watch-failed') throw new Error(output.failure.message);
    this.isWatching = true;
    for (const { after } of output.changes) this.hearing.heard((after.message ?? after).id);
    this.input({ type: 'taken', watch: 1 });
  }

  dial(connection, endpoint) {
    const socket = new WebSocket(endpoint, { perMessageDeflate: false });
    this.sockets.set(connection, socket);
    socket.on('open', () => this.input({ type: 'connected', connection }));
    socket.on('message', (frame) => this.input({ type: 'frame', connection, frame }));
    socket.on('error', () => socket.terminate());
    socket.on('close', () => {
      this.sockets.delete(connection);
      this.input({ type: 'disconnected', connection, reason: 'closed' });
    });
  }
}

if (options.live !== '') {
  await compareLive();
  process.exit(0);
}

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-fan-out-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory, settings: { logLevel: 'warn' } });
try {
  cluster.startAll();
  await cluster.converged(240_000);
  const db = await open();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  // Rejected until protocol version 2 is in force.
  await waitFor(
    'protocol version 2',
    () =>
      db
        .tenant(1)
        .cancel('none')
        .catch(() => undefined),
    patience,
  );
  const alone = await measure(db, 0);
  const bare = await measureBare(options.watchers);
  const rows = [alone, await measure(db, options.watchers), bare];
  if (options.json) process.stdout.write(`${JSON.stringify(rows)}\n`);
  else console.table(rows);
} finally {
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}
process.exit(0);

async function compareLive() {
  const checkouts = [fileURLToPath(new URL('../..', import.meta.url)), ...options.against.split(',').filter(Boolean)];
  for (const live of options.live.split(',')) {
    const start = (name, checkout) =>
      startClient(name, 'fan-out-live-run.mjs', { ...options, live, checkout, directory: tmpdir() });
    const systems = [];
    try {
      // One at a time, because thousands of clients that connect at once can time out.
      for (const checkout of [...checkouts.map((path) => resolve(path)), null]) {
        systems.push(start(checkout ?? 'bare ws', checkout));
        await systems.at(-1).ask({ writes: 30, idleMs: 0 });
      }
      const rows = await compareInRounds(systems, options.rounds, ({ ask }) => ask(options));
      if (options.json) process.stdout.write(`${JSON.stringify({ live, rows })}\n`);
      else console.table(rows.map((row) => ({ live, ...row })));
    } finally {
      await Promise.all(systems.map(({ stop }) => stop()));
    }
  }
}

function open() {
  return connect({ endpoints: cluster.endpoints, connectTimeoutMs: 240_000, timeoutMs: 240_000 });
}

async function measure(db, watchers) {
  const hearing = new Hearing(watchers);
  const { position } = await db.tenant(1).table('t').query({ limit: 1 });
  const followers = [];
  while (followers.length < watchers) {
    const some = Array.from({ length: Math.min(connectingMax, watchers - followers.length) });
    followers.push(...some.map(() => new Follower(hearing, position - 1)));
    // The first thing that each is told is how far the cluster has come.
    await waitFor('new watchers', async () => followers.every((each) => each.isWatching) || undefined, patience);
  }
  // Also lets everybody warm up: connections, buffers, compiled code.
  for (let i = 0; i < 30; i++) await write(db, hearing);
  const idle = await spent(() => sleep(options.idleMs));
  const samples = [];
  const busy = await spent(async () => {
    for (let i = 0; i < options.writes; i++) samples.push(await write(db, hearing));
  });
  const cpuMs = (of) => round(((busy[of] - (idle[of] * busy.seconds) / idle.seconds) * 1000) / options.writes);
  const acknowledged = samples.map((sample) => sample.acknowledgedMs);
  const heard = samples.flatMap((sample) => sample.heardMs);
  const last = samples.map((sample) => Math.max(0, ...sample.heardMs));
  return {
    watchers,
    writes: options.writes,
    ackP50Ms: at(acknowledged, 0.5),
    heardP50Ms: at(heard, 0.5),
    heardP99Ms: at(heard, 0.99),
    lastP50Ms: at(last, 0.5),
    nodesCpuMs: cpuMs('nodes'),
    clientCpuMs: cpuMs('client'),
    idleNodesCpuPercent: round((idle.nodes / idle.seconds) * 100),
  };
}

async function measureBare(watchers) {
  const server = fork(new URL('bare-broadcast.mjs', import.meta.url));
  const sockets = [];
  try {
    const [port] = await once(server, 'message');
    const hearing = new Hearing(watchers);
    while (sockets.length < watchers) {
      const socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false });
      socket.on('message', (frame) => hearing.heard(JSON.parse(frame).id));
      sockets.push(socket);
      await once(socket, 'open');
    }
    const samples = [];
    for (let id = -30; id < options.writes; id++) {
      const all = hearing.begin(id, performance.now());
      sockets[0].send(JSON.stringify({ id, text }));
      const heardMs = await all;
      if (id >= 0) samples.push(heardMs);
    }
    const heard = samples.flat();
    const last = samples.map((sample) => Math.max(...sample));
    return {
      watchers: `${watchers}, bare ws`,
      writes: options.writes,
      heardP50Ms: at(heard, 0.5),
      heardP99Ms: at(heard, 0.99),
      lastP50Ms: at(last, 0.5),
    };
  } finally {
    for (const socket of sockets) socket.terminate();
    server.kill();
  }
}

async function write(db, hearing) {
  const id = nextId++;
  const began = performance.now();
  const all = hearing.begin(id, began);
  await (options.topic ? db.tenant(1).publish('t', { id, text }) : db.tenant(1).table('t').insert({ id, text }));
  const acknowledgedMs = performance.now() - began;
  return { acknowledgedMs, heardMs: await all };
}

/** Processor seconds of all nodes and of this process while `work` goes on, and how long that took. */
async function spent(work) {
  const nodes = () => [0, 1, 2].reduce((sum, replica) => sum + cpuSeconds(cluster.pid(replica)), 0);
  const before = { nodes: nodes(), client: cpuSeconds(process.pid), at: performance.now() };
  await work();
  const seconds = (performance.now() - before.at) / 1000;
  return { nodes: nodes() - before.nodes, client: cpuSeconds(process.pid) - before.client, seconds };
}

function at(numbers, part) {
  const sorted = [...numbers].sort((a, b) => a - b);
  return round(sorted[Math.floor((sorted.length - 1) * part)] ?? 0);
}

function round(number) {
  return Math.round(number * 100) / 100;
}
