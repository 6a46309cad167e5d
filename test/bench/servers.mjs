// Starts three replicas of a system on loopback. The servers stop when this process exits.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { serverProcesses } from './cpu-time.mjs';

export const host = '127.0.0.1';
const patient = { timeoutMs: 60_000 };
export const range = (length) => Array.from({ length }, (_, i) => i);
export const requireFromWorkingDirectory = createRequire(resolve('package.json'));

const servedPids = [];
/** The servers that `serve` has started, of which the first counts as the primary. */
export const servedProcesses = () => serverProcesses(servedPids);

export function serve(command, args, { stopSignal = 'SIGKILL', ...options } = {}) {
  const server = spawn(command, args.map(String), { stdio: 'ignore', ...options });
  servedPids.push(server.pid);
  process.on('exit', () => server.kill(stopSignal));
}

export async function threeFreePorts() {
  const probes = range(3).map(() => createServer().listen(0, host));
  await Promise.all(probes.map((probe) => once(probe, 'listening')));
  const ports = probes.map((probe) => probe.address().port);
  await Promise.all(probes.map((probe) => once(probe.close(), 'close')));
  return ports;
}

/** Repeats `test` until it is true. It may fail while a server starts. */
export const until = (what, test) => waitFor(what, async () => (await test().catch(() => false)) || undefined, patient);

export const untilNewestProtocol = (cluster) =>
  until('the newest protocol', async () =>
    (await cluster.statuses()).every((row) => row.versionInForce === row.versionNewest),
  );

/** Copies a module of functions from this folder, so that the measured nodes serve it their own library. */
export function copyModule(directory, name) {
  const source = readFileSync(new URL(name, import.meta.url), 'utf8');
  writeFileSync(join(directory, name), source.replace('@kimberlite/functions', 'kimberlite/functions'));
  return join(directory, name);
}

/** Uses the nodes and the SDK of a built checkout. `functions` names a module in this folder. */
export async function startKimberlite({
  checkout,
  directory,
  functions,
  nodes = 3,
  secure = false,
  settings: given = {},
}) {
  const { connect } = await import(pathToFileURL(join(checkout, 'packages/client/dist/index.js')).href);
  const bin = join(checkout, 'packages/cli/bin/kimberlite.js');
  const settings = functions === undefined ? given : { ...given, functions: copyModule(directory, functions) };
  const cluster = await ProcessCluster.create({ bin, nodes, directory, settings, secure });
  process.on('exit', () => cluster.close());
  cluster.startAll();
  await cluster.converged(patient.timeoutMs);
  const signalAll = (signal) => {
    for (const pid of cluster.members.flatMap(({ replica }) => cluster.pid(replica) ?? [])) process.kill(pid, signal);
  };
  let checkpointOp = 0;
  return {
    cluster,
    /** Whether the primary has finished a checkpoint since the last call, as a figure of a round. */
    async countCheckpoints() {
      const before = checkpointOp;
      checkpointOp = (await cluster.status(await cluster.primary()))?.checkpoint ?? before;
      return { checkpoints: Number(checkpointOp !== before) };
    },
    connect: (options) => connect({ endpoints: cluster.endpoints, ...cluster.access, ...options }),
    // Idle nodes audit their memory and finish checkpoints, which would slow the system that is being measured.
    pause: () => signalAll('SIGSTOP'),
    async resume() {
      signalAll('SIGCONT');
      const areAllUp = cluster.members.every(({ replica }) => cluster.pid(replica) !== undefined);
      await (areAllUp ? cluster.converged(patient.timeoutMs) : cluster.primary());
    },
  };
}

/** Returns a pool of connections to the primary. A commit waits for one of two standbys. */
export async function startPostgres(directory, connections, cacheMiB = 512) {
  const { Pool } = requireFromWorkingDirectory('pg');
  const ports = await threeFreePorts();
  // PostgreSQL refuses to run as root.
  const user = process.getuid() === 0 ? { uid: 65_534, gid: 65_534, cwd: directory } : {};
  if ('uid' in user) chownSync(directory, user.uid, user.gid);
  const data = (i) => join(directory, `postgres-${i}`);
  const tool = (command, ...args) => execFileSync(command, args.map(String), { stdio: 'pipe', ...user });
  const settings = ['-c', `shared_buffers=${cacheMiB}MB`, '-c', 'synchronous_standby_names=ANY 1 (*)'];
  const start = (i) =>
    serve('postgres', ['-D', data(i), '-h', host, '-p', ports[i], '-k', directory, ...settings], {
      stopSignal: 'SIGQUIT',
      ...user,
    });
  tool('initdb', '-D', data(0), '-U', 'bench', '-A', 'trust', '--no-sync');
  start(0);
  const pool = new Pool({
    host,
    port: ports[0],
    user: 'bench',
    database: 'postgres',
    max: connections,
    idleTimeoutMillis: 0,
  });
  await until('the primary', () => pool.query('select 1'));
  for (const i of [1, 2]) {
    tool('pg_basebackup', '-h', host, '-p', ports[0], '-U', 'bench', '-D', data(i), '-R', '-c', 'fast');
    start(i);
  }
  const standbys = "select 1 from pg_stat_replication where sync_state = 'quorum'";
  await until('two standbys', async () => (await pool.query(standbys)).rowCount === 2);
  return pool;
}
