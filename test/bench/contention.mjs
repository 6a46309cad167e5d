// What contention costs writes that need no retry loop, on three nodes.
//
//   npm run bench -- contention [--writers 50] [--seconds 2] [--rounds 5] [--workers 10] [--jobs 300] [--json]
//
// Each writer has its own client and one Increment in flight. Rounds alternate between one shared row and a row for each writer,
// so both see the same machine. Then workers claim jobs with UpdateWhere. Nothing is retried: any rejection, wrong total or job
// claimed twice ends the run with an error.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const options = readArguments({ writers: 50, seconds: 2, rounds: 5, workers: 10, jobs: 300, json: false });
const counters = { tenantId: 1, table: 'counters' };
const jobs = { tenantId: 1, table: 'jobs' };
const sharedId = -1;

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-contention-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory, settings: { logLevel: 'warn' } });
const clients = [];
try {
  cluster.startAll();
  await cluster.converged(240_000);
  while (clients.length < Math.max(options.writers, options.workers)) {
    clients.push(await connect({ endpoints: cluster.endpoints }));
  }
  await clients[0].createTenant({ tenantId: 1, name: 'one' });
  const report = {
    increments: await compareIncrements(clients.slice(0, options.writers)),
    claims: await claimJobs(clients.slice(0, options.workers)),
  };
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else for (const row of Object.values(report)) console.table([row]);
} finally {
  await Promise.all(clients.map((client) => client.close()));
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}

/** Increments for one round. `idOf` gives a writer's row. */
async function increment(writers, idOf) {
  const began = performance.now();
  let count = 0;
  const write = async (db, writer) => {
    for (; performance.now() - began < options.seconds * 1000; count++) {
      await db.exec({ type: 'Increment', ...counters, key: { id: idOf(writer) }, add: { n: 1 } });
    }
  };
  await Promise.all(writers.map(write));
  return { count, perSecond: (count * 1000) / (performance.now() - began) };
}

async function compareIncrements(writers) {
  const [db] = writers;
  await db.exec({ type: 'CreateTable', ...counters, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] });
  await db.exec({ type: 'InsertMany', ...counters, rows: [sharedId, ...writers.keys()].map((id) => ({ id, n: 0 })) });
  const rounds = [];
  // The first round warms up.
  for (let round = 0; round <= options.rounds; round++) {
    rounds.push({ shared: await increment(writers, () => sharedId), own: await increment(writers, (id) => id) });
  }
  const { rows } = await db.query({ ...counters, where: { id: sharedId } });
  const acknowledged = rounds.reduce((sum, { shared }) => sum + shared.count, 0);
  assert.equal(rows[0].n, acknowledged, 'the shared row counts every acknowledged increment once');
  const measured = rounds.slice(1);
  return {
    writers: writers.length,
    oneRowPerSecond: Math.round(median(measured.map(({ shared }) => shared.perSecond))),
    separateRowsPerSecond: Math.round(median(measured.map(({ own }) => own.perSecond))),
    ratio: Number(median(measured.map(({ shared, own }) => shared.perSecond / own.perSecond)).toFixed(2)),
    total: acknowledged,
  };
}

async function claimJobs(workers) {
  const [db] = workers;
  const columns = { id: { type: 'int', generated: 'id' }, worker: 'int?' };
  await db.exec({ type: 'CreateTable', ...jobs, columns, primaryKey: ['id'] });
  await db.exec({ type: 'InsertMany', ...jobs, rows: Array.from({ length: options.jobs }, () => ({})) });
  const next = { type: 'UpdateWhere', ...jobs, where: { worker: null }, orderBy: ['id'], limit: 1, returning: true };
  const claimed = [];
  let calls = 0;
  const work = async (client, worker) => {
    for (let more = true; more; calls++) {
      const { result } = await client.exec({ ...next, set: { worker } });
      claimed.push(...result.rows);
      more = result.more;
    }
  };
  const began = performance.now();
  await Promise.all(workers.map(work));
  const ms = Math.round(performance.now() - began);
  const { rows } = await db.query({ ...jobs, limit: options.jobs });
  claimed.sort((a, b) => a.id - b.id);
  assert.deepEqual(claimed, rows, 'each job is claimed once, by the worker that its row names');
  // A worker's last call may find the queue empty.
  return { workers: workers.length, claimed: claimed.length, emptyCalls: calls - claimed.length, ms };
}

function median(numbers) {
  return [...numbers].sort((a, b) => a - b)[numbers.length >> 1];
}
