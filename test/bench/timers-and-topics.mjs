// What pending timers cost writes, and what a subscriber that stops reading costs its node.
//
//   node test/bench/timers-and-topics.mjs [--timers 100000] [--rounds 12] [--writes 30000] [--megabytes 400] [--json]
//
// Two clusters of three nodes take the same upserts in alternating rounds, so both see the same machine. Only one has pending
// timers. Then both take the same messages, and only one has a subscriber, which reads nothing until the end.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { cpuSeconds, readArguments, shipped } from '../fuzz/processes.mjs';

const options = readArguments({ timers: 100_000, rounds: 12, writes: 30_000, megabytes: 400, json: false });
const replicas = [0, 1, 2];
const inFlight = 512;
const messageBytes = 100_000;

const directory = mkdtempSync(join(tmpdir(), 'kimberlite-timers-'));
const sides = [];
try {
  for (const name of ['without', 'with']) await start(name);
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
  const side = { name, cluster, rates: [], cpuUs: [] };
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

function median(numbers) {
  return Math.round(numbers.toSorted((a, b) => a - b)[numbers.length >> 1] * 100) / 100;
}

async function compareWrites() {
  const { tenant } = sides[1];
  await repeat(options.timers, inFlight, (id) =>
    tenant.schedule(`timer-${id}`, { afterMs: 3_600_000 + id }, (tx) => tx.table('t').delete({ id })),
  );
  // The first two rounds warm up.
  for (let round = -2; round < options.rounds; round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      const table = side.tenant.table('t');
      const cpu = () => replicas.reduce((sum, replica) => sum + cpuSeconds(side.cluster.pid(replica)), 0);
      const [beganMs, cpuBefore] = [performance.now(), cpu()];
      await repeat(options.writes, inFlight, (n) => table.upsert({ id: n % 10_000, n }));
      if (round < 0) continue;
      side.rates.push((options.writes * 1000) / (performance.now() - beganMs));
      side.cpuUs.push(((cpu() - cpuBefore) * 1e6) / options.writes);
    }
  }
  return sides.map(({ name, rates, cpuUs }) => ({
    timers: name,
    writesPerSecondP50: Math.round(median(rates)),
    lowest: Math.round(Math.min(...rates)),
    highest: Math.round(Math.max(...rates)),
    nodesCpuUsPerWriteP50: median(cpuUs),
  }));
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
