// Three nodes under mixed load and faults, with several times more data than cache. Linux only.
//
//   npm run bench -- soak [--minutes 60] [--cache-mib 16] [--times 8] [--fault-seconds 90] [--directory DIR]
//
// The amount of data is constant, so memory and disk use must be too: after the first third of the run, their peaks in the last
// third may exceed those in the second by a tenth, plus one log file on disk. Node 0 is never restarted, so that a leak would show.
// Exits with 1 if they grow, a call fails, or the data or the replicas disagree.
import { execFile } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, statSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { waitFor } from '@kimberlite/drill';
import { memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { diskMiB, patient } from './large-table.mjs';
import { range, startKimberlite } from './servers.mjs';
import { startMixedLoad } from './soak-load.mjs';

const options = readArguments({ minutes: 60, cacheMib: 16, times: 8, faultSeconds: 90, directory: tmpdir() });
const growthMax = 1.1;
const logFileMiB = 64;
const cacheBytes = options.cacheMib * 2 ** 20;
const directory = mkdtempSync(join(options.directory, 'kimberlite-soak-'));
const checkout = fileURLToPath(new URL('../..', import.meta.url));
const { cluster, connect } = await startKimberlite({ checkout, directory, settings: { cacheBytes } });

async function restartAfter(replica, work) {
  await cluster.signal(replica, 'SIGKILL');
  await work(cluster.member(replica));
  cluster.start(replica);
}

function damagePacks({ dataDir }) {
  for (const name of readdirSync(dataDir).filter((file) => file.endsWith('.pack'))) {
    const path = join(dataDir, name);
    const file = openSync(path, 'r+');
    writeSync(file, randomBytes(16), 0, 16, randomInt(statSync(path).size - 16));
    closeSync(file);
  }
}

async function replaceDisk({ dataDir, config }) {
  rmSync(dataDir, { recursive: true });
  await promisify(execFile)(process.execPath, [
    shipped,
    'recover',
    '--config',
    config,
    '--old-machine-is-gone',
    ...cluster.flags,
  ]);
}

const faults = Object.entries({
  async 'paused primary'() {
    const primary = await cluster.primary();
    await cluster.signal(primary, 'SIGSTOP');
    await sleep(3000);
    await cluster.signal(primary, 'SIGCONT');
  },
  kill: (replica) => restartAfter(replica, () => sleep(1000)),
  'damaged packs': (replica) => restartAfter(replica, damagePacks),
  'long outage': (replica) => restartAfter(replica, () => sleep(60_000)),
  'lost disk': (replica) => restartAfter(replica, replaceDisk),
});

async function caughtUp() {
  const { position } = await cluster.status(await cluster.primary());
  const isCurrent = (node) => node?.status === 'normal' && node.position >= position;
  await waitFor('every node', async () => (await cluster.statuses()).every(isCurrent) || undefined, patient);
}

const load = await startMixedLoad(await connect(), options.times * cacheBytes);
const beganMs = performance.now();
const progress = () => (performance.now() - beganMs) / (options.minutes * 60_000);
const peaks = range(3).map(() => ({ memory: [0, 0, 0], disk: [0, 0, 0] }));
function sample() {
  const third = Math.min(2, Math.floor(3 * progress()));
  return peaks.map(({ memory, disk }, replica) => {
    const [resident, stored] = [
      Math.round(memoryMiB(cluster.pid(replica)).now),
      diskMiB(cluster.member(replica).dataDir),
    ];
    memory[third] = Math.max(memory[third], resident);
    disk[third] = Math.max(disk[third], stored);
    return `${resident}/${stored}`;
  });
}

let count = 0;
for (; progress() < 1; count++) {
  const [name, inject] = faults[count % faults.length];
  await inject(1 + (count % 2));
  await caughtUp();
  for (let second = 0; second < options.faultSeconds && progress() < 1; second++) await sleep(1000, sample());
  console.error(`${Math.round(100 * progress())}%, after ${name}: memory/disk MiB ${sample().join(' ')}`);
}
const figures = await load.stop();
await cluster.converged(patient.timeoutMs);
await cluster.close();
rmSync(directory, { recursive: true });
const isFlat = peaks.every(
  ({ memory, disk }) => memory[2] <= growthMax * memory[1] && disk[2] <= growthMax * disk[1] + logFileMiB,
);
console.table(peaks);
console.log({ ...figures, faults: count, isFlat });
process.exitCode = isFlat ? 0 : 1;
