// Calls on a table of several times the cache, on three nodes. Linux only.
//
//   npm run bench -- cache [--loads skewed,uuid] [--cache-mib 64] [--times 8] [--row-bytes 400] [--rounds 4] [--seconds 5]
//     [--callers 256] [--directory DIR] [--json]
//   npm run bench -- cache --loads index [--rows 500000] [--cache-mib 64] [--checkout DIR,DIR] [--unique] [--rounds 4]
//
//   skewed  Reads and updates in equal parts, nine in ten on a range of half the cache. Beside a cache that holds everything.
//   uuid    Updates of any row, which change an indexed random uuid. Beside PostgreSQL with `shared_buffers` of the same size,
//           which needs what transfers.mjs lists.
//   index   Builds an index on random text on one node, at `rows` and at four times as many, with each checkout. Its `ratio`
//           divides this row's CPU time by the first row's.
//
// Misses are served from the system's cache. Each round ends with a checkpoint. `writtenPerByte` divides the bytes that one replica
// wrote to disk until then by those of the changed rows. `ratio` divides the first row's throughput by this row's.
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const sizes = { cacheMib: 64, times: 8, rowBytes: 400, rounds: 4, seconds: 5, callers: 256 };
const checkout = fileURLToPath(new URL('../..', import.meta.url));
const ofIndex = { rows: 500_000, checkout, unique: false };
const options = readArguments({ loads: 'skewed,uuid', ...sizes, ...ofIndex, directory: tmpdir(), json: false });
const { cacheMib, times, callers, seconds } = options;
const rows = Math.ceil((times * cacheMib * 2 ** 20) / options.rowBytes);
const others = { skewed: ['kimberlite', 4 * times * cacheMib], uuid: ['postgres', cacheMib] };

/** The name and the settings of each system of a load. */
function systemsOf(load) {
  if (load !== 'index') {
    const pairs = [['kimberlite', cacheMib], others[load]];
    return pairs.map(([system, mib]) => [`${system}, ${mib} MiB`, { checkout, system, rows, cacheMib: mib }]);
  }
  const paths = options.checkout.split(',').map((path) => resolve(path));
  const counts = [options.rows, 4 * options.rows];
  return paths.flatMap((path) => counts.map((count) => [`${count} rows, ${path}`, { checkout: path, rows: count }]));
}

const report = [];
for (const load of options.loads.split(',')) {
  const systems = [];
  try {
    for (const [name, settings] of systemsOf(load)) {
      const script = load === 'index' ? 'index-run.mjs' : 'cache-run.mjs';
      systems.push(startClient(name, script, { ...options, load, ...settings }));
      await systems.at(-1).ask({ callers, warmUp: 0, seconds });
    }
    const table = await compareInRounds(systems, options.rounds, ({ ask }) => ask({ callers, warmUp: 0.3, seconds }));
    const labelled = table.map((row) => ({ load, ...row }));
    report.push(...labelled);
    if (!options.json) console.table(labelled);
  } finally {
    await Promise.all(systems.map(({ stop }) => stop()));
  }
}
if (options.json) console.log(JSON.stringify(report));
