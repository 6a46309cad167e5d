import { escapeControls } from '@kimberlite/base';
import { onInterrupt } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, wholeNumber, withCluster } from '../context.ts';
import { LogFollower, type NodeEntry } from '../logs/log-follower.ts';
import { type Colors, line, stdoutOf } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly lines: number;
  readonly follow: boolean;
}

export function addLogs(program: Command, context: Context): void {
  const command = withCluster(program.command('logs'), 'one line of JSON per entry', 'deploy')
    .summary('follow what functions print on all nodes')
    .description(
      'Print the output and the uncaught errors of mutations, queries, actions and routes, until Ctrl-C.\n' +
        "The token needs the right to deploy, because the output may hold any tenant's secrets.\n" +
        'With --json, each line is { time, replica, stream, text }, with function and tenantId where they are known.',
    )
    .option('--lines <n>', 'print this many recent entries first', wholeNumber('--lines', 0, 1_000_000), 100)
    .option('--no-follow', 'exit after the recent entries')
    .action(async (flags: Flags) => {
      const { terminal } = context;
      const stdout = stdoutOf(terminal);
      const follower: LogFollower = new LogFollower({
        endpoints: endpointsOf(context, flags),
        recent: flags.lines,
        follows: flags.follow,
        print: async (entries) => {
          for (const entry of entries)
            line(terminal.out, flags.json === true ? jsonOf(entry) : textOf(entry, terminal.colors));
          await stdout.drained();
          if (stdout.isClosed()) follower.stop();
        },
        note: (text) => line(terminal.err, terminal.colors.yellow(escapeControls(text))),
      });
      const release = onInterrupt(follower.stop);
      await follower.run().finally(release);
    });
  examples(command, [
    ['follow all nodes', 'kimberlite logs --cluster cluster'],
    ['list recent errors', `kimberlite logs --no-follow --lines 5000 --json | jq 'select(.stream == "error")'`],
  ]);
}

const jsonOf = ({ timeMs, ...entry }: NodeEntry): string => JSON.stringify({ time: new Date(timeMs), ...entry });

/** Further lines of an entry are indented, so that a user's text cannot pass for another entry. */
function textOf({ timeMs, replica, stream, function: name, tenantId, text }: NodeEntry, colors: Colors): string {
  const source = [name, stream === 'error' && 'failed', tenantId && `for tenant ${tenantId}`].filter(Boolean).join(' ');
  const shown = `${source && `${source}: `}${text}`.split(/\r?\n/).map(escapeControls).join('\n    ');
  const start = `${colors.dim(new Date(timeMs).toISOString())} ${colors.cyan(`node ${replica}`)}`;
  return `${start} ${stream === 'error' ? colors.red(shown) : shown}`;
}
