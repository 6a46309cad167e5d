// Transfers between 100,000 accounts on three replicas, each acknowledged once it is synced on two. Linux only.
//
//   npm run bench -- transfers [--systems increment,valkey,postgres] [--checkout DIR,DIR] [--rounds 3] [--seconds 6]
//     [--warm-up 4] [--callers 1000] [--connections 10] [--skew 0] [--rate 0] [--directory DIR] [--json]
//
//   increment    Kimberlite: a transaction of two increments, the first guarded by the balance
//   function     Kimberlite: a mutation that reads both accounts, checks the balance and updates both
//   read-write   Kimberlite: two reads, then a transaction with `ifVersion`, repeated after a conflict
//   valkey       A Lua script. Needs `valkey-server` and iovalkey.
//   postgres     A PL/pgSQL function, on at most 64 connections. Needs `postgres`, `initdb`, `pg_basebackup` and pg.
//   tigerbeetle  Needs `tigerbeetle` and tigerbeetle-node. Runs by default if the program is present.
//
// Programs come from PATH, and client libraries from the working directory's node_modules.
//
// --checkout   Built checkouts whose nodes and SDK are measured, each as a system of its own. Default: this one.
// --skew       The exponent of a Zipf distribution of accounts; 0 is uniform.
// --rate       Offers this many transfers a second, whatever the answers do, instead of waiting with --callers. Latency
//              counts from a call's intended start, which includes up to 2 ms of the generator's timer. For a run through
//              checkpoints: --systems increment --rate HALF_THE_PEAK --seconds 300 --rounds 1
//
// Each system starts once, with a client process of its own. They take turns, in reverse order every other round. Figures
// are medians over the rounds, except the slowest call. `ratio` and `p50Ratio` divide the first row's throughput and median
// latency by this row's, round by round. Exits with 1 if a call fails or the total of all balances changes.
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { median, readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';
import { kimberliteSystems, otherSystems } from './transfer-systems.mjs';

const hasTigerBeetle = spawnSync('tigerbeetle', ['version']).status === 0;
const options = readArguments({
  systems: `increment,valkey,postgres${hasTigerBeetle ? ',tigerbeetle' : ''}`,
  checkout: fileURLToPath(new URL('../..', import.meta.url)),
  rounds: 3,
  seconds: 6,
  warmUp: 4,
  callers: 1000,
  connections: 10,
  skew: 0,
  rate: 0,
  directory: tmpdir(),
  json: false,
});
const checkouts = options.checkout.split(',').map((checkout) => resolve(checkout));
const rows = options.systems.split(',').flatMap(rowsOf);

/** Seconds of load before each round's measurement, in which the queues fill. */
const settleSeconds = 0.3;

try {
  for (const row of rows) {
    const { name, system, checkout } = row;
    row.client = startClient(name, 'transfer-run.mjs', { ...options, system, checkout });
    await row.client.ask({ warmUp: options.warmUp, seconds: 2 });
  }
  await compareInRounds(rows, options.rounds, async ({ client, runs }) => {
    runs.push(await client.ask({ warmUp: settleSeconds, seconds: options.seconds }));
    return runs.at(-1);
  });
  for (const { client } of rows) await client.ask('check');
} finally {
  await Promise.all(rows.map(({ client }) => client?.stop()));
}
const report = rows.map(summarize);
if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
else console.table(report);
process.exitCode = report.some(({ failed }) => failed > 0) ? 1 : 0;

function rowsOf(system) {
  if (Object.hasOwn(otherSystems, system)) return [{ name: system, system, runs: [] }];
  if (!Object.hasOwn(kimberliteSystems, system)) {
    const known = Object.keys({ ...kimberliteSystems, ...otherSystems }).join(', ');
    process.stderr.write(`unknown system ${system}; known: ${known}\n`);
    process.exit(2);
  }
  const nameOf = (checkout) => (checkouts.length > 1 ? `${system} ${checkout}` : system);
  return checkouts.map((checkout) => ({ name: nameOf(checkout), system, checkout, runs: [] }));
}

function summarize({ name, runs }) {
  const rounded = (number) => Number(number.toFixed(2));
  const all = (figure) => runs.map((each) => each[figure]);
  const sum = (figure) => all(figure).reduce((a, b) => a + b);
  const middle = (figure) => rounded(median(all(figure)));
  const ratio = (figure) => rounded(median(runs.map((each, round) => rows[0].runs[round][figure] / each[figure])));
  return {
    system: name,
    perSecond: Math.round(middle('perSecond')),
    ratio: ratio('perSecond'),
    p50Ms: middle('p50Ms'),
    p50Ratio: ratio('p50Ms'),
    p99Ms: middle('p99Ms'),
    slowestMs: rounded(Math.max(...all('maxMs'))),
    ...Object.fromEntries(['clientUs', 'primaryUs', 'backup1Us', 'backup2Us'].map((cpu) => [cpu, middle(cpu)])),
    ...('checkpoints' in runs[0] ? { checkpoints: sum('checkpoints') } : {}),
    failed: sum('failed'),
  };
}
