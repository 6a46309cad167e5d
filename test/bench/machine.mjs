// A counter machine beside table upserts, each on its own three nodes.
//
//   npm run bench -- machine [--window 1000] [--keys 10000] [--seconds 2] [--rounds 5] [--json]
//
// One client keeps `window` calls in flight. Rounds alternate between the clusters, so both see the same computer. CPU time
// is that of the three nodes and the client together.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '@kimberlite/client';
import { connectMachine } from '@kimberlite/client/machine';
import { ProcessCluster } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const options = readArguments({ window: 1000, keys: 10_000, seconds: 2, rounds: 5, json: false });
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-machine-'));
const opened = [];
const adminPorts = new Map();
try {
  const machine = fileURLToPath(new URL('counter-machine.mjs', import.meta.url));
  const counter = await connectMachine({ machine: 'counter', endpoints: await start('machine', { machine }) });
  opened.push(counter);
  const db = await connect({ endpoints: await start('tables', {}) });
  opened.push(db);
  const table = { tenantId: 1, table: 'counters' };
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.exec({ type: 'CreateTable', ...table, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] });
  const add = () => counter.call('add', { by: 1 });
  const upsert = (n) => db.exec({ type: 'Upsert', tenantId: 1, table: 'counters', row: { id: n % options.keys, n } });
  const rounds = [];
  // The first round warms up.
  while (rounds.length <= options.rounds)
    rounds.push({ adds: await measure('machine', add), upserts: await measure('tables', upsert) });
  const acknowledged = rounds.reduce((sum, { adds }) => sum + adds.count, 0);
  assert.equal((await counter.query('count')).value, acknowledged, 'every acknowledged command counts once');
  const median = (of) =>
    rounds
      .slice(1)
      .map(of)
      .sort((a, b) => a - b)[options.rounds >> 1];
  const report = {
    window: options.window,
    machinePerSecond: Math.round(median(({ adds }) => adds.perSecond)),
    upsertsPerSecond: Math.round(median(({ upserts }) => upserts.perSecond)),
    ratio: Number(median(({ adds, upserts }) => adds.perSecond / upserts.perSecond).toFixed(2)),
    machineCpuUs: Number(median(({ adds }) => adds.cpuUs).toFixed(1)),
    upsertCpuUs: Number(median(({ upserts }) => upserts.cpuUs).toFixed(1)),
  };
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table([report]);
} finally {
  for (const each of opened.reverse()) await each.close();
  rmSync(directory, { recursive: true, force: true });
}

async function start(name, more) {
  const settings = { logLevel: 'warn', ...more };
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory: join(directory, name), settings });
  opened.push(cluster);
  adminPorts.set(
    name,
    cluster.members.map(({ admin }) => admin),
  );
  cluster.startAll();
  await cluster.converged(240_000);
  return cluster.endpoints;
}

async function cpuUs(name) {
  const { user, system } = process.cpuUsage();
  let sum = user + system;
  for (const port of adminPorts.get(name)) {
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    sum += 1e6 * Number(/^\w*process_cpu_seconds_total\S* (\S+)/m.exec(metrics)[1]);
  }
  return sum;
}

async function measure(name, call) {
  const cpuBeforeUs = await cpuUs(name);
  const began = performance.now();
  let count = 0;
  const work = async () => {
    while (performance.now() - began < options.seconds * 1000) await call(count++);
  };
  await Promise.all(Array.from({ length: options.window }, work));
  const perSecond = (count * 1000) / (performance.now() - began);
  return { count, perSecond, cpuUs: ((await cpuUs(name)) - cpuBeforeUs) / count };
}
