// The systems of transfers.mjs. Each starts three replicas on loopback and opens the accounts. It returns
// `transfer(lane, from, to)`, `total()` and, for Kimberlite, `counters()`. Its servers stop when this process exits.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { cpuSeconds } from '../e2e/fuzz/processes.mjs';

export const accounts = 100_000;
export const openingBalance = 1_000_000_000;

export const kimberliteSystems = {
  increment: (options) => kimberlite(options, increment),
  function: (options) =>
    kimberlite(options, callFunction, { functions: fileURLToPath(new URL('transfer-functions.mjs', import.meta.url)) }),
  'read-write': (options) => kimberlite(options, readThenWrite),
};
export const otherSystems = { valkey, postgres, tigerbeetle };

const host = '127.0.0.1';
const patient = { timeoutMs: 60_000 };
const range = (length) => Array.from({ length }, (_, i) => i);
const sum = (numbers) => numbers.reduce((total, each) => total + Number(each), 0);
/** All account ids, in lists that fit into one request. */
const idLists = () => range(accounts / 5_000).map((list) => range(5_000).map((i) => list * 5_000 + i + 1));
const requireFromWorkingDirectory = createRequire(resolve('package.json'));

function serve(command, args, { stopSignal = 'SIGKILL', ...options } = {}) {
  const server = spawn(command, args.map(String), { stdio: 'ignore', ...options });
  process.on('exit', () => server.kill(stopSignal));
}

async function threeFreePorts() {
  const probes = range(3).map(() => createServer().listen(0, host));
  await Promise.all(probes.map((probe) => once(probe, 'listening')));
  const ports = probes.map((probe) => probe.address().port);
  await Promise.all(probes.map((probe) => once(probe.close(), 'close')));
  return ports;
}

/** Repeats `test` until it is true. It may fail while a server starts. */
const until = (what, test) => waitFor(what, async () => (await test().catch(() => false)) || undefined, patient);

function increment(bank, from, to) {
  return bank.transaction((tx) => {
    tx.table('accounts')
      .increment({ id: from }, { balance: -1 }, { where: { balance: { gte: 1 } } })
      .increment({ id: to }, { balance: 1 });
  });
}

async function callFunction(bank, from, to) {
  assert.ok((await (bank.api ??= bank.functions()).transfer({ from, to })).ok);
}

async function readThenWrite(bank, from, to) {
  const read = (id) => bank.table('accounts').get({ id }, { select: ['balance', '$version'] });
  for (;;) {
    const [payer, payee] = await Promise.all([read(from), read(to)]);
    try {
      return await bank.transaction((tx) => {
        tx.table('accounts')
          .update({ id: from }, { balance: payer.balance - 1 }, { ifVersion: payer.$version })
          .update({ id: to }, { balance: payee.balance + 1 }, { ifVersion: payee.$version });
      });
    } catch (error) {
      if (error.code !== 'PreconditionFailed') throw error;
    }
  }
}

async function kimberlite({ checkout, directory, connections }, transfer, settings = {}) {
  const { connect } = await import(pathToFileURL(join(checkout, 'packages/client/dist/index.js')).href);
  const bin = join(checkout, 'packages/cli/bin/kimberlite.js');
  const cluster = await ProcessCluster.create({ bin, nodes: 3, directory, settings });
  process.on('exit', () => cluster.close());
  cluster.startAll();
  await cluster.converged(patient.timeoutMs);
  const clients = [];
  while (clients.length < connections) clients.push(await connect({ endpoints: cluster.endpoints }));
  await clients[0].createTenant({ tenantId: 1, name: 'bank' });
  const banks = clients.map((db) => db.tenant(1));
  await banks[0].createTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });
  const table = banks[0].table('accounts');
  for (const ids of idLists()) await table.insertMany(ids.map((id) => ({ id, balance: openingBalance })));
  // A node reports only its newest checkpoint.
  const checkpointOps = new Set();
  const noteCheckpoint = async () => checkpointOps.add((await cluster.status(0))?.checkpoint).delete(undefined);
  await noteCheckpoint();
  setInterval(noteCheckpoint, 1_000);
  return {
    transfer: (lane, from, to) => transfer(banks[lane % connections], from, to),
    total: async () => Number((await table.query({ aggregates: { total: { sum: 'balance' } } })).rows[0].total),
    counters: () => ({
      cpuSeconds: sum(cluster.members.map(({ replica }) => cpuSeconds(cluster.pid(replica)))),
      checkpoints: checkpointOps.size,
    }),
  };
}

const valkeyScript = `if tonumber(redis.call('GET', KEYS[1])) < 1 then return 0 end
  redis.call('DECRBY', KEYS[1], 1) redis.call('INCRBY', KEYS[2], 1) return 1`;

/** Waits with one WAITAOF for each pipelined batch, which is Valkey's best case. With few callers that wait can take a second. */
async function valkey({ directory, connections }) {
  const Valkey = requireFromWorkingDirectory('iovalkey');
  const ports = await threeFreePorts();
  for (const [i, port] of ports.entries()) {
    const data = join(directory, `valkey-${i}`);
    mkdirSync(data);
    const durable = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always'];
    const replication = ['--repl-diskless-sync-delay', 0, ...(i > 0 ? ['--replicaof', host, ports[0]] : [])];
    serve('valkey-server', ['--bind', host, '--port', port, '--dir', data, ...durable, ...replication]);
  }
  // The client reconnects until the server listens.
  const open = () => new Valkey(ports[0], host).on('error', () => {});
  const clients = range(connections).map(() => ({ link: open(), waiting: [], isBusy: false }));
  const [{ link }] = clients;
  await until('two replicas', async () => (await link.info('replication')).match(/state=online/g)?.length === 2);
  for (const ids of idLists()) await link.mset(ids.flatMap((id) => [id, openingBalance]));
  const script = await link.script('LOAD', valkeyScript);
  // A replica starts its append-only file only after the first synchronization.
  await until('a durable replica', async () => (await link.call('WAITAOF', 1, 2, 1_000))[1] === 2);
  async function flush(client) {
    while (client.waiting.length > 0) {
      const batch = client.waiting.splice(0);
      const pipeline = client.link.pipeline();
      for (const { from, to } of batch) pipeline.evalsha(script, 2, from, to);
      const results = await pipeline.call('WAITAOF', 1, 1, 0).exec();
      assert.ok(results.every(([error]) => !error) && results.at(-1)[1][1] >= 1, 'the batch is durable on a replica');
      for (const { done } of batch) done();
      await nextIteration();
    }
    client.isBusy = false;
  }
  return {
    transfer: (lane, from, to) =>
      new Promise((done) => {
        const client = clients[lane % connections];
        client.waiting.push({ from, to, done });
        if (!client.isBusy) setImmediate(flush, client);
        client.isBusy = true;
      }),
    total: async () => sum((await Promise.all(idLists().map((ids) => link.mget(ids)))).flat()),
  };
}

/** The function updates the lower id first, so that transfers cannot deadlock. */
const postgresSchema = `
  create table accounts (id int primary key, balance bigint check (balance >= 0)) with (fillfactor = 80);
  insert into accounts select id, ${openingBalance} from generate_series(1, ${accounts}) id;
  analyze accounts;
  create function transfer(a int, b int) returns void language plpgsql as $$ begin
    update accounts set balance = balance + case when a < b then -1 else 1 end where id = least(a, b);
    update accounts set balance = balance + case when a < b then 1 else -1 end where id = greatest(a, b);
  end $$`;

/** A commit waits for one of two standbys. */
async function postgres({ directory, callers, rate }) {
  const { Pool } = requireFromWorkingDirectory('pg');
  const ports = await threeFreePorts();
  // PostgreSQL refuses to run as root.
  const user = process.getuid() === 0 ? { uid: 65_534, gid: 65_534, cwd: directory } : {};
  if ('uid' in user) chownSync(directory, user.uid, user.gid);
  const data = (i) => join(directory, `postgres-${i}`);
  const tool = (command, ...args) => execFileSync(command, args.map(String), { stdio: 'pipe', ...user });
  const settings = ['-c', 'shared_buffers=512MB', '-c', 'synchronous_standby_names=ANY 1 (*)'];
  const start = (i) =>
    serve('postgres', ['-D', data(i), '-h', host, '-p', ports[i], '-k', directory, ...settings], {
      stopSignal: 'SIGQUIT',
      ...user,
    });
  tool('initdb', '-D', data(0), '-U', 'bench', '-A', 'trust', '--no-sync');
  start(0);
  const max = rate > 0 ? 64 : Math.min(callers, 64);
  const pool = new Pool({ host, port: ports[0], user: 'bench', database: 'postgres', max });
  await until('the primary', () => pool.query('select 1'));
  for (const i of [1, 2]) {
    tool('pg_basebackup', '-h', host, '-p', ports[0], '-U', 'bench', '-D', data(i), '-R', '-c', 'fast');
    start(i);
  }
  const standbys = "select 1 from pg_stat_replication where sync_state = 'quorum'";
  await until('two standbys', async () => (await pool.query(standbys)).rowCount === 2);
  await pool.query(postgresSchema);
  return {
    transfer: (_, from, to) => pool.query({ name: 'transfer', text: 'select transfer($1, $2)', values: [from, to] }),
    total: async () => Number((await pool.query('select sum(balance) from accounts')).rows[0].sum),
  };
}

/** Uses one client, as its documentation advises, which batches concurrent calls. It also stores a record of each transfer. */
async function tigerbeetle({ directory }) {
  const { createClient, id, CreateTransferStatus } = requireFromWorkingDirectory('tigerbeetle-node');
  const addresses = (await threeFreePorts()).map((port) => `${host}:${port}`);
  for (const i of range(3)) {
    const file = join(directory, `tigerbeetle-${i}`);
    execFileSync('tigerbeetle', ['format', '--cluster=0', `--replica=${i}`, '--replica-count=3', file], {
      stdio: 'pipe',
    });
    serve('tigerbeetle', ['start', `--addresses=${addresses}`, '--cache-grid=256MiB', file]);
  }
  const client = createClient({ cluster_id: 0n, replica_addresses: addresses });
  const common = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, ledger: 1, code: 1, flags: 0, timestamp: 0n };
  const empty = { debits_pending: 0n, debits_posted: 0n, credits_pending: 0n, credits_posted: 0n, reserved: 0 };
  for (const ids of idLists()) await client.createAccounts(ids.map((i) => ({ id: BigInt(i), ...empty, ...common })));
  return {
    async transfer(_, from, to) {
      // Fields are named, because spreading `common` would slow this client down.
      const [{ status }] = await client.createTransfers([
        {
          id: id(),
          debit_account_id: BigInt(from),
          credit_account_id: BigInt(to),
          amount: 1n,
          pending_id: 0n,
          timeout: 0,
          user_data_128: 0n,
          user_data_64: 0n,
          user_data_32: 0,
          ledger: 1,
          code: 1,
          flags: 0,
          timestamp: 0n,
        },
      ]);
      assert.equal(status, CreateTransferStatus.created);
    },
    async total() {
      const found = await Promise.all(idLists().map((ids) => client.lookupAccounts(ids.map(BigInt))));
      return sum(
        found.flat().map((account) => openingBalance + Number(account.credits_posted - account.debits_posted)),
      );
    },
  };
}
