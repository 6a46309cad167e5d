// Time from the start of one node to its first write, by the number of rows and beside other builds. Linux only.
//
//   npm run bench -- start [--rows 0,10000000] [--row-bytes 100] [--cache-mib MIB] [--checkout DIR,DIR] [--rounds 3]
//     [--history-mib MIB] [--binary] [--replay] [--directory DIR] [--json]
//
// A client inserts the rows and takes a checkpoint; with --replay, the node is killed after the last insert instead. Each round starts
// the node, reads the last row, writes one and kills the node. Finally, queries check every row. The system's cache of files is left
// as it is. `ratio` divides this row's time by the first row's, round by round.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@kimberlite/drill';
import { cpuSeconds, memoryMiB, readArguments } from '../e2e/fuzz/processes.mjs';
import { checkpoint, createFilledTable, diskMiB, patient } from './large-table.mjs';
import { compareInRounds } from './rounds.mjs';
import { startKimberlite } from './servers.mjs';

const here = fileURLToPath(new URL('../..', import.meta.url));
const sizes = { rows: '0,10000000', rowBytes: 100, cacheMib: 0, historyMib: 0, rounds: 3 };
const options = readArguments({
  ...sizes,
  binary: false,
  replay: false,
  checkout: here,
  directory: tmpdir(),
  json: false,
});
const say = options.json ? console.error : console.log;
const root = mkdtempSync(join(options.directory, 'kimberlite-start-'));
const text = options.binary ? new Uint8Array(randomBytes(options.rowBytes)) : 'v'.repeat(options.rowBytes);
const settings = options.cacheMib > 0 ? { cacheBytes: options.cacheMib * 2 ** 20 } : {};

const systems = [];
try {
  for (const checkout of options.checkout.split(',').map((path) => resolve(path))) {
    for (const rows of options.rows.split(',').map(Number)) {
      const node = await startKimberlite({ checkout, directory: mkdtempSync(join(root, 'node-')), nodes: 1, settings });
      systems.push({ name: `${rows} rows, ${checkout}`, rows, checkout, ...node });
      const db = await node.connect();
      await createFilledTable(db, rows, () => ({ text }), options.historyMib * 2 ** 20);
      if (!options.replay) await checkpoint(db, node.cluster);
      say('loaded', rows, usage(node.cluster));
      await db.close();
      await node.cluster.signal(0, 'SIGKILL');
    }
  }
  const table = await compareInRounds(systems, options.rounds, restart);
  if (options.json) console.log(JSON.stringify(table));
  else console.table(table, ['system', 'seconds', 'cpuSeconds', 'peakMiB', 'ratio', 'range']);
  for (const system of systems.filter(({ checkout }) => checkout === resolve(here))) await checkRows(system);
} finally {
  await Promise.all(systems.map(({ cluster }) => cluster.close()));
  rmSync(root, { recursive: true, force: true });
}

function usage(cluster) {
  const pid = cluster.pid(0);
  return { cpuSeconds: cpuSeconds(pid), peakMiB: memoryMiB(pid).peak, diskMiB: diskMiB(cluster.member(0).dataDir) };
}

async function start({ cluster, connect }) {
  cluster.start(0);
  await waitFor('the state', async () => (await cluster.status(0))?.position > 0 || undefined, patient);
  return connect();
}

async function checkRows({ cluster, connect, rows }) {
  const db = await start({ cluster, connect });
  const step = Math.ceil(2 ** 26 / (options.rowBytes + 100));
  for (let from = 0; from < rows; from += step) {
    const query = { where: { id: { gte: from, lt: from + step }, text }, aggregates: { count: 'count' } };
    const result = await db.tenant(1).table('t').query(query, patient);
    assert.deepEqual(result.rows, [{ count: Math.min(step, rows - from) }]);
  }
  say('checked', rows, usage(cluster));
  await db.close();
}

async function restart({ cluster, connect, rows }) {
  const beganMs = performance.now();
  const db = await start({ cluster, connect });
  const table = db.tenant(1).table('t');
  if (rows > 0) assert.deepEqual((await table.get({ id: rows - 1 }, patient)).text, text);
  await table.upsert({ id: 0, text }, patient);
  const seconds = (performance.now() - beganMs) / 1000;
  const used = usage(cluster);
  await db.close();
  await cluster.signal(0, 'SIGKILL');
  return { seconds, perSecond: 1 / seconds, ...used };
}
