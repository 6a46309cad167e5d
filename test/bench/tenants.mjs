// What a small tenant, a call and a connected user cost a secure cluster. Linux only.
//
//   npm run bench -- tenants [--tenants 1000] [--calls 5000] [--users 200] [--user-calls 2000] [--user-callers 10]
//     [--nodes 3] [--directory DIR] [--json]
//
// Each tenant has the four tables, four indexes, 50 rows and one timer of tenant-functions.mjs. Of the calls, four in five
// are query functions, and the others mutations that write two rows. A user has a client, a token and five live queries. Heap and
// buffers are measured after a garbage collection. In a small run, compiling code inflates all costs.
import { on, once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { createToken } from '@kimberlite/auth';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { cpuSeconds, memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { checkpoint, patient } from './large-table.mjs';
import { copyModule, range, until, untilNewestProtocol } from './servers.mjs';
import { counts, createTenant } from './tenant-functions.mjs';

const sizes = { tenants: 1000, calls: 5000, users: 200, userCalls: 2000, userCallers: 10 };
const options = readArguments({ ...sizes, nodes: 3, directory: tmpdir(), json: false });
const say = options.json ? console.error : console.log;
const directory = mkdtempSync(join(options.directory, 'kimberlite-tenants-'));
const preload = JSON.stringify(fileURLToPath(new URL('live-memory.cjs', import.meta.url)));
const cluster = await ProcessCluster.create({
  bin: shipped,
  nodes: options.nodes,
  secure: true,
  directory,
  settings: { functions: copyModule(directory, 'tenant-functions.mjs'), logLevel: 'warn' },
  environment: () => ({ NODE_OPTIONS: `--expose-gc --require ${preload}` }),
});
const replicas = range(options.nodes);
const callers = 100;
const idleMs = 3000;
const open = (more) => connect({ endpoints: cluster.endpoints, ...cluster.access, connectTimeoutMs: 120_000, ...more });
const randomBelow = (limit) => Math.floor(Math.random() * limit);
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);
const kib = (bytes) => `${(bytes / 1024).toFixed(1)} KiB`;

try {
  cluster.startAll();
  await untilNewestProtocol(cluster);
  const db = await open();
  const apis = range(options.tenants).map((i) => db.tenant(i + 1).functions());
  const empty = await memory();
  const data = await createTenants(db, apis);
  await inLanes(apis.length, callers, (i) => call(apis[i], i));
  const backendCall = await measureCalls('a call of one backend for all tenants', apis, options.calls, callers);
  const tenant = reportMemory('a tenant, on each node', empty, await memory(), options.tenants * replicas.length);
  const all = await measureCheckpoint('after the calls', db, apis);
  const one = await measureCheckpoint('with one changed tenant', db, apis);
  const scrape = await measureScrape();
  const users = await measureUsers();
  await db.close();
  const restart = await measureRestart();
  reportMemory('a tenant after the restart, on each node', empty, await memory(), options.tenants * replicas.length);
  const report = { data, tenant, backendCall, checkpoints: { one, all }, scrape, ...users, restart };
  if (options.json) console.log(JSON.stringify(report));
} finally {
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}

/** Runs `action(0)` to `action(count - 1)`, with `lanes` at a time. */
async function inLanes(count, lanes, action) {
  let next = 0;
  const lane = async () => {
    while (next < count) await action(next++);
  };
  await Promise.all(range(lanes).map(lane));
}

/** The duration of `work`, and the CPU seconds of the primary and of an average backup. */
async function timed(work) {
  const primaryReplica = await cluster.primary();
  const read = () => replicas.map((replica) => cpuSeconds(cluster.pid(replica)));
  const [before, beganAt] = [read(), performance.now()];
  const result = await work();
  const used = read().map((each, i) => each - before[i]);
  const primary = used[primaryReplica];
  return {
    result,
    seconds: (performance.now() - beganAt) / 1000,
    primary,
    backup: (sum(used) - primary) / Math.max(1, options.nodes - 1),
  };
}

async function memory() {
  const usages = [];
  for (const { process: node } of cluster.members) {
    const messages = on(node, 'message', { signal: AbortSignal.timeout(patient.timeoutMs) });
    node.kill('SIGUSR2');
    for await (const [message] of messages) {
      if (message.memory === undefined) continue;
      usages.push(message.memory);
      break;
    }
  }
  return usages;
}

function reportMemory(what, before, after, count) {
  const bytes = (field) => sum(after.map((usage, i) => usage[field] - before[i][field])) / count;
  const each = (field) => kib(bytes(field));
  const peaks = replicas.map((replica) => Math.round(memoryMiB(cluster.pid(replica)).peak));
  const sizes = `heap ${each('heapUsed')}, buffers ${each('external')}, resident ${each('rss')}`;
  say(`${what}: ${sizes}; the nodes peaked at ${peaks.join(', ')} MiB`);
  return { heapUsed: bytes('heapUsed'), external: bytes('external'), rss: bytes('rss') };
}

/** The sizes of a node's files whose names contain `kind`. */
function fileSizes(kind) {
  const { dataDir } = cluster.member(0);
  const names = readdirSync(dataDir).filter((name) => name.includes(kind));
  return names.map((name) => statSync(join(dataDir, name), { throwIfNoEntry: false })?.size ?? 0);
}

async function createTenants(db, apis) {
  const { seconds, primary } = await timed(() => inLanes(options.tenants, callers, (i) => createTenant(db, i + 1)));
  say(
    `created ${options.tenants} tenants in ${seconds.toFixed(1)} s, with ${primary.toFixed(1)} s of the primary's CPU`,
  );
  await measureCheckpoint('of the new tenants', db, apis);
  const { rows } = await db
    .tenant(0)
    .table('$tenants')
    .query({ where: { tenantId: options.tenants } });
  const [{ usedBytes, historyBytes }] = rows;
  const packed = sum(fileSizes('pack')) / options.tenants;
  say(`a tenant: usedBytes ${kib(usedBytes)}, historyBytes ${kib(historyBytes)}, in packs ${kib(packed)}`);
  return { usedBytes, historyBytes };
}

function call(api, number) {
  if (number % 5 === 0) return api.comment({ taskId: randomBelow(counts.tasks) });
  return api.board({ projectId: randomBelow(counts.projects) });
}

async function measureCalls(what, apis, count, lanes) {
  const run = (calls) => inLanes(calls, lanes, (i) => call(apis[randomBelow(apis.length)], i));
  await run(count / 2);
  const { seconds, primary, backup } = await timed(() => run(count));
  const each = (cpu) => `${Math.round((cpu * 1e6) / count)} µs`;
  const rate = Math.round(count / seconds);
  say(`${what}: CPU ${each(primary)} on the primary, ${each(backup)} on a backup; ${rate} a second`);
  return { primaryUs: (primary * 1e6) / count, backupUs: (backup * 1e6) / count };
}

async function measureCheckpoint(what, db, [api]) {
  let [isDone, longestMs] = [false, 0];
  const write = async () => {
    while (!isDone) {
      const beganAt = performance.now();
      await api.comment({ taskId: 0 });
      longestMs = Math.max(longestMs, performance.now() - beganAt);
      await sleep(50);
    }
  };
  const writing = write();
  const { seconds, primary } = await timed(() => checkpoint(db, cluster));
  isDone = true;
  await writing;
  const file = kib(Math.max(...fileSizes('checkpoint')));
  const time = `${seconds.toFixed(1)} s, CPU ${primary.toFixed(1)} s`;
  say(`checkpoint ${what}: ${time}, a file of ${file}; the longest write beside it took ${longestMs.toFixed(0)} ms`);
  return { seconds, longestMs };
}

async function measureScrape() {
  const url = `${cluster.adminUrl(await cluster.primary())}/metrics`;
  const access = { ca: cluster.access.tls.ca(), headers: { authorization: `Bearer ${cluster.access.token()}` } };
  const scrape = async () => text((await once(get(url, access), 'response'))[0]);
  const { result, seconds } = await timed(scrape);
  const series = result.match(/^\w/gm).length;
  say(`a scrape: ${(seconds * 1000).toFixed(0)} ms, ${series} series, ${kib(result.length)}`);
  return { seconds, series };
}

async function measureUsers() {
  const key = readFileSync(join(directory, 'credentials', 'signing-key.pem'), 'utf8');
  const before = await memory();
  const [clients, apis] = [[], []];
  await inLanes(options.users, 20, async (i) => {
    const tenantId = 1 + (i % options.tenants);
    const client = await open({ token: await createToken({ key, role: 'call', tenantId, subject: `user ${i}` }) });
    clients.push(client);
    const api = client.tenant(tenantId).functions();
    apis.push(api);
    const queries = range(counts.projects).map((projectId) => api.board.live({ projectId }));
    for (const query of queries) query.subscribe(() => {});
    await api.comment({ taskId: 0 });
    await until('live results', async () => queries.every((query) => query.getSnapshot().status === 'ready'));
  });
  const idle = await timed(() => sleep(idleMs));
  const share = (cpu) => `${((100 * cpu) / idle.seconds).toFixed(0)}%`;
  say(`${options.users} idle users: the primary uses ${share(idle.primary)} of a core, a backup ${share(idle.backup)}`);
  const user = reportMemory('a user, on all nodes together', before, await memory(), options.users);
  const userCall = await measureCalls(
    'a call of a user, with its live results',
    apis,
    options.userCalls,
    options.userCallers,
  );
  await Promise.all(clients.map((client) => client.close()));
  return { idle: { primaryPercent: (100 * idle.primary) / idle.seconds }, user, userCall };
}

async function measureRestart() {
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  const beganAt = performance.now();
  cluster.startAll();
  await cluster.primary(patient.timeoutMs);
  const db = await open();
  await db.tenant(options.tenants).functions().comment({ taskId: 0 }, patient);
  const seconds = (performance.now() - beganAt) / 1000;
  const time = `${seconds.toFixed(1)} s, CPU ${cpuSeconds(cluster.pid(0))} s`;
  say(`restart of all nodes, until the first write: ${time}`);
  await db.close();
  await cluster.converged(patient.timeoutMs);
  return { seconds };
}
