// This build beside a release, on three nodes each, in alternating rounds. Linux only.
//
//   npm run bench -- [--workloads NAME,NAME] [--against COMMIT|DIR|none] [--peers] [--rounds 16] [--seconds 1] [--warm-up 20]
//     [--secure] [--to-backup] [--small] [--directory DIR] [--json]
//
//   cost                   The loads of `npm run bench -- cost`, without a cluster; one alone is `cost-orders`, for example
//   wholesale              The transactions of TPC-C as functions, from 32 callers
//   transfers-many         Two increments in a transaction, from 1,000 callers on ten connections
//   transfers-connections  The same with a connection for each caller
//   transfers-one          The same from one caller
//   list-route, add-route  An author's 20 newest posts, and adding a post, on 64 HTTP connections: a route that calls a function
//   list-call, add-call    The same through POST /v1/call
//
// --workloads  Names, or their first words, such as `transfers`. Default: all.
// --against    A commit to build, or a built checkout. Default: the newest release. Building needs the registry; set
//              RELEASE_BUILDS to a directory that keeps the build.
// --peers      Adds PostgreSQL and Valkey. Needs `postgres`, `initdb`, `pg_basebackup` and `valkey-server` on PATH, and pg and
//              iovalkey in the working directory's node_modules or on NODE_PATH.
// --warm-up    Seconds of load before the rounds. The HTTP workloads share a cluster, so all but the first get half.
// --secure     The HTTP workloads use TLS and a token, except on PostgreSQL.
// --to-backup  The HTTP workloads send their requests to a backup instead of the primary.
// --small      Uses few rows and callers, to try the command. Its figures mean nothing.
//
// Rates, latencies and memory are medians over the rounds. `ratio` divides this build's rate by the row's, round by round. Columns
// that end in `Us` are a process's CPU microseconds per call over all rounds, and those in `ThreadUs` count only its main thread: the
// replica's. `app` runs the routes; for PostgreSQL it is the Node server. Add rounds if a load that writes has no `checkpoints`.
// Exits with 1 if a call or a check of the data fails.
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { newestRelease, otherBuild, thisBuild } from './builds.mjs';
import { compareCosts, costDefaults, plainSystems } from './cost/compare-costs.mjs';
import { loads as costLoads } from './cost/loads.mjs';
import { refuse } from './refuse.mjs';
import { compareInRounds, startClient } from './rounds.mjs';
import { requireFromWorkingDirectory } from './servers.mjs';

/**
 * Workloads that share their servers.
 * @typedef {object} Suite
 * @property {string} script Starts one system, and measures each load that it is sent.
 * @property {object} settings The script's options for Kimberlite.
 * @property {string[]} peers
 * @property {Record<string, object>} loads By the workload's name.
 * @property {number} settleSeconds Load before each round's measurement, in which the queues fill.
 */

const options = readArguments({
  workloads: 'cost,wholesale,transfers,list,add',
  against: newestRelease,
  peers: false,
  rounds: 16,
  seconds: 1,
  warmUp: 20,
  secure: false,
  toBackup: false,
  small: false,
  directory: tmpdir(),
  json: false,
});

/** The warm-up alternates too: V8 shrinks the heap of a process that has been idle for some seconds, which slows it afterwards. */
const warmUpRounds = 5;

/** @type {(count: number) => number} */
const sized = (count) => (options.small ? Math.ceil(count / 50) : count);

/** @type {(name: string, callers: number, connections: number, peers: string[]) => Suite} */
const transfers = (name, callers, connections, peers) => ({
  script: 'transfer-run.mjs',
  settings: { system: 'increment', callers: sized(callers), connections, rate: 0, skew: 0 },
  peers,
  loads: { [name]: {} },
  settleSeconds: 0.3,
});

/** @type {Suite[]} */
const suites = [
  {
    script: 'wholesale-run.mjs',
    settings: { system: 'kimberlite', items: sized(100_000), customers: sized(3000) },
    peers: ['postgres'],
    loads: { wholesale: { callers: sized(32) } },
    settleSeconds: 0.5,
  },
  transfers('transfers-many', 1000, 10, ['valkey', 'postgres']),
  transfers('transfers-connections', 1000, 1000, ['valkey']),
  transfers('transfers-one', 1, 1, ['postgres']),
  {
    script: 'web-run.mjs',
    settings: {
      system: 'kimberlite',
      authors: sized(2000),
      callers: sized(64),
      secure: options.secure,
      toBackup: options.toBackup,
    },
    peers: ['postgres'],
    // The lists come first, so that every system reads the same rows.
    loads: {
      'list-route': { request: 'list', prefix: '' },
      'list-call': { request: 'list', prefix: '/v1/call' },
      'add-route': { request: 'add', prefix: '' },
      'add-call': { request: 'add', prefix: '/v1/call' },
    },
    settleSeconds: 0.3,
  },
];
const peerNeeds = {
  postgres: { library: 'pg', programs: ['postgres', 'initdb', 'pg_basebackup'] },
  valkey: { library: 'iovalkey', programs: ['valkey-server'] },
};

if (!(options.rounds >= 1 && options.seconds > 0 && options.warmUp >= 0))
  refuse('--rounds must be at least 1, --seconds above 0, and --warm-up at least 0');
const workloads = findWorkloads(options.workloads.split(','));
const chosen = chooseSuites(workloads);
for (const peer of new Set(chosen.flatMap(({ peers }) => peers))) requirePeer(peer);
const builds = [thisBuild];
if (options.against !== 'none') builds.push(otherBuild(options.against));

const [costs, report] = [[], []];
try {
  for (const load of Object.keys(costLoads)) if (workloads.includes(`cost-${load}`)) await measureCost(load);
  for (const suite of chosen) await measure(suite);
} finally {
  if (options.json) process.stdout.write(`${JSON.stringify([...costs, ...report])}\n`);
  else {
    printTable(costs, 'us runUs storeUs ofFirst error typical');
    printTable(report, 'perSecond ratio range p50Ms p99Ms clientUs primaryUs backup1Us backup2Us appUs');
    printTable(report, 'primaryThreadUs backup1ThreadUs appThreadUs checkpoints primaryMiB backup1MiB appMiB');
  }
}

function printTable(rows, figures) {
  if (rows.length > 0) console.table(rows, ['workload', 'system', ...figures.split(' ')]);
}

/** @type {(words: string[]) => string[]} */
function findWorkloads(words) {
  const known = [
    ...Object.keys(costLoads).map((load) => `cost-${load}`),
    ...suites.flatMap(({ loads }) => Object.keys(loads)),
  ];
  return words.flatMap((word) => {
    const found = known.filter((name) => name === word || name.startsWith(`${word}-`));
    return found.length > 0 ? found : refuse(`unknown workload ${word}; known: ${known.join(', ')}`);
  });
}

/** @type {(names: string[]) => Suite[]} */
function chooseSuites(names) {
  return suites.flatMap((suite) => {
    const loads = Object.entries(suite.loads).filter(([name]) => names.includes(name));
    if (loads.length === 0) return [];
    return { ...suite, loads: Object.fromEntries(loads), peers: options.peers ? suite.peers : [] };
  });
}

/** @type {(peer: string) => void} */
function requirePeer(peer) {
  const { library, programs } = peerNeeds[peer];
  for (const program of programs) {
    if (spawnSync(program, ['--version']).status !== 0) refuse(`--peers needs ${program}; put it on PATH`);
  }
  try {
    requireFromWorkingDirectory.resolve(library);
  } catch {
    refuse(`--peers needs ${library}; install it in any directory, and set NODE_PATH to its node_modules`);
  }
}

/** @type {(load: string) => Promise<void>} */
async function measureCost(load) {
  const systems = [...builds, ...plainSystems.map((name) => ({ name }))];
  const size = options.small ? { runs: 1, turns: 2, warmUp: 0, rows: sized(costDefaults.rows) } : { runs: 2 };
  const rows = await compareCosts(load, systems, { ...costDefaults, ...size });
  costs.push(...rows.map((row) => ({ workload: `cost-${load}`, ...row })));
}

/**
 * Adds a row to the report for each workload and system.
 * @type {(suite: Suite) => Promise<void>}
 */
async function measure({ script, settings, peers, loads, settleSeconds }) {
  const { directory, rounds, seconds } = options;
  const systems = [...builds, ...peers.map((system) => ({ name: system, system }))];
  // A node's scrubs, audits and collections follow its age, so all systems start together.
  const clients = systems.map((system) => startClient(system.name, script, { directory, ...settings, ...system }));
  try {
    await Promise.all(clients.map(({ ask }) => ask({ warmUp: 0, seconds: 0, ...Object.values(loads)[0] })));
    for (const [i, [workload, load]] of Object.entries(loads).entries()) {
      process.stderr.write(`${workload}\n`);
      const warmUp = (i === 0 ? options.warmUp : options.warmUp / 2) / warmUpRounds;
      for (let round = 0; round < warmUpRounds; round++)
        for (const { ask } of clients) await ask({ warmUp, seconds: 0, ...load });
      const rows = await compareInRounds(clients, rounds, ({ ask }) =>
        ask({ warmUp: settleSeconds, seconds, ...load }),
      );
      report.push(...rows.map((row) => ({ workload, ...row, perSecond: Math.round(row.perSecond) })));
    }
    for (const client of clients) await client.check();
  } finally {
    await Promise.all(clients.map(({ stop }) => stop()));
  }
}
