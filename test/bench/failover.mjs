// How long writes pause when the primary changes, beside a released build and etcd, and how many view changes a
// flapping link causes.
//
//   npm run bench -- failover [--release /path/to/a/built/checkout] [--rounds 7] [--nodes 3] [--flap-seconds 4]
//     [--without-etcd] [--directory /where/all/keep/their/data] [--json]
//
// All clusters run throughout with default settings, and take turns under load. The load is one write every 5 ms, so
// that is the smallest gap. A gap is the longest time between two acknowledgements around the fault. etcd always has
// three members. --flap-seconds 0 leaves out the flapping links, and --rounds 0 the gaps.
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
  withoutEtcd: false,
  directory: tmpdir(),
  json: false,
});
const writeEveryMs = 5;
/** Load before a fault, and again after the first write that was issued and acknowledged after it. */
const marginMs = 250;
const flapEveryMs = 400;
const say = (line) => process.stderr.write(`${line}\n`);

const faults = {
  'kill -9': { signal: 'SIGKILL' },
  transfer: { signal: null },
  SIGTERM: { signal: 'SIGTERM' },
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
  const viewChanges = options.flapSeconds > 0 ? await measureFlaps() : [];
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
    const times = acknowledged.slice(first).map(({ atMs }) => atMs);
    return Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]));
  } finally {
    clearInterval(timer);
  }
}

async function gapOf(system, { signal }) {
  const primary = await system.steady();
  const gapMs = await underLoad(system, () => (signal ? system.end(primary, signal) : system.transfer(primary)));
  if (signal) system.restart(primary);
  if ((await system.steady()) === primary) throw new Error(`member ${primary} is still the primary`);
  return gapMs;
}

async function measureGaps() {
  const systems = new Map();
  const samples = [];
  try {
    for (const [name, root] of Object.entries(builds))
      systems.set(name, await kimberliteSystem({ root, directory: newDirectory(), nodes: options.nodes }));
    if (!options.withoutEtcd) systems.set('etcd', await etcdSystem({ directory: newDirectory() }));
    for (let round = 1; round <= options.rounds; round++) {
      for (const [fault, how] of Object.entries(faults)) {
        for (const [name, system] of systems) {
          const gapMs = Math.round(await gapOf(system, how));
          samples.push({ fault, name, gapMs });
          say(`round ${round}, ${fault}, ${name}: ${gapMs} ms`);
        }
      }
    }
  } finally {
    await Promise.all([...systems.values()].map((system) => system.close()));
  }
  return Object.keys(faults).flatMap((fault) =>
    [...systems.keys()].map((system) => {
      const own = samples.filter((s) => s.fault === fault && s.name === system).map(({ gapMs }) => gapMs);
      return { fault, system, medianMs: median(own), maxMs: Math.max(...own) };
    }),
  );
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
