// `kimberlite bench` on three nodes of this checkout and of other builds, each with its own client. Linux only.
//
//   node test/bench/beside-release.mjs --against BUILT_CHECKOUT[,ANOTHER] [--modes read,write] [--rounds 5] [--seconds 3]
//     [--warm-up 4] [--callers 1000] [--connections 10] [--directory DIR]
//
// The load is that of beside-etcd.mjs. Each cluster starts once, warms up with each mode, and is paused while another is measured.
// Every client leaves out its first two seconds. `ratio` divides the first row's throughput by this row's.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds } from './rounds.mjs';
import { startKimberlite } from './servers.mjs';
import { timedRun } from './timed-run.mjs';

const options = readArguments({
  against: '',
  modes: 'read,write',
  rounds: 5,
  seconds: 3,
  warmUp: 4,
  callers: 1000,
  connections: 10,
  directory: tmpdir(),
});
const checkouts = [fileURLToPath(new URL('../..', import.meta.url)), ...options.against.split(',').filter(Boolean)];
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const systems = [];
for (const checkout of checkouts.map((path) => resolve(path))) {
  const directory = mkdtempSync(join(resolve(options.directory), 'kimberlite-beside-release-'));
  const system = await startKimberlite({ checkout, directory });
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  system.pause();
  systems.push({ name: checkout, ...system });
}
for (const mode of options.modes.split(',')) {
  if (options.warmUp > 0) for (const system of systems) await bench(system, mode, 0, options.warmUp);
  const rows = await compareInRounds(systems, options.rounds, (system) => bench(system, mode, 2, options.seconds));
  console.table(rows.map((row) => ({ mode, ...row })));
}
process.exit(0);

async function bench({ bin, cluster, pause, resume }, mode, warmUp, seconds) {
  const { callers: clients, connections } = options;
  const flags = {
    endpoints: cluster.endpoints,
    mode,
    clients,
    connections,
    seconds,
    'warm-up': warmUp,
    'value-bytes': 256,
  };
  const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)]);
  await resume();
  const { stdout } = await timedRun(process.execPath, [bin, 'bench', '--json', ...args]);
  pause();
  const { opsPerSecond, p50Ms, p99Ms, errors } = JSON.parse(stdout);
  assert.equal(errors, 0, 'no call fails');
  return { perSecond: opsPerSecond, p50Ms, p99Ms };
}
