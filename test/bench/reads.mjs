// The primary's CPU time for a linearizable read on three nodes. Linux only.
//
//   npm run bench -- reads [--beside DIR] [--workloads http,route,call,get] [--callers 96] [--clients 6] [--rounds 3]
//     [--seconds 4] [--warm-up 4] [--directory DIR] [--json]
//
//   http    A query function for 20 rows through /v1/call, with a third of the callers at each node
//   route   The same through a route
//   call    The same through `--clients` SDK clients, which choose their nodes
//   get     A row by key through those clients
//
// --beside  Another built checkout, whose nodes and SDK are measured in alternating rounds.
//
// Rates are medians over the rounds. `primaryUs` is per read of the whole cluster, and `primaryRatio` divides the first row's by
// this row's. Exits with 1 if a call fails.
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const workloads = {
  http: { request: 'list', prefix: '/v1/call' },
  route: { request: 'list', prefix: '' },
  call: { request: 'list' },
  get: { request: 'get' },
};
const options = readArguments({
  beside: '',
  workloads: Object.keys(workloads).join(),
  callers: 96,
  clients: 6,
  rounds: 3,
  seconds: 4,
  warmUp: 4,
  directory: tmpdir(),
  json: false,
});
const names = options.workloads.split(',');
for (const name of names) if (!(name in workloads)) throw new Error(`unknown workload ${name}; see --help`);
const checkouts = [fileURLToPath(new URL('../..', import.meta.url)), options.beside].filter(Boolean);

const systems = [];
try {
  for (const checkout of checkouts.map((each) => resolve(each))) {
    const settings = { ...options, system: 'kimberlite', checkout, authors: 200, toAll: true };
    systems.push(startClient(checkout, 'web-run.mjs', settings));
    await systems.at(-1).check();
  }
  const report = [];
  for (const workload of names) {
    const load = { ...workloads[workload], warmUp: options.warmUp, seconds: options.seconds };
    const rows = await compareInRounds(systems, options.rounds, ({ ask }) => ask(load));
    for (const row of rows)
      report.push({ workload, ...row, primaryRatio: Number((rows[0].primaryUs / row.primaryUs).toFixed(2)) });
  }
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table(report);
  for (const system of systems) await system.check();
} finally {
  await Promise.all(systems.map(({ stop }) => stop()));
}
