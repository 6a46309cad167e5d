// Where the nodes spend their processor time under load.
//
//   npm run bench -- profile [--clients 1000] [--connections 10] [--seconds 8] [--mode write] [--top 15]
//   npm run bench -- profile --read some.cpuprofile
import { mkdtempSync, readFileSync, rmSync, existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { printProfile } from './print-profile.mjs';
import { timedRun } from './timed-run.mjs';

const options = readArguments({
  clients: 1000,
  connections: 10,
  seconds: 8,
  valueBytes: 256,
  mode: 'write',
  top: 15,
  read: '',
  keep: '',
});
const say = (line) => process.stdout.write(`${line}\n`);

if (options.read !== '') printTop('profile', options.read);
else await run();

async function run() {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-profile-'));
  const profiles = options.keep === '' ? directory : options.keep;
  process.env.PROFILE_DIRECTORY = profiles;
  const bin = fileURLToPath(new URL('profiled-kimberlite.mjs', import.meta.url));
  const cluster = await ProcessCluster.create({ bin, nodes: 3, directory: join(directory, 'cluster') });
  try {
    cluster.startAll();
    const primary = await cluster.primary();
    const bench = (seconds) =>
      timedRun(process.execPath, [
        shipped,
        'bench',
        '--endpoints',
        cluster.endpoints.join(','),
        '--clients',
        String(options.clients),
        '--connections',
        String(options.connections),
        '--seconds',
        String(seconds),
        '--value-bytes',
        String(options.valueBytes),
        '--mode',
        options.mode,
        '--json',
      ]);
    await bench(2);
    const backup = (primary + 1) % 3;
    const pids = { primary: cluster.pid(primary), backup: cluster.pid(backup) };
    for (const pid of Object.values(pids)) process.kill(pid, 'SIGUSR2');
    const { stdout, cpuSeconds } = await bench(options.seconds);
    for (const pid of Object.values(pids)) process.kill(pid, 'SIGUSR2');
    say(`bench ${options.mode}, ${options.clients} calls: ${stdout.trim()}\nclient CPU ${cpuSeconds.toFixed(1)} s`);
    for (const [role, pid] of Object.entries(pids)) {
      const file = join(profiles, `${pid}.cpuprofile`);
      const whole = () => {
        try {
          return existsSync(file) && JSON.parse(readFileSync(file, 'utf8')) !== null ? true : undefined;
        } catch {
          return undefined;
        }
      };
      await waitFor(`the profile of the ${role}`, async () => whole());
      printTop(role, file);
    }
  } finally {
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

function printTop(title, file) {
  printProfile(title, JSON.parse(readFileSync(file, 'utf8')), options);
}
