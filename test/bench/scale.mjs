// Measures write rate, checkpoints and restart time against the number of rows. Linux only.
//
//   node test/bench/scale.mjs [--rows 1000000,10000000] [--value-bytes 100] [--callers 1000] [--seconds 90] [--json]
//
// For each size, three nodes start from a checkpoint of that many rows (`startS`). A client then overwrites random rows for one
// checkpoint cycle: from the start of one checkpoint until the next is due. If `--seconds` ends the cycle early (`fullCycle` is
// false), the checkpoint has more than its share of the time, so the rate is too low. Finally a backup is killed and restarted.
// It loads the checkpoint and replays the cycle's writes (`restartS`), which after a full cycle is the worst case.
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@kimberlite/client';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { cpuSeconds, memoryMiB, readArguments, shipped } from '../e2e/fuzz/processes.mjs';
import { formatWithRows } from './filled-node.mjs';

const options = readArguments({ rows: '1000000,10000000', valueBytes: 100, callers: 1000, seconds: 90, json: false });
const patient = { timeoutMs: 600_000 };
const warmUpWrites = 50_000;
const mebibytes = (bytes) => Math.round(bytes / 1_048_576);
const secondsSince = (ms) => Math.round((performance.now() - ms) / 100) / 10;

const results = [];
for (const rows of options.rows.split(',').map(Number)) {
  const result = await measure(rows);
  const rateRatio = Number((result.writesPerS / (results[0] ?? result).writesPerS).toFixed(2));
  results.push({ ...result, rateRatio });
  process.stderr.write(`${JSON.stringify(results.at(-1))}\n`);
}
if (options.json) process.stdout.write(`${JSON.stringify(results)}\n`);
else console.table(Object.fromEntries(Object.keys(results[0]).map((key) => [key, results.map((each) => each[key])])));
process.exit(0);

async function measure(rows) {
  const root = mkdtempSync(join(tmpdir(), 'kimberlite-scale-'));
  const cluster = await ProcessCluster.create({ bin: shipped, nodes: 3, directory: root });
  try {
    const fillMs = performance.now();
    const configs = cluster.members.map(({ config }) => config);
    const { stateBytes, checkpointBytes } = await formatWithRows(configs, rows, options.valueBytes);
    const sizes = { rows, stateMiB: mebibytes(stateBytes), checkpointMiB: mebibytes(checkpointBytes) };
    const fillS = secondsSince(fillMs);
    const startMs = performance.now();
    cluster.startAll();
    await allNodes(cluster, (status) => status.position > 0);
    await cluster.converged(patient.timeoutMs);
    const startS = secondsSince(startMs);
    const directory = join(root, `node-${await cluster.primary()}`);
    const cycle = await writeCycle(cluster, directory, rows);
    const peakRssMiB = Math.round(Math.max(...cluster.members.map((m) => memoryMiB(cluster.pid(m.replica)).peak)));
    return { ...sizes, fillS, startS, ...cycle, peakRssMiB, ...(await restartBackup(cluster)) };
  } finally {
    await cluster.close();
    rmSync(root, { recursive: true, force: true });
  }
}

function allNodes(cluster, isWanted) {
  const check = async () => (await cluster.statuses()).every((status) => status && isWanted(status)) || undefined;
  return waitFor('all nodes', check, { ...patient, everyMs: 200 });
}

async function writeCycle(cluster, directory, rows) {
  const db = await connect({ endpoints: cluster.endpoints, connectTimeoutMs: patient.timeoutMs });
  const load = startWrites(db.tenant(1).table('t'), rows);
  while (load.writes < warmUpWrites) await sleep(50);
  const viewBefore = await highestView(cluster);
  const [beganMs, writesBefore] = [performance.now(), load.writes];
  load.slowestMs = 0;
  const { op } = await db.exec({ type: 'Checkpoint' }, patient);
  const checkpointed = allNodes(cluster, (status) => status.checkpoint >= op).then(() => secondsSince(beganMs));
  const isNextDue = () => readdirSync(directory).some((file) => Number(/checkpoint-(\d+)/.exec(file)?.[1]) > op);
  while (!isNextDue() && secondsSince(beganMs) < options.seconds) await sleep(100);
  const [cycleS, writes, fullCycle] = [secondsSince(beganMs), load.writes - writesBefore, isNextDue()];
  await load.stop();
  await db.close();
  const checkpointS = await checkpointed;
  const viewChanges = (await highestView(cluster)) - viewBefore;
  const rate = { writesPerS: Math.round(writes / cycleS), slowestWriteMs: Math.round(load.slowestMs) };
  return { cycleS, fullCycle, writes, ...rate, checkpointS, viewChanges, diskMiB: diskMiB(directory) };
}

function startWrites(table, rows) {
  const text = 'w'.repeat(options.valueBytes);
  let isRunning = true;
  const load = { writes: 0, slowestMs: 0 };
  const callers = Array.from({ length: options.callers }, async () => {
    while (isRunning) {
      const sentMs = performance.now();
      await table.upsert({ id: Math.floor(Math.random() * rows), text }, patient);
      load.slowestMs = Math.max(load.slowestMs, performance.now() - sentMs);
      load.writes += 1;
    }
  });
  load.stop = () => {
    isRunning = false;
    return Promise.all(callers);
  };
  return load;
}

async function highestView(cluster) {
  const primary = await cluster.primary(patient.timeoutMs);
  return (await waitFor('the status of the primary', () => cluster.status(primary), patient)).view;
}

async function restartBackup(cluster) {
  const backup = ((await cluster.primary()) + 1) % 3;
  await cluster.signal(backup, 'SIGKILL');
  const beganMs = performance.now();
  cluster.start(backup);
  await cluster.converged(patient.timeoutMs);
  return { restartS: secondsSince(beganMs), restartCpuS: cpuSeconds(cluster.pid(backup)) };
}

/** A file may be deleted between the listing and its `stat`. */
function diskMiB(directory) {
  const sizeOf = (file) => statSync(join(directory, file), { throwIfNoEntry: false })?.size ?? 0;
  return mebibytes(readdirSync(directory).reduce((bytes, file) => bytes + sizeOf(file), 0));
}
