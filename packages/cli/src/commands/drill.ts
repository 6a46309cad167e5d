import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  acknowledgedMinDefault,
  describeReport,
  DrillError,
  type DrillOptions,
  type DrillReport,
  isScenario,
  roundsDefault,
  runDrill,
  runDrillOnRunning,
  type RunningDrillOptions,
  type ScenarioName,
  scenarios,
  type WorkloadName,
  workloads,
} from '@kimberlite/drill';
import { type Command, Option } from 'commander';
import {
  type Context,
  endpointsOf,
  type ExitCode,
  examples,
  printJson,
  wholeNumber,
  withCredentials,
  withJson,
} from '../context.ts';
import { nodeCount } from '../dev/node-count.ts';
import { onSignals } from '../dev/stop-signals.ts';
import type { EndpointFlags, Endpoints } from '../endpoints.ts';
import { fail, UsageFailure } from '../failure.ts';
import { line } from '../terminal.ts';

interface Flags extends EndpointFlags {
  readonly nodes?: 3 | 5;
  readonly rounds: number;
  readonly acknowledged: number;
  readonly workload: WorkloadName;
  readonly out?: string;
  readonly all?: boolean;
  readonly json?: boolean;
}

const bin = fileURLToPath(new URL('../../bin/kimberlite.js', import.meta.url));

const names = Object.keys(scenarios).filter(isScenario);

const scenarioList = names.map((name) => `  ${name.padEnd(15)}${scenarios[name].about}`).join('\n');

export function addDrill(program: Command, context: Context): void {
  const command = withCredentials(withJson(program.command('drill')))
    .summary('test failover under load')
    .description(
      'Start a cluster on free ports, apply load and inject faults. The drill checks that no acknowledged write is lost\n' +
        'or duplicated, that calls are linearizable and that replicas have equal states. It reports how long writes stalled.\n' +
        'The exit code is 1 if a check fails.\n\n' +
        'With --endpoints, the drill injects faults into a cluster that is already running on this machine. It uses its own\n' +
        'tenant, which it deletes after a pass. A supervisor such as `kimberlite dev` or systemd must restart killed nodes.\n\n' +
        `Scenarios:\n${scenarioList}`,
    )
    .argument('[scenario]', 'run this scenario')
    .option('--all', 'run every scenario, each on a new cluster')
    .option('--nodes <3|5>', 'set the number of nodes (default: 3, or 5 if the scenario needs them)', nodeCount)
    .option('--rounds <n>', 'inject the fault this many times', wholeNumber('--rounds', 1, 10_000), roundsDefault)
    .option(
      '--acknowledged <n>',
      'wait for this many writes and this many reads before and after each fault',
      wholeNumber('--acknowledged', 1, 1_000_000),
      acknowledgedMinDefault,
    )
    .addOption(
      new Option('--workload <name>', 'select the workload; mixed also checks transactions, watches, timers and locks')
        .choices(workloads)
        .default('plain'),
    )
    .option('--endpoints <list>', 'inject faults into this running cluster (comma-separated ws://host:port)')
    .option('--out <dir>', 'keep data and node logs here (default: a temporary directory, deleted after a pass)')
    .action(async (scenario: string | undefined, flags: Flags) => {
      process.exitCode = await act(context, chosen(scenario, flags), flags);
    });
  examples(command, [
    ['kill the primary three times', 'kimberlite drill kill-primary'],
    ['also check transactions, watches, timers and locks', 'kimberlite drill kill-primary --workload mixed'],
    ['kill two of five nodes at once, and keep all files', 'kimberlite drill kill-two --nodes 5 --out /tmp/drill'],
    ['test the running dev cluster', 'kimberlite drill kill-primary --endpoints ws://127.0.0.1:7001'],
    ['run every scenario and print JSON', 'kimberlite drill --all --json'],
  ]);
}

function chosen(
  scenario: string | undefined,
  { all, nodes, out, endpoints, tokenFile, ca }: Flags,
): readonly ScenarioName[] {
  if (endpoints === undefined && (tokenFile !== undefined || ca !== undefined)) {
    throw new UsageFailure('--token-file and --ca apply only to a running cluster. Select it with --endpoints.');
  }
  if (endpoints !== undefined && (nodes !== undefined || out !== undefined)) {
    throw new UsageFailure('--nodes and --out apply only to a new cluster. Omit them when using --endpoints.');
  }
  if (endpoints !== undefined && all === true) {
    throw new UsageFailure('--all starts new clusters. With --endpoints, specify one scenario instead.');
  }
  if (all === true) {
    if (scenario !== undefined)
      throw new UsageFailure(`--all runs every scenario. Omit either --all or "${scenario}".`);
    return names;
  }
  if (scenario === undefined || !isScenario(scenario)) {
    const what = scenario === undefined ? 'Missing scenario' : `Unknown scenario "${scenario}"`;
    throw new UsageFailure(`${what}. Choose ${names.join(', ')}, or --all.`);
  }
  const { nodesMin } = scenarios[scenario];
  if (nodes !== undefined && nodes < nodesMin) {
    throw new UsageFailure(`${scenario} needs --nodes ${nodesMin}: a smaller cluster would lose its quorum.`);
  }
  return [scenario];
}

async function act(context: Context, chosenNames: readonly ScenarioName[], flags: Flags): Promise<ExitCode> {
  const out = flags.out === undefined ? undefined : emptyDirectory(context, flags.out);
  const abort = new AbortController();
  // What was started is killed at once anyway, so there is nothing that a second signal could hurry.
  const letGo = onSignals({ onStop: () => abort.abort(), onKill: () => undefined });
  const reports: DrillReport[] = [];
  try {
    for (const name of chosenNames) {
      const directory = out !== undefined && flags.all === true ? join(out, name) : out;
      reports.push(await drillOne(context, name, flags, { out: directory, signal: abort.signal }));
    }
  } catch (error) {
    if (abort.signal.aborted) {
      const rest = flags.endpoints === undefined ? 'its nodes are stopped' : 'the cluster is left running';
      throw fail('Interrupted', `The drill was interrupted; ${rest}.`);
    }
    if (error instanceof DrillError) throw fail('DrillFailed', error.message);
    throw error;
  } finally {
    letGo();
  }
  if (flags.json === true) printJson(context, flags.all === true ? reports : reports[0]);
  return reports.every(({ verdict }) => verdict === 'pass') ? 0 : 1;
}

async function drillOne(
  context: Context,
  name: ScenarioName,
  flags: Flags,
  { out, signal }: { readonly out: string | undefined; readonly signal: AbortSignal },
): Promise<DrillReport> {
  const { terminal } = context;
  const rounds = {
    rounds: flags.rounds,
    acknowledgedMin: flags.acknowledged,
    workload: flags.workload,
    signal,
    onProgress: (text: string) => line(terminal.err, text),
  };
  const { report, kept } =
    flags.endpoints === undefined
      ? await onItsOwn(name, flags.nodes, { ...rounds, ...(out === undefined ? {} : { out }) })
      : await onRunning(name, endpointsOf(context, flags), rounds);
  const { green, red } = terminal.colors;
  if (flags.json !== true) line(terminal.out, (report.verdict === 'pass' ? green : red)(describeReport(report)));
  if (kept !== null) line(terminal.err, kept);
  return report;
}

/** `kept`: a line that says where to look. */
interface Held {
  readonly report: DrillReport;
  readonly kept: string | null;
}

async function onItsOwn(name: ScenarioName, nodes = 3, options: Omit<DrillOptions, 'bin' | 'nodes'>): Promise<Held> {
  // With --all, scenarios that need five nodes get them.
  const enough = Math.max(nodes, scenarios[name].nodesMin);
  const { report, kept } = await runDrill(name, { ...options, bin, nodes: enough });
  return { report, kept: kept === null ? null : `data and node logs: ${kept}` };
}

async function onRunning(
  name: ScenarioName,
  { urls, ...access }: Endpoints,
  options: Omit<RunningDrillOptions, 'endpoints'>,
): Promise<Held> {
  const { report, keptTenant } = await runDrillOnRunning(name, { ...options, endpoints: urls, access });
  return { report, kept: keptTenant === null ? null : `the drill's data is kept in tenant ${keptTenant}` };
}

function emptyDirectory(context: Context, given: string): string {
  const directory = resolve(context.directory, given);
  if (existsSync(directory) && readdirSync(directory).length > 0) {
    throw fail(
      'OutNotEmpty',
      `${directory} is not empty, and a drill needs to create a new cluster.`,
      'Pass a new or empty directory to --out.',
    );
  }
  return directory;
}
