// The systems of transfers.mjs. Each starts three replicas on loopback and opens the accounts. It returns
// `transfer(lane, from, to)`, `total()` and, for Kimberlite, `processes()` and `checkpoints()`. Its servers stop when this process exits.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { clusterProcesses } from './cpu-time.mjs';
import {
  host,
  range,
  requireFromWorkingDirectory,
  serve,
  startKimberlite,
  startPostgres,
  threeFreePorts,
  until,
} from './servers.mjs';

export const accounts = 100_000;
export const openingBalance = 1_000_000_000;

export const kimberliteSystems = {
  increment: (options) => kimberlite(options, increment),
  function: (options) => kimberlite(options, callFunction, 'transfer-functions.mjs'),
  'read-write': (options) => kimberlite(options, readThenWrite),
};
export const otherSystems = { valkey, postgres, tigerbeetle };

const sum = (numbers) => numbers.reduce((total, each) => total + Number(each), 0);
/** All account ids, in lists that fit into one request. */
const idLists = () => range(accounts / 5_000).map((list) => range(5_000).map((i) => list * 5_000 + i + 1));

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

async function kimberlite({ checkout, directory, connections }, transfer, functions) {
  const { cluster, connect } = await startKimberlite({ checkout, directory, functions });
  const clients = [];
  while (clients.length < connections) clients.push(await connect());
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
    processes: () => clusterProcesses(cluster),
    checkpoints: () => checkpointOps.size,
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

async function postgres({ directory, callers, rate }) {
  const pool = await startPostgres(directory, rate > 0 ? 64 : Math.min(callers, 64));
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
