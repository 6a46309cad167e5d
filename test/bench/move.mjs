// Moves a tenant under load between two secure clusters of three nodes, with `kimberlite tenant move`. Linux only.
//
//   npm run bench -- move [--rows 2000000] [--rate 1000] [--live 1000] [--clients 4] [--timers 20] [--other-rate 20]
//     [--warm-up 20] [--after 10] [--directory DIR] [--keep]
//
// The clients share the calls and the live queries, and know only the old cluster. Each timer calls a mutation every second. Each
// cluster has another tenant with the same kinds of calls, from a second process. A call's wait counts from when it was due, and a
// write's includes the update of its client's live queries. The script exits with 1 if a call or a check fails. The longest waits
// during and after the move are compared with targets. Missing one does not fail the run, because they depend on spare CPU time.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { connect } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import { cpuSeconds, memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { checkpoint } from './large-table.mjs';
import { TenantLoad } from './move-load.mjs';
import { forkLoads } from './move-others.mjs';
import { latencyFigures } from './offered-load.mjs';
import { copyModule, range, until, untilNewestProtocol } from './servers.mjs';

const sizes = { rows: 2_000_000, rate: 1000, live: 1000, clients: 4, timers: 20, otherRate: 20 };
const options = readArguments({ ...sizes, warmUp: 20, after: 10, directory: tmpdir(), keep: false });
const targetWaitMs = { moving: 2000, other: 500 };
const phasePollMs = 250;
const root = mkdtempSync(join(options.directory, 'kimberlite-move-'));
const clusters = [];
const ending = new AbortController();
const seconds = (ms) => Number((ms / 1000).toFixed(1));
const open = ({ endpoints, access }) => connect({ endpoints, ...access });

try {
  const source = await createCluster('old');
  const target = await createCluster('new', source);
  await Promise.all(clusters.map(untilNewestProtocol));
  const observers = await Promise.all(clusters.map(open));
  const loads = await createLoads(source, target, observers);
  for (const { load } of loads) await load.start();
  await sleep(options.warmUp * 1000);
  const before = await nodeFigures();
  const move = await moveTenant(source, target, observers);
  await sleep(options.after * 1000);
  await Promise.all(loads.map(({ load }) => load.stop()));
  reportNodes(before, await nodeFigures());
  reportWaits(loads, move);
  const problems = [];
  for (const each of loads) problems.push(...(await verify(each)));
  console.log(problems.length === 0 ? 'pass' : `fail:\n${problems.join('\n')}`);
  process.exitCode = problems.length === 0 ? 0 : 1;
} finally {
  ending.abort();
  await Promise.all(clusters.map((cluster) => cluster.close()));
  if (options.keep) console.log(`data and logs: ${root}`);
  else rmSync(root, { recursive: true, force: true });
}
process.exit();

async function createCluster(name, fleet) {
  const settings = { functions: copyModule(root, 'move-functions.mjs') };
  const directory = join(root, name);
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, secure: true, directory, settings, fleet });
  clusters.push(cluster);
  cluster.startAll();
  return cluster;
}

async function createLoads(source, target, observers) {
  const beganAt = performance.now();
  const clients = await Promise.all(range(options.clients).map(() => open(source)));
  for (const db of observers) await db.exec({ type: 'SetBudget', budgetBytes: 2 ** 30 + 500 * options.rows });
  const otherAt = ({ endpoints, access }, i) => ({
    login: { endpoints, token: access.token(), tls: { ca: access.tls.ca() } },
    options: { tenantId: 2 + i, rows: 1000, rate: options.otherRate, live: 10, timers: 1 },
  });
  const others = forkLoads([source, target].map(otherAt), ending.signal);
  const loads = [
    {
      name: 'moving tenant',
      load: new TenantLoad(clients, { ...options, tenantId: 1 }),
      targetMs: targetWaitMs.moving,
    },
    { name: 'other tenant, old cluster', load: others[0], targetMs: targetWaitMs.other },
    { name: 'other tenant, new cluster', load: others[1], targetMs: targetWaitMs.other },
  ];
  for (const { load } of loads) await load.fill();
  await checkpoint(clients[0], source);
  console.log(`loaded ${options.rows} rows in ${seconds(performance.now() - beganAt)} s`);
  return loads;
}

/** Runs the command, and prints when each pair of phases was first seen in the clusters' `$moves`. */
async function moveTenant(source, target, observers) {
  const beganAt = performance.now();
  const args = [shipped, 'tenant', 'move', '1', ...source.flags, '--to', target.endpoints.join(), '--json'];
  const running = promisify(execFile)(process.execPath, args, { signal: ending.signal });
  running.child.stderr.pipe(process.stderr);
  const phaseAt = async (db) => (await db.tenant(0).table('$moves').query()).rows[0]?.phase ?? 'none';
  const exit = running.catch((error) => ({ error }));
  let [last, ended] = [];
  while (ended === undefined) {
    ended = await Promise.race([exit, sleep(phasePollMs)]);
    const phases = (await Promise.all(observers.map(phaseAt))).join(', ');
    if (phases !== last) console.log(`${seconds(performance.now() - beganAt)} s: the phases are ${phases}`);
    last = phases;
  }
  if (ended.error) throw ended.error;
  const endedAt = performance.now();
  console.log(`moved in ${seconds(endedAt - beganAt)} s: ${ended.stdout.trim()}`);
  return { beganAt, endedAt };
}

async function nodeFigures() {
  const of = (name, pid, view) => ({ name, view, cpuSeconds: cpuSeconds(pid), peakMiB: memoryMiB(pid).peak });
  const nodes = clusters.flatMap((cluster, i) =>
    cluster.members.map(async ({ replica }) => {
      const status = await until('a status', () => cluster.status(replica));
      return of(`${['old', 'new'][i]} ${status.role}`, cluster.pid(replica), status.view);
    }),
  );
  return [...(await Promise.all(nodes)), of('moving clients', process.pid, 0)];
}

function reportNodes(before, after) {
  const rows = after.map((figures, i) => ({
    process: figures.name,
    cpuSeconds: Math.round(figures.cpuSeconds - before[i].cpuSeconds),
    peakMiB: Math.round(figures.peakMiB),
    viewChanges: figures.view - before[i].view,
  }));
  console.table(rows);
}

/** Prints the waits by period, and the targets that they missed. Times count from the start of the command. */
function reportWaits(loads, { beganAt, endedAt }) {
  const periods = {
    before: [beganAt - (options.warmUp * 1000) / 2, beganAt],
    during: [beganAt, endedAt],
    after: [endedAt, Number.POSITIVE_INFINITY],
  };
  const series = loads.map(({ name, load, targetMs }) => ({ name, targetMs, calls: load.calls }));
  series.splice(1, 0, { name: 'its live results', targetMs: Number.POSITIVE_INFINITY, calls: loads[0].load.shown });
  const [rows, misses] = [[], []];
  for (const { name, targetMs, calls } of series) {
    for (const [period, [from, to]] of Object.entries(periods)) {
      const due = calls.filter(({ dueAt }) => dueAt >= from && dueAt < to);
      const figures = latencyFigures(Float64Array.from(due, ({ waitMs }) => waitMs));
      const maxAtSeconds = seconds(due.find(({ waitMs }) => waitMs === figures.maxMs)?.dueAt - beganAt);
      const [p50Ms, p99Ms, maxMs] = [figures.p50Ms, figures.p99Ms, figures.maxMs].map(Math.round);
      rows.push({ name, period, calls: due.length, p50Ms, p99Ms, maxMs, maxAtSeconds });
      if (period !== 'before' && maxMs > targetMs)
        misses.push(`${name}: a call waited ${maxMs} ms ${period} the move; the target is ${targetMs} ms`);
    }
  }
  console.table(rows);
  console.log(misses.length === 0 ? 'all waits met their targets' : `missed targets:\n${misses.join('\n')}`);
}

async function verify({ name, load }) {
  console.log(`${name}: ${load.errors.length} errors in ${load.calls.length} calls`);
  // The effects of a failed call are unknown.
  if (load.errors.length > 0) return problemsOf(name, load);
  try {
    const { runs, missed } = await load.verify();
    console.log(`  each write and ${runs} runs of timers took effect once; late runs covered ${missed} due times`);
  } catch (error) {
    load.errors.push(error);
  }
  return problemsOf(name, load);
}

function problemsOf(name, load) {
  return [...new Set(load.errors.map(({ message }) => `${name}: ${message}`))].slice(0, 10);
}
