// Linearizable reads by key, and upserts, on three nodes of this checkout and of other builds, each with its own SDK. Linux only.
//
//   npm run bench -- beside-release --against BUILT_CHECKOUT[,ANOTHER] [--modes read,write] [--rounds 40] [--seconds 0.5]
//     [--warm-up 6] [--callers 1000] [--connections 10] [--directory DIR]
//
// The load is that of `kimberlite bench` in beside-etcd.mjs: 10,000 rows with 256-byte values. Clusters and clients start once, so
// rounds can be short enough for the builds to meet the same noise. `ratio` divides the first row's throughput by this row's.
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const options = readArguments({
  against: '',
  modes: 'read,write',
  rounds: 40,
  seconds: 0.5,
  warmUp: 6,
  callers: 1000,
  connections: 10,
  directory: tmpdir(),
});
const { callers, warmUp, seconds, rounds } = options;
/** Seconds of load before each round's measurement, in which the queues fill. */
const settleSeconds = 0.1;

const systems = [fileURLToPath(new URL('../..', import.meta.url)), ...options.against.split(',').filter(Boolean)]
  .map((path) => resolve(path))
  .map((checkout) => startClient(checkout, 'beside-release-run.mjs', { checkout, ...options }));
try {
  for (const mode of options.modes.split(',')) {
    for (const { ask } of systems) await ask({ mode, callers, warmUp, seconds: 0 });
    const rows = await compareInRounds(systems, rounds, ({ ask }) =>
      ask({ mode, callers, warmUp: settleSeconds, seconds }),
    );
    console.table(rows.map((row) => ({ mode, ...row })));
  }
} finally {
  await Promise.all(systems.map(({ stop }) => stop()));
}
