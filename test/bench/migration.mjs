// Adds a column to a table in use, backfills it and makes it required, and kills the primary halfway through the backfill.
//
//   npm run bench -- migration [--rows 2000000] [--writes-per-second 1000] [--directory DIR] [--json]
//
// The writers are an older version of the application: they update rows, and insert rows without the new column all over the key range
// until that is rejected. They run in a thread of their own, on a fixed schedule. The failover lasts from the kill until a write that
// was issued after it is acknowledged. Afterwards every row is verified. Exits with 1 if a row is wrong, or if a write outside
// the failover took 250 ms.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { connect, defineTable } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const waitMsMax = 250;
const rowsPerInsert = 5_000;
const tickMs = 5;

const columns = { id: 'int', name: 'text', visits: 'int' };
const before = defineTable('people', { columns, primaryKey: ['id'] });
const after = defineTable('people', { columns: { ...columns, label: 'text' }, primaryKey: ['id'] });
const nameOf = (id) => `person ${id}`;
const labelOf = ({ name }) => name.toUpperCase();
/** Comparable between threads. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;
const say = (line) => process.stderr.write(`${line}\n`);

if (isMainThread) await main();
else await write(workerData);

async function main() {
  const options = readArguments({ rows: 2_000_000, writesPerSecond: 1_000, directory: tmpdir(), json: false });
  const directory = mkdtempSync(join(options.directory, 'kimberlite-migration-'));
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory });
  let db;
  try {
    cluster.startAll();
    db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: 60_000 });
    const result = await measure(cluster, db, options);
    if (options.json) console.log(JSON.stringify(result));
    else console.table(result);
    process.exitCode = result.wrongRows === 0 && result.slowestWriteMs < waitMsMax ? 0 : 1;
  } finally {
    await db?.close();
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function measure(cluster, db, { rows, writesPerSecond }) {
  await db.createTenant({ tenantId: 1, name: 'bench' });
  const tenant = db.tenant(1);
  await tenant.migrate(before);
  say(`loading ${rows} rows`);
  // Even ids, so that the writers can insert between them.
  for (let from = 0; from < rows; from += rowsPerInsert) {
    const ids = Array.from({ length: Math.min(rowsPerInsert, rows - from) }, (_, i) => 2 * (from + i));
    await tenant.table(before).insertMany(ids.map((id) => ({ id, name: nameOf(id), visits: 0 })));
  }
  await cluster.settled();
  const writers = new Worker(new URL(import.meta.url), {
    workerData: { endpoints: cluster.endpoints, rows, writesPerSecond },
  });
  try {
    await once(writers, 'message');
    const reported = once(writers, 'message');
    // A failed writer is reported after the migration.
    reported.catch(() => {});
    const { beganMs, killedMs, endedMs } = await migrateThroughKill(cluster, tenant, rows);
    await sleep(200);
    writers.postMessage('stop');
    const [{ times, visits, inserted, rejected }] = await reported;
    say('verifying');
    const recoveredMs = times.reduce((min, [from, to]) => (from > killedMs ? Math.min(min, to) : min), Infinity);
    const isInFailover = ([from, to]) => to >= killedMs && from <= recoveredMs;
    const slowest = (some) => Math.round(some.reduce((max, [from, to]) => Math.max(max, to - from), 0));
    const during = times.filter(([from, to]) => to >= beganMs && from <= endedMs);
    return {
      rows,
      migrationSeconds: Number(((endedMs - beganMs) / 1000).toFixed(1)),
      writes: during.length,
      insertedWithoutColumn: inserted.size,
      rejectedAsRequired: rejected,
      slowestWriteMs: slowest(during.filter((time) => !isInFailover(time))),
      slowestInFailoverMs: slowest(during.filter(isInFailover)),
      wrongRows: await wrongRows(tenant, rows, visits, inserted),
    };
  } finally {
    await writers.terminate();
  }
}

async function migrateThroughKill(cluster, tenant, rows) {
  const primary = await cluster.primary();
  let killedMs;
  let killing;
  const label = (row) => {
    if (killing === undefined && row.id >= rows) {
      say(`killing node ${primary}`);
      killedMs = nowMs();
      killing = cluster.signal(primary, 'SIGKILL');
    }
    return labelOf(row);
  };
  say('migrating');
  const beganMs = nowMs();
  const { changes } = await tenant.migrate(after, { steps: [{ name: 'label', table: after, backfill: { label } }] });
  const endedMs = nowMs();
  changes.forEach((change) => void say(change));
  if (killing === undefined) throw new Error('the primary was not killed; raise --rows');
  await killing;
  return { beganMs, killedMs, endedMs };
}

/** Counts the rows that are missing, unexpected, wrongly labelled or have lost an update. */
async function wrongRows(tenant, rows, visits, inserted) {
  const table = (await tenant.tables()).find((row) => row.table === 'people');
  if (table.columns.at(-1).type !== 'text') throw new Error('the column is not required');
  let [right, wrong] = [0, 0];
  for await (const row of tenant.table(after).scan({}, { pageSize: 10_000 })) {
    const isExpected = row.id % 2 === 0 ? row.id < 2 * rows : inserted.has(row.id);
    const isRight =
      row.name === nameOf(row.id) && row.label === labelOf(row) && row.visits === (visits.get(row.id) ?? 0);
    if (isExpected && isRight) right++;
    else wrong++;
  }
  return Math.max(wrong, rows + inserted.size - right);
}

/** One write in ten is an insert. A write's time counts from when it was due. */
async function write({ endpoints, rows, writesPerSecond }) {
  const db = await connect({ endpoints });
  const people = db.tenant(1).table(before);
  const report = { times: [], visits: new Map(), inserted: new Set(), rejected: 0 };
  const insert = async (id) => {
    try {
      await people.insert({ id, name: nameOf(id), visits: 0 });
      report.inserted.add(id);
    } catch (error) {
      if (error.code === 'NotNullViolation') report.rejected++;
      else if (error.code !== 'DuplicateKey') throw error;
    }
  };
  const visit = async (id) => {
    try {
      await people.increment({ id }, { visits: 1 });
      report.visits.set(id, (report.visits.get(id) ?? 0) + 1);
    } catch (error) {
      if (error.code !== 'NotNullViolation') throw error;
      report.rejected++;
    }
  };
  await visit(0);
  let isStopped = false;
  parentPort.once('message', () => {
    isStopped = true;
  });
  parentPort.postMessage('ready');
  const pending = new Set();
  const startMs = nowMs();
  for (let issued = 0; !isStopped; await sleep(tickMs)) {
    for (; startMs + (issued * 1000) / writesPerSecond <= nowMs(); issued++) {
      const dueMs = startMs + (issued * 1000) / writesPerSecond;
      const id = 2 * Math.floor(Math.random() * rows);
      const call = (issued % 10 === 0 ? insert(id + 1) : visit(id)).then(() => {
        report.times.push([dueMs, nowMs()]);
        pending.delete(call);
      });
      pending.add(call);
    }
  }
  await Promise.all(pending);
  await db.close();
  parentPort.postMessage(report);
}
