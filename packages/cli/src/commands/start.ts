import { dashboardPage, replayPage } from '@kimberlite/dashboard';
import { configKeys, flagOf, runNode, variableOf } from '@kimberlite/node';
import type { Command } from 'commander';
import { type Context, examples } from '../context.ts';
import { configFrom, type NodeFlags, readConfig } from '../node-process.ts';
import { line } from '../terminal.ts';

/** Adds a flag for each configuration key, with the key's help text. */
export function withConfigFlags(command: Command): Command {
  command.option('--config <file>', 'read the keys below from this YAML or JSON file (variable: KIMBERLITE_CONFIG)');
  for (const { key, about, kind } of configKeys) {
    const value = kind === 'list' ? '<a,b,…>' : kind === 'number' ? '<n>' : '<value>';
    command.option(`${flagOf(key)} ${value}`, about);
  }
  const variables = configKeys.map(({ key }) => variableOf(key)).join(', ');
  return command.addHelpText(
    'after',
    `\nPrecedence, highest first: flag, environment variable, file, default. Variables:\n  ${variables}`,
  );
}

export function addStart(program: Command, context: Context): void {
  const command = withConfigFlags(program.command('start'))
    .summary('run one node')
    .description(
      'Run one node until Ctrl-C or SIGTERM. A primary hands over before it stops. SIGHUP reloads settings, certificates, keys and functions.',
    )
    .action(async (flags: NodeFlags) => {
      const { config, warnings } = configFrom(context, flags);
      process.exitCode = await runNode({
        config,
        rereadConfig: () => readConfig(context, flags),
        warnings,
        pages: { '/': dashboardPage, '/replay': replayPage() },
        say: (text) => line(context.terminal.out, text),
        complain: (text) => line(context.terminal.err, text),
      });
      // An open handle, such as a keep-alive connection, must not keep a stopped node alive.
      process.exit();
    });
  examples(command, [
    ['start a node that was initialized with `kimberlite format`', 'kimberlite start --config node-0.yaml'],
    ['override one key of the file', 'kimberlite start --config node-0.yaml --data-dir /mnt/fast/node-0'],
  ]);
}
