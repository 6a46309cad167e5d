// Time from the start of three killed members to their first acknowledged write, beside a released build and etcd.
//
//   npm run bench -- cold-start [--release /path/to/a/built/checkout] [--mib 256] [--rounds 7] [--hosts] [--systems REGEX]
//     [--directory /where/all/keep/their/data]
//
// Each system stores rows of 1 KiB, and Kimberlite then takes a checkpoint, as in `kimberlite drill cold-start`. Each round starts
// all members, and kills them after 300 more writes, which later rounds replay. Only one system runs at a time, and the cache of files
// is left as it is. `ratio` divides this row's time by the first row's, round by round.
//
// --hosts runs each cluster on test hosts, with TLS and systemd, as in failover.mjs. Their files are in memory: about ten times --mib
// for each system.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@kimberlite/drill';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { etcdSystem, kimberliteSystem } from './failover-systems.mjs';
import { compareInRounds } from './rounds.mjs';
import { range, until } from './servers.mjs';

const options = readArguments({ release: '', mib: 256, rounds: 7, hosts: false, systems: '', directory: tmpdir() });
if (options.hosts && process.env.LAB_CGROUP === undefined) {
  const workstation = fileURLToPath(new URL('../hosts/lab/workstation.sh', import.meta.url));
  const command = [process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2)];
  process.exit(spawnSync(workstation, command, { stdio: 'inherit' }).status ?? 1);
}
const members = range(3);
/** The most that etcd takes in one transaction. */
const batchRows = 128;
const writesPerRound = 300;
/** A client that had backed off during the outage would add up to a second at random. */
const timing = { redialMaxMs: 50 };
const roots = { 'this build': fileURLToPath(new URL('../..', import.meta.url)) };
if (options.release !== '') roots.release = options.release;

const directory = mkdtempSync(join(options.directory, 'kimberlite-cold-start-'));
const lab = options.hosts ? new (await import('../hosts/lab/lab.ts')).Lab() : undefined;
const systems = [];
try {
  const onHosts = lab && (await import('./failover-hosts.mjs'));
  const [kimberlite, etcd] = lab ? [onHosts.kimberliteOnHosts, onHosts.etcdOnHosts] : [kimberliteSystem, etcdSystem];
  for (const name of [...Object.keys(roots), 'etcd'].filter((each) => each.match(options.systems))) {
    const given = {
      lab,
      root: roots[name],
      directory: mkdtempSync(join(directory, 'cluster-')),
      nodes: members.length,
    };
    const system = { name, ...(await (name === 'etcd' ? etcd : kimberlite)(given)) };
    systems.push(system);
    await system.steady();
    await (name === 'etcd' ? fillEtcd : fillKimberlite)(system);
    await writeAndKill(system, system);
  }
  console.table(await compareInRounds(systems, options.rounds, restart), ['system', 'seconds', 'ratio', 'range']);
} finally {
  await Promise.all(systems.map((system) => system.close()));
  await lab?.stop();
  rmSync(directory, { recursive: true, force: true });
}

function* batches() {
  for (let from = 0; from < options.mib * 1024; from += batchRows)
    yield range(batchRows).map((i) => ({ id: from + i, text: randomBytes(512).toString('hex') }));
}

async function fillKimberlite({ db, statuses }) {
  await db.tenant(1).createTable('stored', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  for (const rows of batches()) await db.tenant(1).table('stored').insertMany(rows);
  const { op } = await db.exec({ type: 'Checkpoint' });
  await until('the checkpoint', async () => (await statuses()).every(({ checkpoint }) => checkpoint >= op));
}

async function fillEtcd({ transact }) {
  for (const rows of batches()) {
    const success = rows.map(({ id, text }) => ({ requestPut: { key: btoa(`stored ${id}`), value: btoa(text) } }));
    const answer = await transact({ success });
    if (answer.succeeded !== true) throw new Error(`etcd did not store the rows: ${JSON.stringify(answer)}`);
  }
}

async function writeAndKill(system, { write, db }) {
  await system.steady();
  for (let count = 0; count < writesPerRound; count++) await write();
  await db?.close();
  await Promise.all(members.map((member) => system.end(member, 'SIGKILL')));
}

/** Returns a client whose first write has been acknowledged. A put to etcd may hang while it has no leader, so none is awaited. */
async function firstWrite(system) {
  if (system.name === 'etcd') {
    let client;
    const attempt = async () => {
      system.write().then(
        () => (client = system),
        () => {},
      );
      return client;
    };
    return waitFor('a put', attempt, { timeoutMs: 60_000 });
  }
  const db = await system.connect({ timing, connectTimeoutMs: 60_000 });
  const write = () => db.tenant(1).table('rows').upsert({ id: 0 });
  await write();
  return { write, db };
}

async function restart(system) {
  const beganMs = performance.now();
  const started = Promise.all(members.map((member) => system.restart(member)));
  const client = await firstWrite(system);
  const seconds = (performance.now() - beganMs) / 1000;
  await started;
  await writeAndKill(system, client);
  return { seconds, perSecond: 1 / seconds };
}
