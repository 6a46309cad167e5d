// Measures a node's resident memory at a full budget, for several row shapes. Linux only.
//
//   node test/bench/memory.mjs [--budget-mib 256] [--shapes sparse,flags,bytes,large,tiny,mid,indexed] [--nodes 1] [--json]
//
// A client fills the budget, updates every row while checkpoints are written, replaces every other row, and restarts the
// nodes. Each column is the highest resident size in MiB of any node up to the end of that phase; `restart` covers the new
// processes only. Exits with 1 if one exceeds `target`: 1.5 times the budget plus 200 MiB.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';

const wide = (count, value) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`c${i}`, value(i)]));
const flags = wide(100, (i) => i % 2 === 0);
const bytes = wide(8, (i) => new Uint8Array(16).fill(i));
const text = (length) => (n) => ({ c0: `${n}€`.padEnd(length, 'x') });

/** `values(n)` has the same size for every n, so that an update fits into a full budget. */
const shapes = {
  sparse: { columns: wide(100, () => 'text?'), values: (n) => ({ c0: String(n % 10) }) },
  flags: { columns: wide(100, () => 'bool'), values: (n) => ({ ...flags, c0: n % 2 === 0 }) },
  bytes: { columns: wide(8, () => 'bytes'), values: (n) => ({ ...bytes, c0: new Uint8Array(16).fill(n) }) },
  large: { columns: { c0: 'text' }, values: text(250_000), callers: 8 },
  tiny: { columns: { c0: 'bool' }, values: (n) => ({ c0: n % 2 === 0 }) },
  mid: { columns: { c0: 'text' }, values: text(6_000), callers: 256 },
  indexed: {
    columns: wide(3, () => 'int'),
    values: (n) => wide(3, (i) => Math.imul(n + i, 2_654_435_761)),
    indexes: ['c0', 'c1', 'c2'],
  },
};

const options = readArguments({ budgetMib: 256, shapes: Object.keys(shapes).join(), nodes: 1, json: false });
const target = 1.5 * options.budgetMib + 200;
const patient = { timeoutMs: 600_000 };
const results = [];
for (const name of options.shapes.split(',')) {
  results.push({ shape: name, ...(await measure(shapes[name])), target });
  process.stderr.write(`${JSON.stringify(results.at(-1))}\n`);
}
if (options.json) process.stdout.write(`${JSON.stringify(results)}\n`);
else console.table(results);
process.exit(results.every(({ replace, restart }) => Math.max(replace, restart) <= target) ? 0 : 1);

async function measure({ columns, values, indexes = [], callers = 2_000 }) {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-memory-'));
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: options.nodes, directory });
  const peak = () => Math.round(Math.max(...cluster.members.map((m) => memoryMiB(cluster.pid(m.replica)).peak)));
  try {
    cluster.startAll();
    const db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: 60_000 });
    const table = await createTable(db, columns, indexes);
    const insert = (id) => table.insert({ id, ...values(id) }, patient);
    const rows = await untilFull(Number.POSITIVE_INFINITY, callers, insert);
    const fill = peak();

    // The stride spreads the updates over the table, so that they get ahead of the checkpoint's encoder.
    const scattered = (n) => (n * 1_000_003) % rows;
    const change = (n) => table.update({ id: scattered(n) }, { c0: values(scattered(n) + 1).c0 }, patient);
    await Promise.all([checkpoint(cluster, db), untilFull(rows, callers, (n) => change(n).catch(ignoreRefusal))]);
    const update = peak();

    await untilFull(rows >> 1, callers, (n) => table.delete({ id: 2 * n }, patient).catch(ignoreRefusal));
    await untilFull(Number.POSITIVE_INFINITY, callers, (n) => insert(rows + callers + n));
    await checkpoint(cluster, db);
    const replace = peak();
    const heapLive = await heapLiveMiB(cluster);
    await db.close();

    for (const { replica } of cluster.members) await cluster.signal(replica, 'SIGKILL');
    cluster.startAll();
    await cluster.converged(patient.timeoutMs);
    return { rows, heapLive, fill, update, replace, restart: peak() };
  } finally {
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function createTable(db, columns, indexes) {
  await db.exec({ type: 'SetBudget', budgetBytes: options.budgetMib * 1_048_576 }, patient);
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', ...columns }, primaryKey: ['id'] });
  for (const index of indexes) await db.exec({ type: 'CreateIndex', tenantId: 1, table: 't', index, columns: [index] });
  return db.tenant(1).table('t');
}

/** Some of the last inserts were refused, so their rows are missing. */
function ignoreRefusal(error) {
  if (error.code !== 'RowNotFound' && error.code !== 'QuotaExceeded') throw error;
}

/** Calls `write` with 0, 1, … up to `count`, or until the budget refuses one. Returns the number of calls. */
async function untilFull(count, callers, write) {
  let next = 0;
  let isFull = false;
  const stop = (error) => {
    if (error.details?.scope !== 'cluster') throw error;
    isFull = true;
  };
  const caller = async () => {
    while (next < count && !isFull) await write(next++).catch(stop);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return next;
}

async function checkpoint(cluster, db) {
  const { op } = await db.exec({ type: 'Checkpoint' }, patient);
  const isWritten = async () => (await cluster.statuses()).every((status) => status?.checkpoint >= op) || undefined;
  await waitFor('the checkpoint', isWritten, patient);
}

async function heapLiveMiB(cluster) {
  const metrics = await (await fetch(`http://127.0.0.1:${cluster.members[0].admin}/metrics`)).text();
  return Math.round(Number(/^kimberlite_heap_live_bytes (\S+)/m.exec(metrics)[1]) / 1_048_576);
}
