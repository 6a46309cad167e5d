// Presence, channels and guarded queries on three nodes with TLS, each user with a token and a client. Linux only.
//
//   npm run bench -- real-time [--loads presence,messages] [--rounds 4] [--seconds 4] [--cursors 50] [--members 1000] [--rate 5]
//     [--json]
//
// presence  Each of --cursors users moves a cursor 20 times a second. A plain `ws` relay without TLS carries the same
//           load in alternating rounds, and a bystander's write is timed with and without the load.
// messages  --rate messages a second reach --members users: through a plain topic, a guarded channel and a guarded query.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createToken } from '@kimberlite/auth';
import { connect } from '@kimberlite/client';
import { WebSocket } from 'ws';
import { cpuSeconds, median, readArguments } from '../e2e/fuzz/processes.mjs';
import { range, startKimberlite, until, untilNewestProtocol } from './servers.mjs';

const options = readArguments({
  loads: 'presence,messages',
  rounds: 4,
  seconds: 4,
  cursors: 50,
  members: 1000,
  rate: 5,
  json: false,
});
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-real-time-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
const checkout = join(import.meta.dirname, '../..');
const system = await startKimberlite({ checkout, directory, functions: 'real-time-functions.mjs', secure: true });
const { cluster } = system;
await untilNewestProtocol(cluster);
const admin = await system.connect();
await admin.createTenant({ tenantId: 1, name: 'room' });
const tenant = admin.tenant(1);
await tenant.createTable('members', { columns: { user: 'text' }, primaryKey: ['user'] });
await tenant.createTable('latest', { columns: { id: 'int', at: 'float', text: 'text' }, primaryKey: ['id'] });
const names = range(Math.max(options.cursors, options.members)).map((i) => `user-${i}`);
for (let i = 0; i < names.length; i += 200)
  await tenant.table('members').insertMany(names.slice(i, i + 200).map((user) => ({ user })));
const key = readFileSync(join(directory, 'credentials/signing-key.pem'), 'utf8');
const nodePids = cluster.members.map(({ replica }) => cluster.pid(replica));
const cpuOf = (pids) => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);

async function connectUsers(count) {
  const clients = [];
  for (let i = 0; i < count; i += 25) {
    const opened = names.slice(i, Math.min(count, i + 25)).map(async (subject) => {
      const token = await createToken({ key, role: 'read', tenantId: 1, subject });
      return connect({ endpoints: cluster.endpoints, ...cluster.access, token });
    });
    clients.push(...(await Promise.all(opened)));
  }
  return clients;
}

/** Calls `step` at a fixed rate, without waiting for it. */
async function paced(perSecond, step) {
  const startMs = performance.now();
  const steps = [];
  for (const i of range(perSecond * options.seconds)) {
    const waitMs = startMs + (1000 * i) / perSecond - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    steps.push(step(i));
  }
  return Promise.all(steps);
}

/** Runs each load once to warm up and then once per round, in reverse order every other round, and prints the medians. */
async function alternate(loads) {
  const runs = Object.fromEntries(Object.keys(loads).map((name) => [name, []]));
  for (let round = 0; round <= options.rounds; round++) {
    for (const name of round % 2 === 0 ? Object.keys(loads) : Object.keys(loads).toReversed()) {
      const figures = await loads[name]();
      process.stderr.write(`${round === 0 ? 'warm-up' : `round ${round}`} ${name}: ${JSON.stringify(figures)}\n`);
      if (round > 0) runs[name].push(figures);
    }
  }
  const medians = (own) =>
    Object.keys(own[0]).map((figure) => [figure, +median(own.map((run) => run[figure])).toFixed(2)]);
  const rows = Object.fromEntries(Object.entries(runs).map(([name, own]) => [name, Object.fromEntries(medians(own))]));
  if (options.json) console.log(JSON.stringify(rows));
  else console.table(rows);
}

let delays = [];
const hear = ({ at }) => delays.push(performance.now() - at);

async function presence() {
  const clients = await connectUsers(options.cursors);
  const rooms = clients.map((client) => client.tenant(1).functions().cursors.subscribe());
  const seen = new WeakSet();
  for (const { presence: store } of rooms) {
    store.subscribe(() => {
      for (const entry of store.getSnapshot().present) if (!seen.has(entry) && seen.add(entry)) hear(entry.value);
    });
  }
  await Promise.all(rooms.map((room) => room.ready()));
  const relay = fork(new URL('bare-broadcast.mjs', import.meta.url));
  const [port] = await once(relay, 'message');
  const sockets = rooms.map(() =>
    new WebSocket(`ws://127.0.0.1:${port}`).on('message', (data) => hear(JSON.parse(data))),
  );
  await Promise.all(sockets.map((socket) => once(socket, 'open')));
  const head = async () => (await cluster.status(await cluster.primary())).op;
  async function moving(pids, move) {
    const [opBefore, cpuBefore, startMs] = [await head(), cpuOf(pids), performance.now()];
    delays = [];
    await paced(20 * options.cursors, (i) => move(i % options.cursors, { at: performance.now(), x: i }));
    const percentOfCore = (100_000 * (cpuOf(pids) - cpuBefore)) / (performance.now() - startMs);
    await sleep(500);
    return { percentOfCore, medianMs: median(delays), loggedOps: (await head()) - opBefore };
  }
  const cursors = () => moving(nodePids, (user, value) => rooms[user].setPresence(value));
  async function writes() {
    const times = await paced(25, async () => {
      const startMs = performance.now();
      await tenant.table('latest').upsert({ id: 2, at: 0, text: '' });
      return performance.now() - startMs;
    });
    return { medianMs: median(times) };
  }
  await alternate({
    presence: cursors,
    'ws relay': () => moving([relay.pid], (user, value) => sockets[user].send(JSON.stringify({ user, ...value }))),
    'a write, quiet': writes,
    'a write, beside presence': async () => (await Promise.all([writes(), cursors()]))[0],
  });
  relay.disconnect();
  await Promise.all(clients.map((client) => client.close()));
}

async function messages() {
  const tenants = (await connectUsers(options.members)).map((client) => client.tenant(1));
  const api = tenant.functions();
  async function runs() {
    await sleep(700);
    const each = nodePids.map((pid) =>
      JSON.parse(
        readFileSync(join(directory, `runs-${pid}`), 'utf8')
          .split('\n')
          .at(-2),
      ),
    );
    return ['guard', 'handler'].map((kind) => each.reduce((sum, counts) => sum + counts[kind], 0));
  }
  const load = (send, follow, unwrap) => async () => {
    const feeds = tenants.map((user) => follow(user)[Symbol.asyncIterator]());
    const heardAt = feeds.map(() => 0);
    const loops = feeds.map(async (feed, i) => {
      for await (const item of feed) if (unwrap(item) && hear(unwrap(item))) heardAt[i] = unwrap(item).at;
    });
    let lastAt;
    const sendOne = () => send({ at: (lastAt = performance.now()), text: 'x'.repeat(100) });
    const allHeard = async () => heardAt.every((at) => at === lastAt);
    await until('every subscriber', async () => (await sendOne(), await sleep(1000), allHeard()));
    const [runsBefore, cpuBefore] = [await runs(), cpuOf(nodePids)];
    delays = [];
    const { length: sent } = await paced(options.rate, sendOne);
    await until('the last message', allHeard);
    const usPerDelivery = (1e6 * (cpuOf(nodePids) - cpuBefore)) / delays.length;
    const [guardRuns, handlerRuns] = (await runs()).map((count, i) => (count - runsBefore[i]) / sent);
    await Promise.all([...feeds.map((feed) => feed.return()), ...loops]);
    return { usPerDelivery, medianMs: median(delays), guardRuns, handlerRuns };
  };
  await alternate({
    topic: load(
      api.toTopic,
      (user) => user.subscribe('room'),
      ({ message }) => message,
    ),
    'guarded channel': load(
      api.toChannel,
      (user) => user.functions().room.subscribe(),
      ({ message }) => message,
    ),
    'guarded query': load(
      api.toQuery,
      (user) => user.functions().latest.live(),
      (row) => row,
    ),
  });
}

for (const name of options.loads.split(',')) await { presence, messages }[name]();
process.exit(0);
