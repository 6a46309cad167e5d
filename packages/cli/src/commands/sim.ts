import {
  type CampaignOptions,
  type FaultKind,
  faultKinds,
  faultsWithoutMoves,
  type SimulationReport,
} from '@kimberlite/sim';
import {
  type ApplicationReport,
  executeSeed,
  type FunctionsReport,
  replayFailure,
  reportFirstFailure,
  runCampaign,
  shrinkSecondsDefault,
  simulateFunctions,
  simulateMachine,
  summaryLines,
} from '@kimberlite/sim/front-end';
import { UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { type Context, type ExitCode, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { requireFunctions, requireModule } from '../machine-option.ts';
import { line, type Terminal } from '../terminal.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { addExplore } from './explore.ts';
import { addSimCanaries } from './sim-canaries.ts';

interface Flags {
  readonly seed?: number;
  readonly runs?: number;
  readonly minutes?: number;
  readonly nodes?: number;
  readonly faults?: readonly FaultKind[];
  readonly watchers?: number;
  readonly moves?: boolean;
  readonly jobs?: number;
  readonly json?: boolean;
  readonly machine?: string;
  readonly functions?: string;
  readonly replay?: string;
  readonly out?: string;
  readonly shrink: number;
}

const jobsMax = 256;

const isFaultKind = (text: string): text is FaultKind => faultKinds.some((kind) => kind === text);

function parseFaults(text: string): readonly FaultKind[] {
  return text.split(',').map((kind) => {
    if (!isFaultKind(kind))
      throw new UsageFailure(`Unknown fault "${kind}" in --faults. Choose from: ${faultKinds.join(', ')}.`);
    return kind;
  });
}

export function addSim(program: Command, context: Context): void {
  const command = withJson(program.command('sim'))
    .summary('run the deterministic simulator')
    .description(
      'Simulate clusters in one process, with a simulated network, clock and disk, and faults chosen by a seed.\n' +
        'The same seed always produces the same events. Ctrl-C stops early and prints the results so far.\n' +
        'The exit code is 1 if a run fails.',
    )
    .option(
      '--seed <n>',
      'start at this seed and add 1 for each run (default: random)',
      wholeNumber('--seed', 0, 2 ** 48),
    )
    .option(
      '--runs <n>',
      'run this many seeds (default: 1, or as many as fit in --minutes)',
      wholeNumber('--runs', 1, 1_000_000_000),
    )
    .option('--minutes <n>', 'stop after this many minutes', wholeNumber('--minutes', 1, 100_000))
    .option('--nodes <n>', 'set the number of replicas (default: chosen by the seed)', wholeNumber('--nodes', 1, 6))
    .option(
      '--watchers <n>',
      'set the number of clients that watch all changes (default: chosen by the seed)',
      wholeNumber('--watchers', 0, 100),
    )
    .option('--faults <list>', 'inject these comma-separated kinds of fault (default: chosen by the seed)', parseFaults)
    .option('--moves', 'move tenants between two clusters in every run')
    .option('--jobs <n>', 'run this many seeds in parallel (default: one per core)', wholeNumber('--jobs', 1, jobsMax))
    .option(
      '--shrink <seconds>',
      'search this long for a smaller failing run',
      wholeNumber('--shrink', 0, 100_000),
      shrinkSecondsDefault,
    )
    .addOption(
      new Option(
        '--machine <module>',
        'simulate this state machine until a run fails (default: 20 runs, or 1 with --seed)',
      ).conflicts(['watchers', 'moves', 'jobs', 'replay', 'out']),
    )
    .addOption(
      new Option(
        '--functions <module>',
        "check this module's invariants until a run fails (default: 20 runs, or 1 with --seed)",
      ).conflicts(['machine', 'watchers', 'moves', 'jobs', 'replay', 'out']),
    )
    .option('--replay <file>', 'replay the schedule file of a failed run')
    .option(
      '--out <dir>',
      "write a failed run's schedule, trace and HTML report here (default: under the temporary directory)",
    )
    .action(async (flags: Flags) => {
      process.exitCode = await act(context, flags);
    });
  examples(command, [
    ['run 100 seeds', 'kimberlite sim --runs 100'],
    ['reproduce one run', 'kimberlite sim --seed 4711'],
    [
      'inject only crashes and partitions, on five replicas',
      'kimberlite sim --runs 100 --nodes 5 --faults crash,partition',
    ],
    ['replay a shrunk run and write its report', 'kimberlite sim --replay seed-4711-stale-read.json --out .'],
    ['check the invariants of your functions', 'kimberlite sim --functions ./app.ts'],
    ['test your own state machine', 'kimberlite sim --machine ./auction.js'],
    ['run for eight hours', 'kimberlite sim --minutes 480 --json'],
  ]);
  addSimCanaries(command, context);
  addExplore(command, context);
}

async function act(context: Context, flags: Flags): Promise<ExitCode> {
  const { terminal, directory } = context;
  const { nodes, faults, watchers, moves, out } = flags;
  const reporter = terminalReporter(terminal);
  if (flags.replay !== undefined) {
    const { failed, verdict } = replayFailure(reporter, flags.replay, executeSeed, { directory, out });
    for (const text of verdict) line(terminal.out, text);
    return failed ? 1 : 0;
  }
  const abort = new AbortController();
  // A second Ctrl-C ends the process.
  process.once('SIGINT', () => abort.abort());
  const { signal } = abort;
  if (flags.machine !== undefined) {
    const report = await simulateMachine(
      flags.machine,
      (path) => requireModule(context, path),
      flags,
      reporter,
      signal,
    );
    if (flags.json === true) printJson(context, report);
    else printApplicationReport(terminal, report);
    return report.ok ? 0 : 1;
  }
  if (flags.functions !== undefined) {
    const report = await simulateFunctions(
      flags.functions,
      (path) => requireFunctions(context, path),
      flags,
      reporter,
      signal,
    );
    if (flags.json === true) printJson(context, report);
    else printFunctionsReport(terminal, report);
    return report.ok ? 0 : 1;
  }
  const unsuited = moves && faults?.find((kind) => faultsWithoutMoves.includes(kind));
  if (unsuited) throw new UsageFailure(`--moves cannot inject the fault "${unsuited}". Remove it from --faults.`);
  const campaign: CampaignOptions = {
    ...(nodes === undefined ? {} : { nodes }),
    ...(faults === undefined ? {} : { faults }),
    ...(watchers === undefined ? {} : { watchers }),
    ...(moves && { moves }),
  };
  const report = await runCampaign(campaign, flags, reporter, signal);
  await reportFirstFailure(reporter, report, campaign, { directory, out, shrinkSeconds: flags.shrink, signal });
  if (flags.json === true) printJson(context, report);
  else printReport(terminal, report);
  return isClean(report) ? 0 : 1;
}

function printFunctionsReport(terminal: Terminal, report: FunctionsReport): void {
  printApplicationReport(terminal, report);
  if (!report.ok) return;
  for (const [name, { succeeded, rejected, lastError }] of Object.entries(report.functions)) {
    const text = `  ${name}: ${succeeded} succeeded, ${rejected} rejected`;
    const reason = lastError === undefined ? '' : ` (${lastError})`;
    line(terminal.out, succeeded > 0 ? text : terminal.colors.yellow(`${text}, so it is untested${reason}`));
  }
}

function printApplicationReport(
  { out, colors }: Terminal,
  { seed, runs, commands, faults, failure }: ApplicationReport,
): void {
  if (failure === null) {
    const counts = `${commands} commands, ${faults.length} kinds of fault`;
    return line(out, `${colors.green('✓')} ${runs} runs passed (seeds ${seed} to ${seed + runs - 1}), ${counts}`);
  }
  line(out, `${colors.red('✗')} seed ${failure.seed}: ${failure.kind}: ${failure.message}`);
  for (const request of failure.recent) line(out, `  ${request}`);
  line(out, `replay: ${failure.replay}`);
}

const isClean = ({ failures, untested }: SimulationReport): boolean => failures.length === 0 && untested.length === 0;

function printReport(terminal: Terminal, report: SimulationReport): void {
  const { colors } = terminal;
  if (report.runs > 1) for (const text of summaryLines(report)) line(terminal.out, text);
  for (const { seed: failed, kind, message } of report.failures) {
    line(terminal.out, `${colors.red('✗')} seed ${failed}: ${kind}: ${message}`);
  }
  if (report.untested.length > 0) {
    line(terminal.out, `${colors.red('✗')} no run took these branches: ${report.untested.join(', ')}`);
  }
  const verdict = isClean(report) ? colors.green('✓') : colors.red('✗');
  const seeds = report.runs <= 1 ? `seed ${report.seed}` : `seeds ${report.seed} to ${report.seed + report.runs - 1}`;
  const times = `${report.simulatedSeconds.toFixed(0)} simulated seconds in ${report.wallSeconds.toFixed(1)} s`;
  line(
    terminal.out,
    `${verdict} ${report.passed} of ${report.runs} runs passed (${seeds}), ${times}, trace ${report.traceHash}`,
  );
}
