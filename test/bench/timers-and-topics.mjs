// What pending timers cost writes, and what a subscriber that stops reading costs its node.
//
//   node test/bench/timers-and-topics.mjs [--timers 100000] [--rounds 150] [--writes 5000] [--megabytes 400] [--json]
//
// Two clusters of three nodes take the same upserts in short alternating rounds, so both see the same machine. Only one has
// pending timers, and after `rounds` the other one instead. `from` and `to` bound each ratio with 95% confidence; `--timers 0`
// shows the noise. Then both take the same messages, and only one has a subscriber, which reads nothing until the end.
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const options = readArguments({ timers: 100_000, rounds: 150, writes: 5000, megabytes: 400, json: false });
const replicas = [0, 1, 2];
const inFlight = 512;
const warmUpRounds = 20;
const messageBytes = 100_000;

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-timers-'));
const sides = [];
try {
  for (const name of ['first', 'second']) await start(name);
  const report = { timers: await compareWrites(), slowSubscriber: await compareMemory() };
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else for (const rows of Object.values(report)) console.table(rows);
} finally {
  for (const { db, cluster } of sides) {
    await db?.close();
    await cluster.close();
  }
  rmSync(directory, { recursive: true, force: true });
}

async function start(name) {
  const settings = { logLevel: 'warn' };
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory: join(directory, name), settings });
  const side = { name, cluster };
  sides.push(side);
  cluster.startAll();
  await cluster.converged(240_000);
  side.db = await connect({ endpoints: cluster.endpoints, timeoutMs: 240_000 });
  await side.db.createTenant({ tenantId: 1, name });
  side.tenant = side.db.tenant(1);
  await side.tenant.createTable('t', { columns: { id: 'int', n: 'int' }, primaryKey: ['id'] });
  await waitFor('protocol version 2', () => side.tenant.cancel('none').catch(() => undefined), { timeoutMs: 240_000 });
}

async function repeat(count, lanes, call) {
  let next = 0;
  const lane = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

function sum(numbers) {
  return numbers.reduce((total, each) => total + each, 0);
}

/** Of all threads of the three nodes. Unlike the clock ticks in /proc/PID/stat, it resolves a short round. */
function nodesCpuUs({ cluster }) {
  const threads = replicas.flatMap((replica) => {
    const tasks = `/proc/${cluster.pid(replica)}/task`;
    return readdirSync(tasks).map((thread) => `${tasks}/${thread}/schedstat`);
  });
  return sum(threads.map((path) => Number.parseInt(readFileSync(path, 'utf8'), 10))) / 1000;
}

/** Each side's milliseconds and CPU time per round. CPU time includes what a cluster does while the other takes writes. */
async function measureRounds(pair) {
  const samples = pair.map(() => ({ ms: [], cpuUs: [] }));
  for (let round = -warmUpRounds; round < options.rounds; round++) {
    const cpuBefore = pair.map(nodesCpuUs);
    for (const index of round % 2 === 0 ? [0, 1] : [1, 0]) {
      const table = pair[index].tenant.table('t');
      const beganMs = performance.now();
      await repeat(options.writes, inFlight, (n) => table.upsert({ id: n % 10_000, n }));
      if (round >= 0) samples[index].ms.push(performance.now() - beganMs);
    }
    if (round < 0) continue;
    for (const [index, side] of pair.entries()) samples[index].cpuUs.push(nodesCpuUs(side) - cpuBefore[index]);
  }
  return samples;
}

/** The ratio of two totals, and its relative standard error from the paired rounds. A median would hide checkpoints. */
function ratioOf(above, below) {
  const ratio = sum(above) / sum(below);
  const squares = sum(above.map((value, round) => (value - ratio * below[round]) ** 2));
  return { ratio, error: Math.sqrt((squares * above.length) / (above.length - 1)) / sum(above) };
}

/** The geometric mean of both halves, in which a difference between the clusters cancels, with its 95% interval. */
function combine([first, second]) {
  const margin = Math.hypot(first.error, second.error);
  const ratio = Math.sqrt(first.ratio * second.ratio);
  const shown = (value) => Number(value.toFixed(3));
  return { withToWithout: shown(ratio), from: shown(ratio * (1 - margin)), to: shown(ratio * (1 + margin)) };
}

async function compareWrites() {
  const halves = [];
  for (const pair of [sides, sides.toReversed()]) {
    const { tenant } = pair[1];
    await repeat(options.timers, inFlight, (id) =>
      tenant.schedule(`timer-${id}`, { afterMs: 3_600_000 + id }, (tx) => tx.table('t').delete({ id })),
    );
    const [without, withTimers] = await measureRounds(pair);
    halves.push({ without, withTimers });
    await repeat(options.timers, inFlight, (id) => tenant.cancel(`timer-${id}`));
  }
  const perWrite = (side, field) =>
    sum(halves.flatMap((half) => half[side][field])) / (2 * options.rounds * options.writes);
  return [
    {
      measure: 'writes per second',
      without: Math.round(1000 / perWrite('without', 'ms')),
      with: Math.round(1000 / perWrite('withTimers', 'ms')),
      ...combine(halves.map(({ without, withTimers }) => ratioOf(without.ms, withTimers.ms))),
    },
    {
      measure: 'µs of CPU per write in the nodes',
      without: Number(perWrite('without', 'cpuUs').toFixed(1)),
      with: Number(perWrite('withTimers', 'cpuUs').toFixed(1)),
      ...combine(halves.map(({ without, withTimers }) => ratioOf(withTimers.cpuUs, without.cpuUs))),
    },
  ];
}

/** Of the largest node. */
function residentMegabytes({ cluster }) {
  const kilobytes = (replica) =>
    Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${cluster.pid(replica)}/status`, 'utf8'))[1]);
  return Math.round(Math.max(...replicas.map(kilobytes)) / 1000);
}

async function compareMemory() {
  const stalled = sides[0].tenant.subscribe('t');
  const message = 'x'.repeat(messageBytes);
  const rows = [];
  for (let quarter = 1; quarter <= 4; quarter++) {
    const count = (options.megabytes * 1e6) / messageBytes / 4;
    for (const { tenant } of sides) await repeat(count, 4, () => tenant.publish('t', message));
    const [withSubscriberMb, withoutMb] = sides.map(residentMegabytes);
    rows.push({ publishedMb: (options.megabytes * quarter) / 4, withSubscriberMb, withoutMb });
  }
  let bufferedBytes = 0;
  await assert.rejects(
    async () => {
      for await (const received of stalled) bufferedBytes += received.message.length;
    },
    { code: 'Resync' },
  );
  return [...rows, { bufferedByClientMb: bufferedBytes / 1e6 }];
}
