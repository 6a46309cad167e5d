import { type CliFailure, fail, onInterrupt, reportOf, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { runBench } from '../bench/load.ts';
import type { BenchDocument, BenchMode, Measure } from '../bench/measure.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { line, type Terminal } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly clients: number;
  readonly connections: number;
  readonly seconds: number;
  readonly warmUp: number;
  readonly valueBytes: number;
  readonly mode: BenchMode;
}

function benchMode(text: string): BenchMode {
  if (text === 'write' || text === 'read' || text === 'mixed' || text === 'transfer') return text;
  throw new UsageFailure(`--mode must be write, read, mixed or transfer, not "${text}".`);
}

export function addBench(program: Command, context: Context): void {
  const command = withCluster(program.command('bench'))
    .summary('measure throughput and latency')
    .description(
      'Measure throughput and latency in a temporary tenant, which is deleted afterwards.\n' +
        'Writes are upserts and count once they are durable on a quorum. Reads are linearizable.\n' +
        'A transfer is a transaction of two increments between random accounts, the first guarded by the balance.\n' +
        'Percentiles cover acknowledged calls. The warm-up is excluded, because processes are slower at startup.\n' +
        'The exit code is 1 if any call failed, or if transfers changed the total of all balances.',
    )
    .option('--clients <n>', 'keep this many calls in flight', wholeNumber('--clients', 1, 100_000), 100)
    .option(
      '--connections <n>',
      'spread the calls over this many connections',
      wholeNumber('--connections', 1, 1000),
      1,
    )
    .option('--seconds <s>', 'measure for this many seconds', wholeNumber('--seconds', 1, 86_400), 10)
    .option(
      '--warm-up <s>',
      'run the load for this many seconds before measuring',
      wholeNumber('--warm-up', 0, 3600),
      1,
    )
    .option(
      '--value-bytes <b>',
      'store this many bytes in each row, except in transfer mode',
      wholeNumber('--value-bytes', 0, 65_536),
      100,
    )
    .option(
      '--mode <mode>',
      'select the workload: write, read, mixed (half of each) or transfer',
      benchMode,
      'write' as const,
    )
    .action(async (flags: Flags) => {
      if (flags.connections > flags.clients) {
        throw new UsageFailure(
          `--connections ${flags.connections} exceeds --clients ${flags.clients}, so some connections would be idle. Lower --connections or raise --clients.`,
        );
      }
      await act(context, flags);
    });
  examples(command, [
    ['run 100 writers for ten seconds', 'kimberlite bench'],
    ['measure the latency of a single reader', 'kimberlite bench --mode read --clients 1'],
    ['measure transactions', 'kimberlite bench --mode transfer --clients 1000 --connections 10'],
    ['keep 1000 calls in flight over ten connections', 'kimberlite bench --clients 1000 --connections 10 --json'],
  ]);
}

async function act(context: Context, flags: Flags): Promise<void> {
  const { clients, connections, seconds, warmUp: warmUpSeconds, valueBytes, mode } = flags;
  const { terminal } = context;
  const abort = new AbortController();
  const release = onInterrupt(() => abort.abort());
  const draw = terminal.interactive
    ? progressLine(terminal, -warmUpSeconds * 1000)
    : { update: () => undefined, end: () => undefined };
  try {
    const endpoints = endpointsOf(context, flags);
    const options = { endpoints, clients, connections, warmUpSeconds, seconds, valueBytes, mode, signal: abort.signal };
    const onTrouble = (text: string): void => {
      draw.end();
      line(terminal.err, terminal.colors.yellow(text));
      process.exitCode = 1;
    };
    const document = await runBench({ ...options, onProgress: draw.update, onTrouble }).catch(tooEarly);
    draw.end();
    if (document.acknowledged === 0) {
      if (abort.signal.aborted && document.errors === 0) throw stoppedEarly();
      const seen = JSON.stringify(document.errorCodes);
      throw fail('NothingAcknowledged', `No call was acknowledged. Errors: ${seen}. Check \`kimberlite status\`.`);
    }
    if (flags.json === true) printJson(context, document);
    else printBench(terminal, document);
    if (document.errors > 0) process.exitCode = 1;
  } finally {
    release();
  }
}

const stoppedEarly = (): CliFailure => fail('NothingAcknowledged', 'Stopped before the measurement began.');

/**
 * Rethrows an error from before the load began, and reports an aborted call as the user's interrupt. Once the load
 * runs, errors are counted instead of thrown.
 */
function tooEarly(error: unknown): never {
  throw reportOf(error).code === 'Aborted' ? stoppedEarly() : error;
}

function progressLine(
  terminal: Terminal,
  beginsMs: number,
): { update: (measure: Measure, elapsedMs: number) => void; end: () => void } {
  let before = { total: 0, elapsedMs: beginsMs };
  return {
    update: (measure, elapsedMs) => {
      const rate = (Math.max(0, measure.total - before.total) * 1000) / Math.max(1, elapsedMs - before.elapsedMs);
      before = { total: measure.total, elapsedMs };
      const errors = measure.errors > 0 ? `  ${measure.errors} errors` : '';
      const p99 = measure.percentileMs(99).toFixed(2);
      const when = elapsedMs < 0 ? 'warming up' : `${(elapsedMs / 1000).toFixed(1)} s`;
      terminal.err(`\r\u001b[K${when}  ${Math.round(rate)} ops/s  p99 ${p99} ms${errors}`);
    },
    end: () => terminal.err('\r\u001b[K'),
  };
}

function printBench(terminal: Terminal, d: BenchDocument): void {
  const { bold, red } = terminal.colors;
  line(terminal.out, `${d.mode}, ${d.clients} calls in flight over ${d.connections} connection(s), ${d.seconds} s`);
  line(
    terminal.out,
    `${bold(String(d.opsPerSecond))} ops/s  (${d.acknowledged} acknowledged: ${d.reads} reads, ${d.writes} writes)`,
  );
  line(terminal.out, `latency ms  p50 ${d.p50Ms}  p99 ${d.p99Ms}  p99.9 ${d.p999Ms}  max ${d.maxMs}  mean ${d.meanMs}`);
  if (d.errors > 0) line(terminal.out, red(`${d.errors} errors: ${JSON.stringify(d.errorCodes)}`));
}
