// The five transactions and the mix of TPC-C on two warehouses. It has no think times and narrower rows, so its results are not
// tpmC figures. Each system has three replicas, and answers once two have synced. Linux only.
//
//   npm run bench -- wholesale [--systems kimberlite,postgres] [--checkout DIR,DIR] [--callers 32,256] [--rounds 3]
//     [--seconds 8] [--warm-up 20] [--items 100000] [--customers 3000] [--directory DIR] [--json]
//
//   kimberlite   Functions, called on one connection
//   postgres     PL/pgSQL at read committed, on at most 32 connections. Needs `postgres`, `initdb` and `pg_basebackup` on PATH,
//                and pg in the working directory's node_modules.
//
// --checkout   Built checkouts whose nodes and SDK are measured, each as a system of its own. Default: this one.
// --customers  Per district; a warehouse has ten.
//
// Each system is loaded and warmed up once, with a client process of its own. Then they alternate, and Kimberlite's nodes are
// paused while they wait. Rates are medians over the rounds. `ratio` divides the first row's throughput by this row's. Exits
// with 1 if a call fails or the tables disagree afterwards.
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const options = readArguments({
  systems: 'kimberlite,postgres',
  checkout: fileURLToPath(new URL('../..', import.meta.url)),
  callers: '32,256',
  rounds: 3,
  seconds: 8,
  warmUp: 20,
  items: 100_000,
  customers: 3000,
  directory: tmpdir(),
  json: false,
});
const levels = options.callers.split(',').map(Number);
const checkouts = options.checkout.split(',').map((checkout) => resolve(checkout));
/** Seconds of load before each round's measurement, in which the queues fill. */
const settleSeconds = Math.min(options.warmUp, 3);

const systems = [];
try {
  for (const system of options.systems.split(',')) {
    for (const checkout of system === 'kimberlite' ? checkouts : ['']) {
      const name = checkouts.length > 1 ? `${system} ${checkout}`.trim() : system;
      systems.push(startClient(name, 'wholesale-run.mjs', { ...options, system, checkout }));
      await systems.at(-1).ask({ callers: levels[0], warmUp: options.warmUp, seconds: 0 });
    }
  }
  const report = [];
  for (const callers of levels) {
    const load = { callers, warmUp: settleSeconds, seconds: options.seconds };
    const rows = await compareInRounds(systems, options.rounds, ({ ask }) => ask(load));
    report.push(...rows.map((row) => ({ callers, ...row })));
  }
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table(report);
  for (const system of systems) await system.check();
} finally {
  await Promise.all(systems.map(({ stop }) => stop()));
}
