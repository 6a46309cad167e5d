// The processor time of a three-node cluster that no client uses. Linux only.
//
//   npm run bench -- idle [--rows 0] [--settle 15] [--seconds 10] [--json]
//
// --rows first fills a table, which gives the memory audit and the scrub more to check.
// The default --settle outlasts the scrub's first pause and the garbage collections that follow a start.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProcessCluster } from '@kimberlite/drill';
import { connect } from '../../packages/client/dist/index.js';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { usage } from './usage.mjs';

const options = readArguments({ rows: 0, settle: 15, seconds: 10, json: false });
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-idle-'));
const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory });
try {
  cluster.startAll();
  await cluster.primary();
  if (options.rows > 0) await fill(options.rows);
  const primary = await cluster.primary();
  await sleep(options.settle * 1000);
  const read = () => cluster.members.map(({ replica }) => usage(cluster.pid(replica)));
  const before = read();
  await sleep(options.seconds * 1000);
  const nodes = read().map((after, replica) => ({
    role: replica === primary ? 'primary' : 'backup',
    corePercent: (after.runningNs - before[replica].runningNs) / 1e7 / options.seconds,
    wakeUpsPerSecond: (after.slices - before[replica].slices) / options.seconds,
  }));
  report(nodes);
} finally {
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}

async function fill(rows) {
  const db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'idle' });
  await db.tenant(1).createTable('rows', { columns: { id: 'int', value: 'bytes' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('rows');
  const value = new Uint8Array(256);
  let id = 0;
  const caller = async () => {
    while (id < rows) await table.insert({ id: id++, value });
  };
  await Promise.all(Array.from({ length: 256 }, caller));
  await db.close();
}

function report(nodes) {
  const corePercent = nodes.reduce((sum, node) => sum + node.corePercent, 0);
  const say = (line) => process.stdout.write(`${line}\n`);
  if (options.json) return say(JSON.stringify({ node: process.version, ...options, corePercent, nodes }));
  for (const node of nodes) {
    say(
      `${node.role.padEnd(7)} ${node.corePercent.toFixed(2)}% of a core, ${node.wakeUpsPerSecond.toFixed(0)} wake-ups/s`,
    );
  }
  say(`cluster ${corePercent.toFixed(2)}% of a core with ${options.rows} rows, Node ${process.version}`);
}
