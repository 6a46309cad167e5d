// An empty node joins a cluster that takes random updates: the number of state syncs, and their rate beside a plain copy of the packs.
//
//   npm run bench -- join [--mib 2048] [--row-bytes 4000] [--cache-mib 64] [--updates 500] [--checkout DIR] [--directory DIR]
//     [--json]
//
// `--updates` is the offered rate per second. A backup's directory is deleted and recovered. The copy writes and syncs a peer's packs
// on the same disk before the updates begin, with the system's cache of files as it is. The exit code is 1 unless one sync sufficed.
import { execFile } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { createReadStream, createWriteStream, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { waitFor } from '@kimberlite/drill';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { checkpoint, createFilledTable, diskMiB, patient } from './large-table.mjs';
import { range, startKimberlite } from './servers.mjs';

const mebibyte = 2 ** 20;
const tickMs = 20;
/** Ticks whose updates may be unanswered. Beyond that the load skips ticks. */
const openTicksMax = 50;
const joining = { timeoutMs: 3_600_000, everyMs: 100 };

const here = fileURLToPath(new URL('../..', import.meta.url));
const sizes = { mib: 2048, rowBytes: 4000, cacheMib: 64, updates: 500 };
const options = readArguments({ ...sizes, checkout: here, directory: tmpdir(), json: false });
const checkout = resolve(options.checkout);
const root = mkdtempSync(join(options.directory, 'kimberlite-join-'));
const rows = Math.ceil((options.mib * mebibyte) / options.rowBytes);
const valuesOf = () => ({ text: new Uint8Array(randomBytes(options.rowBytes)) });
const secondsSince = (ms) => (performance.now() - ms) / 1000;
const rounded = (value) => Math.round(value * 10) / 10;

const settings = { cacheBytes: options.cacheMib * mebibyte };
const { cluster, connect } = await startKimberlite({ checkout, directory: root, settings });
try {
  const db = await connect();
  const table = await createFilledTable(db, rows, valuesOf, mebibyte);
  await checkpoint(db, cluster);
  const primary = await cluster.primary();
  const replica = (primary + 1) % 3;
  const copy = await copyPacks(cluster.member(primary).dataDir);
  await wipe(replica);
  const load = startUpdates(table);
  const { syncs, ...joined } = await rejoin(replica, primary);
  const updatesPerSecond = await load.stop();
  await cluster.converged(patient.timeoutMs);
  await db.close();
  const sync = rateOf(joined.mib, joined.syncSeconds);
  const rest = { syncs, caughtUpSeconds: rounded(joined.seconds), updatesPerSecond, peerDiskMiB: joined.peerDiskMiB };
  if (options.json) console.log(JSON.stringify({ sync, copy, ...rest }));
  else {
    console.table({ 'state sync': sync, 'plain copy': copy });
    console.log(rest);
  }
  process.exitCode = syncs === 1 ? 0 : 1;
} finally {
  await cluster.close();
  rmSync(root, { recursive: true, force: true });
}

function rateOf(mib, seconds) {
  return { mib: Math.round(mib), seconds: rounded(seconds), mibPerSecond: rounded(mib / seconds) };
}

async function copyPacks(from) {
  const to = mkdtempSync(join(root, 'copy-'));
  const beganMs = performance.now();
  for (const file of readdirSync(from).filter((name) => name.endsWith('.pack'))) {
    // Streams move every byte, where `copyFile` may only share blocks. Reclaiming may have removed the pack.
    const source = createReadStream(join(from, file), { highWaterMark: mebibyte });
    await pipeline(source, createWriteStream(join(to, file), { flush: true })).catch((error) => {
      if (error.code !== 'ENOENT') throw error;
    });
  }
  const rate = rateOf(diskMiB(to), secondsSince(beganMs));
  rmSync(to, { recursive: true });
  return rate;
}

async function wipe(replica) {
  const { dataDir, config } = cluster.member(replica);
  await cluster.signal(replica, 'SIGKILL');
  rmSync(dataDir, { recursive: true });
  const recover = ['recover', '--config', config, '--old-machine-is-gone', ...cluster.flags];
  await promisify(execFile)(process.execPath, [join(checkout, 'packages/cli/bin/kimberlite.js'), ...recover]);
}

/** `stop` returns the acknowledged updates per second. */
function startUpdates(table) {
  const beganMs = performance.now();
  const open = new Set();
  let [due, acknowledged] = [0, 0];
  const update = () => table.upsert({ id: randomInt(rows), ...valuesOf() }, patient).then(() => acknowledged++);
  const timer = setInterval(() => {
    const count = Math.floor(secondsSince(beganMs) * options.updates) - due;
    due += count;
    if (open.size >= openTicksMax) return;
    const tick = Promise.all(range(count).map(update)).then(() => open.delete(tick));
    open.add(tick);
  }, tickMs);
  return {
    async stop() {
      clearInterval(timer);
      const perSecond = Math.round(acknowledged / secondsSince(beganMs));
      await Promise.all(open);
      return perSecond;
    },
  };
}

async function rejoin(replica, peer) {
  const { logFile } = cluster.member(replica);
  const logStart = readFileSync(logFile, 'utf8').length;
  const beganMs = performance.now();
  let [syncSeconds, fetchedBytes, earlierBytes, peerDiskMiB] = [0, 0, 0, 0];
  cluster.start(replica);
  const isCaughtUp = async () => {
    const status = await cluster.status(replica);
    peerDiskMiB = Math.max(peerDiskMiB, diskMiB(cluster.member(peer).dataDir));
    if (status === undefined || status.status !== 'normal' || status.checkpoint === 0) {
      syncSeconds = secondsSince(beganMs);
      return undefined;
    }
    return (await cluster.metric(replica, 'kimberlite_replica_caught_up')) === 1 || undefined;
  };
  await waitFor('the node to catch up', isCaughtUp, joining);
  const seconds = secondsSince(beganMs);
  const lines = readFileSync(logFile, 'utf8').slice(logStart).split('\n');
  for (const line of lines) {
    if (line.includes('state sync: progress')) fetchedBytes = earlierBytes + JSON.parse(line).fetchedBytes;
    if (line.includes('state sync ended')) earlierBytes = fetchedBytes;
  }
  const syncs = lines.filter((line) => line.includes('state sync: fetching a checkpoint')).length;
  return { syncs, mib: fetchedBytes / mebibyte, syncSeconds, seconds, peerDiskMiB };
}
