// Calls on a table of several times the cache, on three nodes. Linux only.
//
//   npm run bench -- cache [--loads skewed,uuid] [--cache-mib 64] [--times 8] [--row-bytes 400] [--rounds 4] [--seconds 5]
//     [--callers 256] [--directory DIR]
//
//   skewed  Reads and updates in equal parts, nine in ten on a range of half the cache. Beside a cache that holds everything.
//   uuid    Updates of any row, which change an indexed random uuid. Beside PostgreSQL with `shared_buffers` of the same size,
//           which needs what transfers.mjs lists.
//
// Misses are served from the system's cache. Each round ends with a checkpoint. `writtenPerByte` divides the bytes that one replica
// wrote to disk until then by those of the changed rows. `ratio` divides the first row's throughput by this row's.
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const sizes = { cacheMib: 64, times: 8, rowBytes: 400, rounds: 4, seconds: 5, callers: 256 };
const options = readArguments({ loads: 'skewed,uuid', ...sizes, directory: tmpdir() });
const checkout = fileURLToPath(new URL('../..', import.meta.url));
const { cacheMib, times, callers, seconds } = options;
const rows = Math.ceil((times * cacheMib * 2 ** 20) / options.rowBytes);
const others = { skewed: ['kimberlite', 4 * times * cacheMib], uuid: ['postgres', cacheMib] };

for (const load of options.loads.split(',')) {
  const systems = [];
  try {
    for (const [system, mib] of [['kimberlite', cacheMib], others[load]]) {
      const settings = { ...options, checkout, system, load, rows, cacheMib: mib };
      systems.push(startClient(`${system}, ${mib} MiB`, 'cache-run.mjs', settings));
      await systems.at(-1).ask({ callers, warmUp: 0, seconds });
    }
    const table = await compareInRounds(systems, options.rounds, ({ ask }) => ask({ callers, warmUp: 0.3, seconds }));
    console.table(table.map((row) => ({ load, ...row })));
  } finally {
    await Promise.all(systems.map(({ stop }) => stop()));
  }
}
