// What maintenance costs one node at two sizes, both far above its cache. Linux only.
//
//   npm run bench -- growth [--rows 50000] [--times 10] [--row-bytes 800] [--cache-mib 16] [--checkout DIR] [--directory DIR]
//
//   load        Inserts the rows, and takes a checkpoint.
//   start       Starts the node, and writes a row.
//   checkpoint  Updates 1,000 scattered rows, and takes a checkpoint.
//   scrub       Reads the data directory once.
//   backup      Takes a backup over the network. Its figures include the CLI's process.
//   backfill    Adds a column, fills it, and takes a checkpoint.
//   drop        Drops the table, and waits until its packs are deleted.
//
// Each cell gives the figure at both sizes, and their ratio. `start` and `checkpoint` have the same job at both sizes; no other ratio
// should be far above `times`. Bytes are those of system calls, so they include sockets.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { defineTable } from '@kimberlite/client';
import { waitFor } from '@kimberlite/drill';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { checkpoint, createFilledTable, diskMiB, patient } from './large-table.mjs';
import { range, startKimberlite, untilNewestProtocol } from './servers.mjs';

const here = fileURLToPath(new URL('../..', import.meta.url));
const sizes = { rows: 50_000, times: 10, rowBytes: 800, cacheMib: 16 };
const options = readArguments({ ...sizes, checkout: here, directory: tmpdir() });
const checkout = resolve(options.checkout);
const text = 'v'.repeat(options.rowBytes);
const updatedRows = 1_000;
const measures = ['CPU seconds', 'MiB read', 'MiB written'];

/** The `measures` of a process so far, including its children that have ended. */
function usage(pid) {
  const ticks = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ').slice(11, 15);
  const bytes = readFileSync(`/proc/${pid}/io`, 'utf8').match(/(?<=char: )\d+/g);
  return [ticks.reduce((sum, each) => sum + each / 100, 0), ...bytes.map((each) => each / 2 ** 20)];
}

async function measureJobs({ cluster, connect }, rows, directory) {
  const figures = {};
  const record = (job, values) => {
    figures[job] = values;
    console.error(rows, job, ...values.map((value) => value.toFixed(1)));
  };
  const measure = async (job, work, pids = [cluster.pid(0)]) => {
    const total = () => pids.map(usage).reduce((sum, each) => sum.map((value, i) => value + each[i]));
    const before = total();
    await work();
    record(
      job,
      total().map((value, i) => value - before[i]),
    );
  };
  const until = (what, test) => waitFor(what, async () => (await test()) || undefined, patient);
  const { config, dataDir } = cluster.member(0);
  const restart = async (scrubSeconds) => {
    await cluster.signal(0, 'SIGTERM');
    writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), scrubSeconds }));
    cluster.start(0);
    await table.upsert({ id: 0, text }, patient);
  };
  await untilNewestProtocol(cluster);
  const db = await connect();
  const table = db.tenant(1).table('t');

  await measure('load', async () => {
    await createFilledTable(db, rows, () => ({ text }));
    await checkpoint(db, cluster);
  });
  const bin = join(checkout, 'packages/cli/bin/kimberlite.js');
  const backup = [bin, 'backup', '--endpoints', cluster.endpoints.join(), join(directory, 'backup')];
  await measure('backup', () => promisify(execFile)(process.execPath, backup), [cluster.pid(0), process.pid]);
  await restart(1);
  const passes = () => cluster.metric(0, 'kimberlite_scrub_passes_total');
  // The first pass continues one that the last process began.
  const passed = await until('a first scrub', passes);
  await measure('scrub', () => until('the scrub', async () => (await passes()) > passed));
  await restart();
  record('start', usage(cluster.pid(0)));
  await measure('checkpoint', async () => {
    const ids = range(updatedRows).map((i) => Math.floor((i * rows) / updatedRows));
    await Promise.all(ids.map((id) => table.upsert({ id, text }, patient)));
    await checkpoint(db, cluster);
  });
  await measure('backfill', async () => {
    const wider = defineTable('t', { columns: { id: 'int', text: 'text', n: 'int' }, primaryKey: ['id'] });
    await db.tenant(1).migrate(wider, { steps: [{ name: 'n', table: 't', backfill: { n: ({ id }) => id } }] });
    await checkpoint(db, cluster);
  });
  await measure('drop', async () => {
    await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 0 });
    await db.exec({ type: 'DropTable', tenantId: 1, table: 't' }, patient);
    await until('free space', () => diskMiB(dataDir, 'pack-') * 2 ** 20 < (rows * options.rowBytes) / 2);
  });
  await db.close();
  return figures;
}

async function measureSize(rows) {
  const directory = mkdtempSync(join(options.directory, 'kimberlite-growth-'));
  const settings = { cacheBytes: options.cacheMib * 2 ** 20 };
  const node = await startKimberlite({ checkout, directory, nodes: 1, settings });
  try {
    return await measureJobs(node, rows, directory);
  } finally {
    await node.cluster.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

const [small, large] = [await measureSize(options.rows), await measureSize(options.times * options.rows)];
const cell = (a, b) => `${a.toFixed(1)}, ${b.toFixed(1)} (${(b / a).toFixed(1)} times)`;
const cells = (job) => Object.fromEntries(measures.map((name, i) => [name, cell(small[job][i], large[job][i])]));
console.table(Object.keys(small).map((job) => ({ job, ...cells(job) })));
