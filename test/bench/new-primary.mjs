// The rate of `wholesale` in the first ten seconds after the primary is killed, while the new one compiles code that a backup never
// runs. Linux only.
//
//   npm run bench -- new-primary [--checkout .,BUILT_CHECKOUT] [--warm-up 20] [--spans 2] [--callers 32] [--items 100000]
//     [--directory DIR] [--json]
//
// The builds take turns of a second, and their nodes are paused in between. A row covers ten turns, and has their mean rate. The
// first turn begins when the view change has ended; `failover` measures that gap. Compare it with the later spans: the time before
// the failover has one more node on the same cores. `ratio` is the median of the first build's rate divided by this row's.
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { compareInRounds, startClient } from './rounds.mjs';

const options = readArguments({
  checkout: fileURLToPath(new URL('../..', import.meta.url)),
  warmUp: 20,
  spans: 2,
  callers: 32,
  items: 100_000,
  directory: tmpdir(),
  json: false,
});
const spanSeconds = 10;
const turn = { callers: options.callers, warmUp: 0, seconds: 1 };

const settings = { ...options, system: 'kimberlite', customers: Math.ceil(options.items * 0.03) };
const clients = options.checkout
  .split(',')
  .map((name) => startClient(name, 'wholesale-run.mjs', { ...settings, checkout: resolve(name) }));

async function measureSpan(span) {
  const calls = clients.map(() => 0);
  const rows = await compareInRounds(clients, spanSeconds, async (client) => {
    const figures = await client.ask(turn);
    calls[clients.indexOf(client)] += figures.perSecond;
    return figures;
  });
  const seconds = `${span * spanSeconds}–${(span + 1) * spanSeconds}`;
  return rows.map((row, i) => ({ seconds, ...row, perSecond: Math.round(calls[i] / spanSeconds) }));
}

try {
  await Promise.all(clients.map(({ ask }) => ask({ ...turn, seconds: 0 })));
  for (let second = 0; second < options.warmUp; second++) for (const { ask } of clients) await ask(turn);
  for (const { ask } of clients) await ask('killPrimary');
  const report = [];
  for (let span = 0; span < options.spans; span++) report.push(...(await measureSpan(span)));
  const columns = 'seconds system perSecond ratio p99Ms primaryUs primaryThreadUs backup1Us checkpoints primaryMiB';
  if (options.json) process.stdout.write(`${JSON.stringify(report)}\n`);
  else console.table(report, columns.split(' '));
  for (const client of clients) await client.check();
} finally {
  await Promise.all(clients.map(({ stop }) => stop()));
}
