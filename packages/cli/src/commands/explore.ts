import {
  type AlwaysProperty,
  alwaysProperties,
  explainReplay,
  isAlwaysProperty,
  type KnownWorld,
  knownWorlds,
  parseSchedule,
  replaySchedule,
  worldBounds,
} from '@kimberlite/sim';
import {
  type Bound,
  type ExploreOptions,
  exploreWorlds,
  flagOf,
  platformHasher,
  walkDepthDefault,
  worldsOf,
} from '@kimberlite/sim/front-end';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, type ExitCode, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { printReports } from '../explorer-table.ts';
import { line } from '../terminal.ts';
import { terminalReporter } from '../terminal-reporter.ts';

interface Flags extends ExploreOptions {
  readonly replay?: string;
  readonly json?: boolean;
}

const collect = <T>(item: T, before: readonly T[] | undefined): readonly T[] => [...(before ?? []), item];

function property(text: string, before: readonly AlwaysProperty[] | undefined): readonly AlwaysProperty[] {
  if (isAlwaysProperty(text)) return collect(text, before);
  throw new UsageFailure(`--ignore takes one of ${Object.keys(alwaysProperties).join(', ')}, not "${text}".`);
}

export function addExplore(sim: Command, context: Context): void {
  const command = withJson(sim.command('explore'))
    .summary('check every schedule of a bounded model')
    .description(
      'Explore, breadth-first, every state that three replicas can reach in a world (a model with bounded requests and faults).\n' +
        'Each violation is reported with a shortest schedule. By default all quick worlds run. Set bounds to define a custom world.\n' +
        'The exit code is 1 if a property is violated or an expected situation is never reached.\n\n' +
        `Worlds: ${knownWorlds.map(({ world }) => world.name).join(', ')}`,
    )
    .option('--world <name>', 'explore this named world; may be repeated', collect<string>)
    .option('--all', 'explore every named world, including those that take hours')
    .option('--resends', 'include retransmission timers')
    .option('--prompt-log', 'complete log reads and writes immediately')
    .option('--prompt-superblock', 'complete superblock writes immediately')
    .option('--states-max <n>', 'stop each world after this many states', wholeNumber('--states-max', 1, 4_000_000_000))
    .option('--minutes <n>', 'stop each world after this many minutes', wholeNumber('--minutes', 1, 100_000))
    .option('--converge', 'search for states from which the replicas can never converge')
    .option(
      '--walks <n>',
      'run this many random schedules instead of all schedules',
      wholeNumber('--walks', 1, 1_000_000_000),
    )
    .option('--seed <n>', 'set the seed for --walks (default: 1)', wholeNumber('--seed', 0, 2 ** 31))
    .option(
      '--depth <n>',
      `limit the events in each random schedule (default: ${walkDepthDefault})`,
      wholeNumber('--depth', 1, 10_000),
    )
    .option('--ignore <property>', 'ignore violations of this property; may be repeated', property)
    .option('--replay <schedule>', 'replay and print one schedule')
    .action(async (_: unknown, self: Command) => {
      // Flags such as `--json` may also precede `explore`.
      process.exitCode = await act(context, self.optsWithGlobals<Flags>());
    });
  for (const [name, most] of Object.entries(worldBounds)) {
    const flag = flagOf(name as Bound);
    command.option(`${flag} <n>`, `set this bound of a custom world: 0 to ${most}`, wholeNumber(flag, 0, most));
  }
  examples(command, [
    ['explore every quick world', 'kimberlite sim explore'],
    ['explore a larger world for an hour', 'kimberlite sim explore --world two-ops-crash --minutes 60'],
    ['explore a custom world', 'kimberlite sim explore --requests 2 --view-changes 1 --crashes 1 --prompt-log'],
    [
      'sample a world that is too large to explore fully',
      'kimberlite sim explore --requests 3 --view-changes 3 --crashes 2 --walks 10000',
    ],
  ]);
}

async function act(context: Context, flags: Flags): Promise<ExitCode> {
  const worlds = worldsOf(flags);
  if (flags.replay !== undefined) return replay(context, flags, worlds, flags.replay);
  const abort = new AbortController();
  process.once('SIGINT', () => abort.abort());
  const reports = await exploreWorlds(worlds, flags, terminalReporter(context.terminal), abort.signal);
  const ok = reports.every((report) => report.ok);
  if (flags.json === true) printJson(context, { ok, reports });
  else printReports(context.terminal, reports);
  return ok ? 0 : 1;
}

function replay(context: Context, flags: Flags, worlds: readonly KnownWorld[], text: string): ExitCode {
  const [known] = worlds;
  if (known === undefined || worlds.length > 1)
    throw new UsageFailure('--replay needs exactly one world. Specify it with --world or its bounds.');
  const schedule = parseSchedule(text);
  if (schedule === null)
    throw new UsageFailure(`Invalid --replay schedule "${text}". Copy it from the violation report.`);
  const options = { world: known.world, hasher: platformHasher, ignore: flags.ignore ?? [] };
  const { events, violation, impossible } = replaySchedule(options, schedule);
  const ok = violation === null && impossible === null;
  if (flags.json === true) printJson(context, { ok, events, violation, impossible });
  else line(context.terminal.out, explainReplay(known, { events, violation, impossible }));
  return ok ? 0 : 1;
}
