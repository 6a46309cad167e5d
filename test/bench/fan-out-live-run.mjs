// The viewers of one system in `fan-out.mjs --live`: a build with its own SDK, or without `checkout` the bare server.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { on, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { median } from '../e2e/fuzz/processes.mjs';
import { range, startKimberlite, untilNewestProtocol } from './servers.mjs';
import { usage } from './usage.mjs';

const options = JSON.parse(process.argv[2]);
const messages = on(process, 'message');
// The nodes stop on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const pageRows = 20;
/** Longer than a client's pause between rounds, so that no write waits for one. */
const gapMs = 60;
const connectingMax = 50;
const post = (id) => ({ id, body: 'x'.repeat(200) });

let newest = 99;
let shown = 0;
let allShown = () => {};
const show = (id) => id === newest && ++shown === options.watchers && allShown();

async function untilShown(action) {
  const all = new Promise((resolve) => (allShown = resolve));
  shown = 0;
  await action();
  await all;
}

async function openAll(open) {
  for (let first = 0; first < options.watchers; first += connectingMax)
    await Promise.all(range(Math.min(connectingMax, options.watchers - first)).map(open));
}

async function startBuild() {
  assert.ok(['function', 'table'].includes(options.live), `unknown --live ${options.live}; known: function, table`);
  const { cluster, connect } = await startKimberlite({ ...options, functions: 'fan-out-functions.mjs' });
  await untilNewestProtocol(cluster);
  const db = await connect();
  await db.createTenant({ tenantId: 1, name: 'bench' });
  await db.tenant(1).createTable('posts', { columns: { id: 'int', body: 'text' }, primaryKey: ['id'] });
  const posts = db.tenant(1).table('posts');
  await posts.insertMany(range(newest + 1).map(post));
  const page = { orderBy: [{ column: 'id', direction: 'desc' }], limit: pageRows };
  const follow = async (tenant) => {
    if (options.live === 'table') for await (const { rows } of tenant.table('posts').live(page)) show(rows[0].id);
    else for await (const rows of tenant.functions().newest.live({})) show(rows[0].id);
  };
  await untilShown(() => openAll(async () => void follow((await connect()).tenant(1))));
  return { pids: cluster.members.map(({ replica }) => cluster.pid(replica)), write: (id) => posts.insert(post(id)) };
}

async function startBare() {
  const server = fork(new URL('bare-broadcast.mjs', import.meta.url));
  const [port] = await once(server, 'message');
  let socket;
  await openAll(() => {
    socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false });
    return once(
      socket.on('message', (frame) => show(JSON.parse(frame)[0].id)),
      'open',
    );
  });
  return { pids: [server.pid], write: (id) => socket.send(JSON.stringify(range(pageRows).map((i) => post(id - i)))) };
}

const { pids, write } = await (options.checkout === null ? startBare() : startBuild());

async function spent(work) {
  const cpuMs = () => pids.reduce((sum, pid) => sum + usage(pid).runningNs, 0) / 1e6;
  const [beforeMs, startMs] = [cpuMs(), performance.now()];
  await work();
  return { cpuMs: cpuMs() - beforeMs, tookMs: performance.now() - startMs };
}

for await (const [{ writes, idleMs }] of messages) {
  const idle = await spent(() => sleep(idleMs));
  const delays = [];
  const busy = await spent(async () => {
    for (let i = 0; i < writes; i++) {
      const startMs = performance.now();
      await untilShown(() => write(++newest));
      delays.push(performance.now() - startMs);
      await sleep(gapMs);
    }
  });
  const idleShare = idle.cpuMs / idle.tookMs;
  const cpuMs = (busy.cpuMs - idleShare * busy.tookMs) / writes;
  // `perSecond` counts the writes in a second of processor time.
  process.send({ cpuMs, perSecond: 1000 / cpuMs, lastP50Ms: median(delays), idleCpuPercent: 100 * idleShare });
}
