// Time from the start of one node to its first write, by the number of rows and beside other builds. Linux only.
//
//   node test/bench/start.mjs [--rows 0,10000000] [--checkout DIR,DIR] [--rounds 3] [--directory DIR]
//
// A client inserts rows of 100 bytes and takes a checkpoint. Each round starts the node, reads the last row, writes one and kills
// the node. The files are in the system's cache. `ratio` divides this row's time by the first row's, round by round.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@kimberlite/drill';
import { cpuSeconds, memoryMiB, readArguments } from '../e2e/fuzz/processes.mjs';
import { checkpoint, createFilledTable, patient } from './large-table.mjs';
import { compareInRounds } from './rounds.mjs';
import { startKimberlite } from './servers.mjs';

const here = fileURLToPath(new URL('../..', import.meta.url));
const options = readArguments({ rows: '0,10000000', checkout: here, rounds: 3, directory: tmpdir() });
const root = mkdtempSync(join(options.directory, 'kimberlite-start-'));
const text = 'v'.repeat(100);

const systems = [];
try {
  for (const checkout of options.checkout.split(',').map((path) => resolve(path))) {
    for (const rows of options.rows.split(',').map(Number)) {
      const node = await startKimberlite({ checkout, directory: mkdtempSync(join(root, 'node-')), nodes: 1 });
      systems.push({ name: `${rows} rows, ${checkout}`, rows, ...node });
      const db = await node.connect();
      await createFilledTable(db, rows, () => ({ text }));
      await checkpoint(db, node.cluster);
      await db.close();
      await node.cluster.signal(0, 'SIGKILL');
    }
  }
  const table = await compareInRounds(systems, options.rounds, restart);
  console.table(table, ['system', 'seconds', 'cpuSeconds', 'peakMiB', 'ratio', 'range']);
} finally {
  await Promise.all(systems.map(({ cluster }) => cluster.close()));
  rmSync(root, { recursive: true, force: true });
}

async function restart({ cluster, connect, rows }) {
  const beganMs = performance.now();
  cluster.start(0);
  await waitFor('the state', async () => (await cluster.status(0))?.position > 0 || undefined, patient);
  const db = await connect();
  const table = db.tenant(1).table('t');
  if (rows > 0) assert.equal((await table.get({ id: rows - 1 }, patient)).text, text);
  await table.upsert({ id: 0, text }, patient);
  const seconds = (performance.now() - beganMs) / 1000;
  const used = { cpuSeconds: cpuSeconds(cluster.pid(0)), peakMiB: memoryMiB(cluster.pid(0)).peak };
  await db.close();
  await cluster.signal(0, 'SIGKILL');
  return { seconds, perSecond: 1 / seconds, ...used };
}
