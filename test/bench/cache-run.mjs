// The client of one system in cache.mjs. It measures each round that its parent sends. A failed call ends the process.
import assert from 'node:assert/strict';
import { randomInt, randomUUID } from 'node:crypto';
import { on } from 'node:events';
import { readFileSync } from 'node:fs';
import { memoryMiB } from '../e2e/fuzz/processes.mjs';
import { closedLoop } from './closed-loop.mjs';
import { checkpoint, createFilledTable, patient } from './large-table.mjs';
import { startKimberlite, startPostgres } from './servers.mjs';

const options = JSON.parse(process.argv[2]);
const messages = on(process, 'message');
// The servers stop on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const { rows, rowBytes, cacheMib, times, load } = options;
const text = 'v'.repeat(rowBytes);
const valuesOf = () => (load === 'uuid' ? { text, token: randomUUID() } : { text });

async function kimberlite() {
  const { cluster, connect } = await startKimberlite({ ...options, settings: { cacheBytes: cacheMib * 2 ** 20 } });
  const db = await connect();
  const table = await createFilledTable(db, rows, valuesOf);
  return {
    read: async (id) => assert.equal((await table.get({ id }, patient)).id, id),
    write: (id) => table.update({ id }, valuesOf(), patient),
    checkpoint: () => checkpoint(db, cluster),
    pids: async () => [cluster.pid(await cluster.primary())],
    memory: () => ({
      peakMiB: Math.max(...cluster.members.map(({ replica }) => memoryMiB(cluster.pid(replica)).peak)),
    }),
  };
}

async function postgres() {
  const pool = await startPostgres(options.directory, 32, cacheMib);
  await pool.query('create table t (id bigint primary key, text text, token uuid); create index on t (token)');
  await pool.query('insert into t select i, $1, gen_random_uuid() from generate_series(0, $2 - 1) i', [text, rows]);
  const update = { name: 'update', text: 'update t set text = $2, token = $3 where id = $1' };
  const lasting = "select pid from pg_stat_activity where backend_type <> 'autovacuum worker'";
  return {
    write: (id) => pool.query({ ...update, values: [id, text, randomUUID()] }),
    checkpoint: () => pool.query('checkpoint'),
    pids: async () => (await pool.query(lasting)).rows.map(({ pid }) => pid),
  };
}

// `write_bytes` counts whole units of the system's cache, which can be far larger than PostgreSQL's scattered writes. `wchar` is
// exact, but would include a node's sockets.
const counter = options.system === 'postgres' ? /^wchar: (\d+)/m : /^write_bytes: (\d+)/m;
const writtenBytes = (pids) =>
  pids.reduce((sum, pid) => sum + Number(counter.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))[1]), 0);

const system = await { kimberlite, postgres }[options.system]();
const hotRows = Math.ceil(rows / times / 2);
for await (const [round] of messages) {
  const pids = await system.pids();
  const before = writtenBytes(pids);
  let writes = 0;
  const figures = await closedLoop((lane, step) => {
    const id = randomInt(load === 'skewed' && Math.random() < 0.9 ? hotRows : rows);
    if (load === 'skewed' && (lane + step) % 2 === 0) return system.read(id);
    writes += 1;
    return system.write(id);
  }, round);
  await system.checkpoint();
  process.send({
    ...figures,
    writtenPerByte: (writtenBytes(pids) - before) / (writes * rowBytes),
    ...system.memory?.(),
  });
}
