import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { errorMessage } from '@kimberlite/base/internal';
import { describeReport } from './report.ts';
import { acknowledgedMinDefault, DrillError, roundsDefault, runDrill } from './run-drill.ts';
import { isScenario, scenarios, workloads } from './scenario.ts';

// Runs one scenario with options that `kimberlite drill` does not offer, for work on Kimberlite itself.

const usage = `usage: node packages/drill/dist/main.js SCENARIO [options]

Run a failover drill: start a cluster, apply load, inject faults with signals, then check
every result that the clients received.

scenarios: ${Object.keys(scenarios).join(', ')}
  --rounds N           inject this many faults (default ${roundsDefault})
  --nodes N            start 3 or 5 nodes (default 3; kill-two needs 5)
  --acknowledged N     wait for N writes and N reads before and after each fault (default ${acknowledgedMinDefault})
  --workload NAME      select ${workloads.join(' or ')} (default plain); mixed uses transactions, watches, expiry and locks too
  --clients N          run this many SDK clients (default 4)
  --concurrency N      keep this many calls in flight per client (default 8)
  --pause-ms N         pause a process for at least this long
  --bin FILE           start nodes with this kimberlite.js (default: this repository's)
  --out DIR            keep data and node logs there (default: a temporary directory, removed after a pass)
  --json               print one JSON document on stdout`;

function parse() {
  return parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: 'string' },
      nodes: { type: 'string' },
      acknowledged: { type: 'string' },
      workload: { type: 'string', default: 'plain' },
      clients: { type: 'string' },
      concurrency: { type: 'string' },
      'pause-ms': { type: 'string' },
      bin: { type: 'string' },
      out: { type: 'string' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
}

/** Omits the options that were not given, so that the library's defaults apply. */
function numbersOf(values: ReturnType<typeof parse>['values']): Record<string, number> {
  const given = {
    rounds: values.rounds,
    nodes: values.nodes,
    acknowledgedMin: values.acknowledged,
    clients: values.clients,
    concurrency: values.concurrency,
    pauseMs: values['pause-ms'],
  };
  return Object.fromEntries(
    Object.entries(given).flatMap(([key, text]) => (text === undefined ? [] : [[key, Number(text)]])),
  );
}

function misused(why: string): 2 {
  process.stderr.write(`${why}\n\n${usage}\n`);
  return 2;
}

async function main(): Promise<number> {
  let given: ReturnType<typeof parse>;
  try {
    given = parse();
  } catch (error) {
    return misused(errorMessage(error));
  }
  const { values, positionals } = given;
  const [name] = positionals;
  const workload = workloads.find((each) => each === values.workload);
  const numbers = numbersOf(values);
  const areCounts = Object.values(numbers).every((number) => Number.isSafeInteger(number) && number >= 0);
  if (values.help || name === undefined || !isScenario(name) || workload === undefined || !areCounts) {
    process.stderr.write(`${usage}\n`);
    return values.help ? 0 : 2;
  }
  const { nodesMin } = scenarios[name];
  if (numbers['nodes'] !== undefined && numbers['nodes'] < nodesMin) {
    return misused(`${name} needs --nodes ${nodesMin}: a smaller cluster would lose its quorum`);
  }
  const bin = values.bin ?? join(dirname(fileURLToPath(import.meta.url)), '../../cli/bin/kimberlite.js');
  if (!existsSync(bin)) {
    process.stderr.write(`${bin} does not exist; pass the path of kimberlite.js to --bin\n`);
    return 2;
  }
  const abort = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => abort.abort());
  try {
    const { report, kept } = await runDrill(name, {
      bin,
      workload,
      ...numbers,
      ...(values.out === undefined ? {} : { out: values.out }),
      signal: abort.signal,
      onProgress: (line) => process.stderr.write(`${line}\n`),
    });
    if (kept !== null) process.stderr.write(`data and node logs: ${kept}\n`);
    process.stdout.write(`${values.json ? JSON.stringify(report) : describeReport(report)}\n`);
    return report.verdict === 'pass' ? 0 : 1;
  } catch (error) {
    if (!abort.signal.aborted && !(error instanceof DrillError)) throw error;
    process.stderr.write(`${abort.signal.aborted ? 'interrupted' : errorMessage(error)}\n`);
    return 1;
  }
}

process.exitCode = await main();
