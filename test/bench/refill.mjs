// Measures resident memory while bulk writes fill the budget, delete nine rows in ten, and fill it again. Linux only.
//
//   node test/bench/refill.mjs [--budget-mib 256] [--row-bytes 400,1500,6000] [--nodes 1] [--checkout DIR] [--json]
//
// Each row size is a round, in a new table. After its deletes, `state` and `reclaimable` are the budget in use in MiB, `resident` is
// the largest node, and `peak` the highest resident size so far. `slowestMs` is the longest bulk call. Exits with 1 if
// the peak exceeds `target`: 1.5 times the budget plus 200 MiB. --checkout runs the nodes of another built checkout.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const mebibyte = 1_048_576;
const insertBytes = 700_000;
const idsPerDelete = 5_000;

const options = readArguments({ budgetMib: 256, rowBytes: '400,1500,6000', nodes: 1, checkout: '', json: false });
const target = 1.5 * options.budgetMib + 200;
const bin = options.checkout === '' ? shipped : resolve(options.checkout, 'packages/cli/bin/kimberlite.js');
const directory = mkdtempSync(join(tmpdir(), 'kimberlite-refill-'));
const cluster = await ProcessCluster.create({ bin, nodes: options.nodes, directory });
const results = [];
try {
  cluster.startAll();
  const db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: 60_000 });
  await db.exec({ type: 'SetBudget', budgetBytes: options.budgetMib * mebibyte });
  await db.createTenant({ tenantId: 1, name: 'one' });
  for (const rowBytes of options.rowBytes.split(',').map(Number)) {
    results.push({ rowBytes, ...(await fillAndDelete(db.tenant(1), rowBytes)), ...(await memory()), target });
    process.stderr.write(`${JSON.stringify(results.at(-1))}\n`);
  }
  await db.close();
} finally {
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
}
if (options.json) process.stdout.write(`${JSON.stringify(results)}\n`);
else console.table(results);
process.exitCode = results.at(-1).peak <= target ? 0 : 1;

async function fillAndDelete(tenant, rowBytes) {
  const name = `t${results.length}`;
  await tenant.createTable(name, { columns: { id: 'int', keep: 'bool', text: 'text' }, primaryKey: ['id'] });
  const table = tenant.table(name);
  const text = 'x'.repeat(rowBytes);
  let slowestMs = 0;
  const timed = async (call) => {
    const calledMs = performance.now();
    const result = await call;
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - calledMs));
    return result;
  };
  let ids = 0;
  const nextRow = () => ({ id: ++ids, keep: ids % 10 === 0, text });
  const length = Math.ceil(insertBytes / (rowBytes + 30));
  const beganMs = performance.now();
  try {
    for (;;) await timed(table.insertMany(Array.from({ length }, nextRow)));
  } catch (error) {
    if (error.details?.scope !== 'cluster') throw error;
  }
  const filledMs = performance.now();
  for (let from = 0; from <= ids; from += idsPerDelete) {
    const where = { id: { gte: from, lt: from + idsPerDelete }, keep: false };
    while ((await timed(table.deleteWhere(where))).more);
  }
  return { fillMs: Math.round(filledMs - beganMs), deleteMs: Math.round(performance.now() - filledMs), slowestMs };
}

async function memory() {
  const metrics = await (await fetch(`http://127.0.0.1:${cluster.members[0].admin}/metrics`)).text();
  const gauge = (name) => Math.round(new RegExp(`^kimberlite_${name}\\S* (\\S+)`, 'm').exec(metrics)[1] / mebibyte);
  const nodes = cluster.members.map(({ replica }) => memoryMiB(cluster.pid(replica)));
  const highest = (figure) => Math.round(Math.max(...nodes.map((node) => node[figure])));
  return {
    state: gauge('state_bytes'),
    reclaimable: gauge('state_reclaimable_bytes'),
    resident: highest('now'),
    peak: highest('peak'),
  };
}
