// The client of one system in the HTTP workloads of compare.mjs, and in reads.mjs. Requests come from one address, as a backend's
// would. It answers each message of its parent: a load to measure, or 'check'.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { on, once } from 'node:events';
import { createConnection } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { closedLoop } from './closed-loop.mjs';
import { clusterProcesses } from './cpu-time.mjs';
import { host, range, servedProcesses, startKimberlite, startPostgres, untilNewestProtocol } from './servers.mjs';

/**
 * @typedef {{ request: 'list' | 'add' | 'get', prefix?: string, warmUp: number, seconds: number }} Load Without `prefix`, it uses the SDK.
 * @typedef {object} System
 * @property {(load: Load) => Promise<URL[]>} urls The callers are divided among them.
 * @property {() => Promise<import('@kimberlite/client').Database>} [connect]
 * @property {{ token: string, ca: string }} [access] For a secure cluster.
 * @property {() => Promise<{ checkpoints: number }>} [countCheckpoints]
 * @property {() => Promise<number>} count The number of posts.
 * @property {() => Promise<import('./cpu-time.mjs').Processes>} processes
 */

const options = JSON.parse(process.argv[2]);
const { authors, callers } = options;
const messages = on(process, 'message');
// The systems stop their servers on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const postsPerAuthor = 50;
const body = 'x'.repeat(200);
const failures = {};
let posts = authors * postsPerAuthor;

const system = await { kimberlite, postgres }[options.system]();
for await (const [message] of messages) {
  if (message === 'check') assert.equal(await system.count(), posts, 'the table has every acknowledged post');
  process.send(message === 'check' ? failures : await (message.prefix === undefined ? measureSdk : measure)(message));
}

/** @returns {Promise<System>} */
async function kimberlite() {
  const { cluster, connect, countCheckpoints } = await startKimberlite({ functions: 'web-functions.mjs', ...options });
  await untilNewestProtocol(cluster);
  const db = await connect();
  await db.createTenant({ tenantId: 1, name: 'web' });
  const columns = { id: { type: 'int', generated: 'id' }, author: 'int', body: 'text' };
  await db.tenant(1).createTable('posts', { columns, primaryKey: ['id'] });
  await db.exec({ type: 'CreateIndex', tenantId: 1, table: 'posts', index: 'by_author', columns: ['author', 'id'] });
  const table = db.tenant(1).table('posts');
  for (let i = 0; i < postsPerAuthor; i++) await table.insertMany(range(authors).map((author) => ({ author, body })));
  return {
    connect,
    countCheckpoints,
    async urls({ prefix, request }) {
      const replica = ((await cluster.primary()) + Number(options.toBackup)) % cluster.members.length;
      const members = options.toAll ? cluster.members : [cluster.member(replica)];
      return members.map(({ client }) => new URL(`http://${host}:${client}${prefix}/${request}?tenantId=1`));
    },
    access: options.secure ? { token: cluster.access.token(), ca: cluster.access.tls.ca() } : undefined,
    count: async () => Number((await table.query({ aggregates: { posts: { count: 'id' } } })).rows[0].posts),
    processes: () => clusterProcesses(cluster),
  };
}

/** @returns {Promise<System>} */
async function postgres() {
  const pool = await startPostgres(options.directory, 16);
  await pool.query(`
    create table posts (id serial primary key, author int not null, body text not null);
    create index on posts (author, id);
    insert into posts (author, body) select i % ${authors}, '${body}' from generate_series(1, ${posts}) i;
    analyze`);
  const app = fork(new URL('web-postgres.mjs', import.meta.url), [JSON.stringify(pool.options)]);
  app.on('exit', () => process.exit(1));
  const [port] = await once(app, 'message');
  return {
    urls: async ({ request }) => [new URL(`http://${host}:${port}/${request}`)],
    count: async () => Number((await pool.query('select count(*) from posts')).rows[0].count),
    processes: async () => ({ ...servedProcesses(), app: [app.pid] }),
  };
}

/** @type {(load: Load) => Promise<Record<string, number>>} */
async function measure(load) {
  const urls = await system.urls(load);
  const isAdd = load.request === 'add';
  const input = () => JSON.stringify({ author: Math.floor(Math.random() * authors), body: isAdd ? body : undefined });
  const connections = range(callers).map((lane) => openConnection(urls[lane % urls.length], system.access));
  const sample = await connections[0].post(input());
  assert.equal(sample.match(/"id":[1-9]/g)?.length, isAdd ? 1 : 20, `wrong answer: ${sample}`);
  if (isAdd) posts++;

  async function call(lane) {
    const [, status] = (await connections[lane].post(input())).split(' ', 2);
    if (status !== '200') failures[`HTTP ${status}`] = (failures[`HTTP ${status}`] ?? 0) + 1;
    else if (isAdd) posts++;
    return status === '200';
  }
  const figures = await closedLoop(call, { callers, ...load }, system.processes);
  for (const { close } of connections) close();
  return { ...figures, ...(await system.countCheckpoints?.()) };
}

/** @type {(load: Load) => Promise<Record<string, number>>} */
async function measureSdk(load) {
  const clients = await Promise.all(range(options.clients).map(system.connect));
  const below = (count) => Math.floor(Math.random() * count);
  const { rows } = await clients[0]
    .tenant(1)
    .table('posts')
    .query({ select: ['id'], limit: 1000 });
  const reads = clients.map((db) => {
    const [table, app] = [db.tenant(1).table('posts'), db.tenant(1).functions()];
    return load.request === 'get'
      ? async () => assert.ok(await table.get(rows[below(rows.length)]))
      : async () => assert.equal((await app.list({ author: below(authors) })).length, 20);
  });
  const figures = await closedLoop((lane) => reads[lane % reads.length](), { callers, ...load }, system.processes);
  await Promise.all(clients.map((db) => db.close()));
  return figures;
}

/**
 * Posts JSON, one request at a time, and resolves with the response. It reads only enough HTTP to find the end of a JSON response,
 * because Node's client would take much of the CPU time that it shares with the servers. A lost connection ends the process.
 * @type {(url: URL, access: System['access']) => { post: (json: string) => Promise<string>, close: () => void }}
 */
function openConnection(url, access) {
  const bearer = access === undefined ? '' : `authorization: Bearer ${access.token}\r\n`;
  const head = `POST ${url.pathname}${url.search} HTTP/1.1\r\nhost: ${url.host}\r\ncontent-type: application/json\r\n${bearer}`;
  const target = { host, port: Number(url.port) };
  const socket = (
    access === undefined ? createConnection(target) : connectTls({ ...target, ca: access.ca })
  ).setNoDelay();
  let received = '';
  let answer;
  socket.on('end', () => assert.fail(`the server closed a connection after: ${received}`));
  socket.on('data', (chunk) => {
    received += chunk.toString('latin1');
    const headEnd = received.indexOf('\r\n\r\n');
    if (headEnd < 0) return;
    const length = /^content-length: (\d+)/im.exec(received.slice(0, headEnd));
    const isComplete =
      length === null ? received.endsWith('\r\n0\r\n\r\n') : received.length >= headEnd + 4 + Number(length[1]);
    if (isComplete) answer(received);
  });
  return {
    post: (json) =>
      new Promise((resolve) => {
        received = '';
        answer = resolve;
        socket.write(`${head}content-length: ${json.length}\r\n\r\n${json}`);
      }),
    close: () => socket.destroy(),
  };
}
