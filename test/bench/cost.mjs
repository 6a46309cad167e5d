// What a call costs the primary's thread, without sockets, disks or the sandbox. Linux only.
//
//   npm run bench -- cost [--loads orders,list] [--systems this,sqlite,maps] [--runs 4] [--turns 100] [--warm-up 100] [--rows 100000]
//     [--per-op 16] [--overlap] [--backup] [--checkpoint-turns N] [--quick] [--profile] [--json]
//
//   orders        TPC-C's new-order and payment in turn
//   list          An author's 20 newest posts
//   typed         Opening and moving tickets: uuid and text keys, timestamps, JSON, indexes and references
//   include       A project's ten newest tickets with their owners and notes
//   narrow, wide  Changing one integer of a row with 2 columns, or with 22 columns and about 1,000 bytes
//   transfers     Two increments in a transaction, as commands
//
// --loads    Default: all.
// --systems  `this` build, built checkouts from release 0.5.0 on, `sqlite` (in memory) and `maps` (objects in Maps,
//            without history, hashes or rollback). Name a checkout twice to see the noise.
// --runs     How often to start new processes. Each process compiles the code a little differently.
// --turns    Measured turns in a run, after those of --warm-up. A turn takes some tens of milliseconds.
// --per-op   Calls in an op. Default: 16, and 128 for transfers.
// --overlap  Runs each op's mutations while the op before it is in flight, as a busy primary does.
// --backup   Also applies the log as a backup does, and compares the hashes.
// --checkpoint-turns  Stores the state as segments after every N turns of writes, and reports that apart from `us`.
// --quick    Changes the defaults to one run of 50 turns after 50, on 20,000 rows.
// --profile  Prints where each system spent its measured turns. That slows them.
//
// Each system has its own process and collects garbage on its main thread, so it pays for all its garbage and for no other's. The
// systems take turns on one core with the same seeded calls, and must give the same answers.
//
// `us` is the thread's CPU microseconds per call: `runUs` before the commit, and `storeUs` after it. `ofFirst` divides it by the first
// system's, and `error` is the standard error of that over the runs. `typical` is the median of that ratio over the turns: it is
// steadier, but leaves out rare work such as full collections.
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { thisBuild } from './builds.mjs';
import { compareCosts, costDefaults, plainSystems } from './cost/compare-costs.mjs';
import { loads } from './cost/loads.mjs';
import { refuse } from './refuse.mjs';

const options = readArguments({
  loads: Object.keys(loads).join(),
  systems: ['this', ...plainSystems].join(),
  ...costDefaults,
  ...(process.argv.includes('--quick') && { runs: 1, turns: 50, warmUp: 50, rows: 20_000 }),
  quick: false,
  json: false,
});

for (const [name, min] of Object.entries({ runs: 1, turns: 1, warmUp: 0, rows: 100, perOp: 0, checkpointTurns: 0 })) {
  if (!Number.isInteger(options[name]) || options[name] < min) refuse(`${name} must be an integer of at least ${min}`);
}
const chosen = options.loads.split(',');
for (const load of chosen)
  if (!Object.hasOwn(loads, load)) refuse(`unknown load ${load}; known: ${Object.keys(loads)}`);
const systems = options.systems.split(',').map((name) => {
  if (plainSystems.includes(name)) return { name };
  if (name === 'this') return { name, checkout: thisBuild.checkout };
  if (existsSync(join(name, 'packages/wire/dist'))) return { name, checkout: resolve(name) };
  return refuse(`${name} is not a built checkout; the other systems on this version of Node are: ${plainSystems}`);
});

const report = [];
try {
  for (const load of chosen) report.push(...(await compareCosts(load, systems, options)));
} finally {
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table(report);
}
