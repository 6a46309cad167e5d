// How long writes pause when the primary changes, beside a released build and etcd, and how many view changes a
// flapping link causes.
//
//   npm run bench -- failover [--release /path/to/a/built/checkout] [--rounds 7] [--nodes 3] [--flap-seconds 4]
//     [--hosts] [--watch-rounds 3] [--faults REGEX] [--systems REGEX] [--without-etcd]
//     [--directory /where/all/keep/their/data] [--json]
//
// All clusters run throughout with default settings, and take turns under load. The load is one write every 5 ms, so
// that is the smallest gap. A gap is the longest time between two acknowledgements around the fault. etcd always has
// three members. --flap-seconds 0 leaves out the flapping links, and --rounds 0 the gaps.
//
// --hosts runs each cluster on test hosts of its own (test/hosts/README.md; needs root), with TLS. Instead of flapping
// links, it pulls a host's cable, so that the host refuses nothing, and also measures how long subscriptions on it stand still.
// The hosts share this machine's cores and keep their files in memory, so a sync costs nothing, for etcd too.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@kimberlite/drill';
import { median, readArguments } from '../e2e/fuzz/processes.mjs';
import { etcdSystem, kimberliteSystem } from './failover-systems.mjs';
import { interpose } from './flapping-links.mjs';

const options = readArguments({
  release: '',
  rounds: 7,
  nodes: 3,
  flapSeconds: 4,
  hosts: false,
  watchRounds: 3,
  faults: '',
  systems: '',
  withoutEtcd: false,
  directory: tmpdir(),
  json: false,
});
if (options.hosts && process.env.LAB_CGROUP === undefined) {
  const workstation = fileURLToPath(new URL('../hosts/lab/workstation.sh', import.meta.url));
  const command = [process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2)];
  process.exit(spawnSync(workstation, command, { stdio: 'inherit' }).status ?? 1);
}
const writeEveryMs = 5;
/** Load before a fault, and again after the first write that was issued and acknowledged after it. */
const marginMs = 250;
/** The least time between two faults of a cluster on hosts. Just after a failover, nodes allow the next primary more time. */
const restMs = 2000;
const flapEveryMs = 400;
const say = (line) => process.stderr.write(`${line}\n`);

const ending = (signal) => ({
  inject: (system, member) => system.end(member, signal),
  undo: (system, member) => system.restart(member),
});
const silence = {
  inject: (system, member) => system.hosts[member].setLink('down'),
  undo: (system, member) => system.hosts[member].setLink('up'),
};
const faults = {
  'kill -9': ending('SIGKILL'),
  transfer: { inject: (system, member) => system.transfer(member) },
  SIGTERM: ending('SIGTERM'),
  ...(options.hosts && {
    'silent primary': silence,
    'silent primary, over HTTP': { ...silence, overHttp: true },
    'silent primary, subscribed': { ...silence, isFollowed: true },
    'silent backup, subscribed': { ...silence, isFollowed: true, ofBackup: true },
  }),
};
/** `refuses`: new connections are refused, as after a process has ended, instead of accepted and closed. */
const flaps = {
  'one link of the primary, dropped for 100 ms': { all: false, refuses: false, downMs: 100 },
  'one link of the primary, refused for 100 ms': { all: false, refuses: true, downMs: 100 },
  'all links of the primary, reset': { all: true, refuses: false, downMs: 0 },
  'all links of the primary, dropped for 100 ms': { all: true, refuses: false, downMs: 100 },
  'all links of the primary, refused for 30 ms': { all: true, refuses: true, downMs: 30 },
  'all links of the primary, refused for 100 ms': { all: true, refuses: true, downMs: 100 },
};
const builds = { 'this build': fileURLToPath(new URL('../..', import.meta.url)) };
if (options.release !== '') builds.release = options.release;

const directory = mkdtempSync(join(options.directory, 'kimberlite-failover-'));
const newDirectory = () => mkdtempSync(join(directory, 'cluster-'));
try {
  const gaps = options.rounds > 0 ? await measureGaps() : [];
  const viewChanges = options.flapSeconds > 0 && !options.hosts ? await measureFlaps() : [];
  if (options.json) console.log(JSON.stringify({ gaps, viewChanges }));
  else for (const rows of [gaps, viewChanges]) if (rows.length > 0) console.table(rows);
} finally {
  rmSync(directory, { recursive: true, force: true });
}

/** Runs `action` under load, and returns the longest gap from its start until writes flow again. */
async function underLoad(system, action) {
  const acknowledged = [];
  const issue = (issuedMs = performance.now()) =>
    system.write().then(
      () => acknowledged.push({ issuedMs, atMs: performance.now() }),
      () => {},
    );
  const flows = async () => {
    const sinceMs = performance.now();
    const isFresh = async () => acknowledged.findLast(({ issuedMs }) => issuedMs > sinceMs);
    await waitFor('a write to be acknowledged', isFresh, { timeoutMs: 30_000 });
    await sleep(marginMs);
  };
  const timer = setInterval(issue, writeEveryMs);
  try {
    await flows();
    const first = acknowledged.length - 1;
    await action();
    await flows();
    return longestGap(acknowledged.slice(first).map(({ atMs }) => atMs));
  } finally {
    clearInterval(timer);
  }
}

function longestGap(times) {
  return Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]));
}

/** Returns how long each kind of subscription on the member stands still after `action`. */
async function standstills(system, member, action) {
  const events = new Map(system.follows.map((kind) => [kind, []]));
  const stop = await system.follow(member, (kind) => events.get(kind).push(performance.now()));
  const flows = (sinceMs = performance.now() + marginMs) => {
    const areFresh = async () => [...events.values()].every((times) => times.at(-1) > sinceMs) || undefined;
    return waitFor('every subscription to get an event', areFresh, { timeoutMs: 60_000 });
  };
  try {
    await underLoad(system, async () => {
      await flows();
      for (const times of events.values()) times.splice(0, times.length - 1);
      await action();
      await flows();
    });
    return [...events].map(([kind, times]) => [kind, longestGap(times)]);
  } finally {
    await stop();
  }
}

/** Returns pairs of what paused, and for how long. */
async function gapsOf(system, { inject, undo, overHttp, isFollowed, ofBackup }) {
  const primary = await system.steady();
  // This backup is not the next primary.
  const backup = (primary + 2) % (system.hosts?.length ?? options.nodes);
  const member = ofBackup ? backup : primary;
  const action = () => inject(system, member);
  const writer = overHttp ? { write: () => system.writeOverHttp(backup) } : system;
  const gaps = isFollowed ? await standstills(system, member, action) : [['writes', await underLoad(writer, action)]];
  await undo?.(system, member);
  // Writes went on while a member was away, so it had been replaced. etcd may elect it again when it returns.
  if ((await system.steady()) === primary && undo === undefined)
    throw new Error(`member ${primary} is still the primary`);
  return gaps;
}

async function startSystems(systems, lab) {
  const onHosts = lab && (await import('./failover-hosts.mjs'));
  const [kimberlite, etcd] = lab ? [onHosts.kimberliteOnHosts, onHosts.etcdOnHosts] : [kimberliteSystem, etcdSystem];
  for (const name of [...Object.keys(builds), ...(options.withoutEtcd ? [] : ['etcd'])]) {
    if (!name.match(options.systems)) continue;
    const start = name === 'etcd' ? etcd : kimberlite;
    systems.set(name, await start({ lab, root: builds[name], directory: newDirectory(), nodes: options.nodes }));
  }
}

async function measureGaps() {
  const lab = options.hosts ? new (await import('../hosts/lab/lab.ts')).Lab() : undefined;
  const systems = new Map();
  const rows = new Map();
  const rests = new Map();
  try {
    await startSystems(systems, lab);
    for (let round = 1; round <= options.rounds; round++) {
      for (const [fault, how] of Object.entries(faults)) {
        if (!fault.match(options.faults) || (how.isFollowed && round > options.watchRounds)) continue;
        for (const [name, system] of round % 2 === 1 ? systems : [...systems].toReversed()) {
          if (how.overHttp && !system.writeOverHttp) continue;
          await rests.get(name);
          for (const [of, gapMs] of await gapsOf(system, how)) {
            const key = `${fault}, ${name}, ${of}`;
            if (!rows.has(key)) rows.set(key, { fault, of, system: name, gaps: [] });
            rows.get(key).gaps.push(Math.round(gapMs));
            say(`round ${round}, ${key}: ${Math.round(gapMs)} ms`);
          }
          if (lab) rests.set(name, sleep(restMs));
        }
      }
    }
  } catch (error) {
    if (lab) say(await lab.journals());
    throw error;
  } finally {
    await Promise.all([...systems.values()].map((system) => system.close()));
    await lab?.stop();
  }
  return [...rows.values()].map(({ gaps, ...row }) => ({ ...row, medianMs: median(gaps), maxMs: Math.max(...gaps) }));
}

/** Each count has a new cluster, because a node remembers which of its links were interrupted. */
async function viewChangesOf(root, { all, refuses, downMs }) {
  const proxies = [];
  let system;
  try {
    const prepare = (cluster) => interpose(cluster, proxies);
    system = await kimberliteSystem({ root, directory: newDirectory(), nodes: options.nodes, prepare });
    const [primary, before] = [await system.steady(), await system.view()];
    const backup = (primary + 1) % options.nodes;
    const links = proxies.filter(({ ends }) => ends.includes(primary) && (all || ends.includes(backup)));
    await underLoad(system, async () => {
      for (let passedMs = 0; passedMs < options.flapSeconds * 1000; passedMs += flapEveryMs) {
        for (const link of links) link.down(refuses);
        await sleep(downMs);
        await Promise.all(links.map((link) => link.up()));
        await sleep(flapEveryMs - downMs);
      }
    });
    return (await system.view()) - before;
  } finally {
    await system?.close();
    for (const link of proxies) link.down(true);
  }
}

async function measureFlaps() {
  const rows = [];
  for (const [flap, how] of Object.entries(flaps)) {
    const row = { [`every ${flapEveryMs} ms`]: flap };
    for (const [name, root] of Object.entries(builds)) {
      row[name] = await viewChangesOf(root, how);
      say(`${flap}, ${name}: ${row[name]} view changes`);
    }
    rows.push(row);
  }
  return rows;
}
