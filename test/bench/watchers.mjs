// What many watchers cost a three-node cluster, and how current they stay. Linux only.
//
//   npm run bench -- watchers [--subscriptions 100000] [--live 10000] [--rate 200] [--seconds 15] [--per-client 1000]
//
// 1. Opens idle inboxes, and measures the nodes while the cluster is idle and while their tenant writes rows.
// 2. Opens one live query per row, updates random rows, and measures the time from calling `update` to the live result.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProcessCluster } from '@kimberlite/drill';
import { connect } from '../../packages/client/dist/index.js';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { usage } from './usage.mjs';

const options = readArguments({ subscriptions: 100_000, live: 10_000, rate: 200, seconds: 15, perClient: 1_000 });
const range = (count) => Array.from({ length: count }, (_, i) => i);
const say = (line) => process.stdout.write(`${line}\n`);
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-watchers-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory });
const clients = [];
try {
  cluster.startAll();
  await cluster.primary();
  const db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'watchers' });
  await db.tenant(1).createTable('rows', { columns: { id: 'int', sentMs: 'float' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('rows');
  await Promise.all(range(Math.max(1, options.live)).map((id) => table.insert({ id, sentMs: 0 })));
  if (options.subscriptions > 0) await subscriptions(db.tenant(1), table);
  if (options.live > 0) await liveQueries(table);
  await db.close();
} finally {
  await closeClients();
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}

function closeClients() {
  return Promise.all(clients.splice(0).map((client) => client.close()));
}

/** Calls `open(tenant, i)` for each of `count` watchers, one client at a time. */
async function openAll(count, open) {
  const { perClient } = options;
  for (let first = 0; first < count; first += perClient) {
    const client = await connect({ endpoints: cluster.endpoints });
    clients.push(client);
    await Promise.all(range(Math.min(perClient, count - first)).map((i) => open(client.tenant(1), first + i)));
  }
}

/** The share of a core that all nodes together use during `action`. */
async function corePercent(action) {
  const read = () => cluster.members.reduce((sum, { replica }) => sum + usage(cluster.pid(replica)).runningNs, 0);
  const [before, startMs] = [read(), performance.now()];
  await action();
  return ((read() - before) / 1e4 / (performance.now() - startMs)).toFixed(1);
}

/** Updates random rows on a fixed schedule, whether or not earlier updates have finished. */
async function write(table, sent = () => {}) {
  const startMs = performance.now();
  const calls = [];
  for (let i = 0; i < options.rate * options.seconds; i++) {
    const waitMs = startMs + (1000 * i) / options.rate - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const [id, sentMs] = [Math.floor(Math.random() * options.live), performance.now()];
    sent(id, sentMs);
    calls.push(table.update({ id }, { sentMs }));
  }
  await Promise.all(calls);
}

async function subscriptions(tenant, table) {
  const measure = async () => {
    await sleep(options.seconds * 1000);
    const idle = await corePercent(() => sleep(options.seconds * 1000));
    return `${idle}% of a core idle, ${await corePercent(() => write(table))}% beside ${options.rate} writes/s`;
  };
  await write(table);
  say(`no subscriptions: ${await measure()}`);
  let received = 0;
  await openAll(options.subscriptions, (own, i) => {
    void (async () => {
      for await (const { message } of own.inbox(`user-${i}`)) received += message;
    })();
    return own.table('rows').get({ id: 0 });
  });
  say(`${options.subscriptions} subscriptions: ${await measure()}`);
  const sample = range(100).map((i) => Math.floor((i * options.subscriptions) / 100));
  await Promise.all(sample.map((i) => tenant.send(`user-${i}`, 1)));
  await sleep(2000);
  say(`${received} of ${sample.length} sampled inboxes received their message`);
  await closeClients();
}

async function liveQueries(table) {
  const pending = range(options.live).map(() => []);
  const delays = [];
  await openAll(
    options.live,
    (own, id) =>
      new Promise((ready) => {
        const live = own.table('rows').live({ where: { id } });
        live.subscribe(() => {
          const shownMs = live.getSnapshot().rows[0]?.sentMs;
          while (pending[id][0] <= shownMs) delays.push(performance.now() - pending[id].shift());
          ready();
        });
      }),
  );
  await sleep(options.seconds * 1000);
  const busy = await corePercent(() => write(table, (id, sentMs) => pending[id].push(sentMs)));
  await sleep(2000);
  delays.sort((a, b) => a - b);
  const at = (share) => delays[Math.floor(share * (delays.length - 1))].toFixed(1);
  say(
    `${options.live} live queries beside ${options.rate} writes/s: p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms; ` +
      `${pending.flat().length} writes not shown; ${busy}% of a core`,
  );
}
