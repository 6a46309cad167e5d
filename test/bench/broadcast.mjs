// What it costs to deliver messages to subscribers, each with a client of its own, at a fixed rate. Linux only.
//
//   npm run bench -- broadcast [--loads topic,channel,live] [--rooms 1,100] [--rates 5,100] [--subscribers 1000] [--secure]
//     [--against COMMIT|DIR[,ANOTHER]|none] [--peers nats,bare|none] [--rounds 4] [--seconds 6] [--idle-seconds 3] [--warm-up 30]
//     [--short] [--directory DIR] [--json]
//
//   topic    `publish` and `subscribe`
//   channel  A mutation that publishes to a guarded channel. Release 0.6.0 has none.
//   live     A mutation that inserts a row, and a query function of the room's 20 newest rows
//   nats     A JetStream stream with three replicas, which does not sync a message. It is left out unless `nats-server` is on PATH.
//   bare     One `ws` server that stores nothing
//
// --rooms    The subscribers are divided evenly between this many rooms. --rates has the messages per second for each number.
// --secure   All connections use TLS, and each of Kimberlite's subscribers has a token of its own.
// --against  Commits to build, or built checkouts. Default: the newest release. Set RELEASE_BUILDS to keep the builds.
// --short    Changes the defaults to --rounds 2 --seconds 2 --idle-seconds 1 --warm-up 3, for a run of under five minutes. V8 is
//            then still compiling, which raises the CPU times of Node.
//
// The systems take turns, and the other builds are stopped meanwhile. All figures are medians over the rounds, and count the servers only.
// `us` is the CPU time for a delivery, and `ratio` divides a row's by this build's. Delays run from the call to the subscriber, and
// include the work of all subscribers in one process. `usWithoutIdle` and the counts are per delivery too, less the idle use.
// `frames` are a client's data frames in both directions, without pings. `calls` are the system calls that read or write, and
// `wakeUps` the times that a thread got a core. `idlePercent` is of one core, and the other idle figures are per subscriber and minute.
// Fails if a delivery is missing or repeated.
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { newestRelease, otherBuild, thisBuild } from './builds.mjs';
import { refuse } from './refuse.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const known = { loads: ['topic', 'channel', 'live'], peers: ['nats', 'bare'] };
const options = readArguments({
  loads: known.loads.join(),
  rooms: '1,100',
  rates: '5,100',
  subscribers: 1000,
  secure: false,
  against: newestRelease,
  peers: known.peers.join(),
  ...(process.argv.includes('--short')
    ? { rounds: 2, seconds: 2, idleSeconds: 1, warmUp: 3 }
    : { rounds: 4, seconds: 6, idleSeconds: 3, warmUp: 30 }),
  short: false,
  directory: tmpdir(),
  json: false,
});
const { seconds, idleSeconds } = options;

/** @type {(option: string) => string[]} */
const listOf = (option) => (options[option] === 'none' ? [] : options[option].split(','));

for (const [option, names] of Object.entries(known)) {
  const unknown = listOf(option).find((name) => !names.includes(name));
  if (unknown !== undefined) refuse(`unknown name ${unknown} in --${option}; known: ${names.join(', ')}`);
}
const [roomCounts, rates] = ['rooms', 'rates'].map((option) => listOf(option).map(Number));
if (roomCounts.length !== rates.length) refuse('--rates needs one rate for each number in --rooms');
if (![...roomCounts, ...rates, options.rounds, seconds, idleSeconds].every((number) => number > 0))
  refuse('--rooms, --rates, --rounds, --seconds and --idle-seconds must be above 0');

function isInstalled(peer) {
  if (peer !== 'nats' || spawnSync('nats-server', ['--version']).status === 0) return true;
  process.stderr.write('nats-server is not on PATH, so NATS is left out\n');
  return false;
}

const builds = [thisBuild, ...listOf('against').map(otherBuild)];
const chosen = [
  ...builds.map((build) => ({ system: 'kimberlite', ...build })),
  ...listOf('peers')
    .filter(isInstalled)
    .map((name) => ({ system: name, name })),
];
/** Each system that has started, with the ids of the processes to stop between its turns. */
const started = new Map();

function signal({ pids }, name) {
  for (const pid of pids) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }
}

// A stopped process cannot end.
const resumeAll = () => started.forEach((system) => signal(system, 'SIGCONT'));
process.on('SIGINT', resumeAll).on('SIGTERM', resumeAll);

/** Lets one system run for one request. Idle subscribers and their servers would slow the system that is being measured. */
async function askAlone(system, request) {
  signal(system, 'SIGCONT');
  const answer = await system.ask(request);
  system.pids = answer.pids ?? system.pids;
  signal(system, 'SIGSTOP');
  return answer;
}

async function measure(load, rooms, rate) {
  const systems = [];
  for (const each of chosen) {
    if (!started.has(each))
      started.set(each, { pids: [], ...startClient(each.name, 'broadcast-run.mjs', { ...options, ...each }) });
    const warmUp = each.system === 'kimberlite' ? options.warmUp : options.warmUp / 5;
    const { hasLoad } = await askAlone(started.get(each), { load, rooms, rate, warmUp });
    if (hasLoad) systems.push(started.get(each));
  }
  const rows = await compareInRounds(systems, options.rounds, (system) => askAlone(system, { seconds, idleSeconds }));
  return rows.map((row) => ({ load, rooms, ...row }));
}

const report = [];
try {
  for (const [i, rooms] of roomCounts.entries())
    for (const load of listOf('loads')) report.push(...(await measure(load, rooms, rates[i])));
} finally {
  resumeAll();
  await Promise.all([...started.values()].map(({ stop }) => stop()));
  const printTable = (figures) => console.table(report, ['load', 'rooms', 'system', ...figures.split(' ')]);
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else if (report.length > 0) {
    printTable('us ratio range usWithoutIdle p50Ms p99Ms idlePercent');
    printTable('frames calls wakeUps idleFrames idleCalls idleWakeUps');
  }
}
