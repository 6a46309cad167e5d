import type { Command } from 'commander';
import { backupLocation, withBackupSource } from '../backup-location.ts';
import { type Context, examples, wholeNumber } from '../context.ts';
import { type ForkFlags, runFork } from '../dev/fork.ts';
import { withTarget } from '../target-flags.ts';

export function addFork(program: Command, context: Context): void {
  const command = withBackupSource(withTarget(program.command('fork')))
    .summary('run a temporary copy of current or past data')
    .description(
      "Start a separate local cluster from a node's data at a given position or time, to inspect it or try commands.\n" +
        'The source node may be running and is not affected. Ctrl-C stops the copy and, unless --data-dir is set, deletes it.\n' +
        'A data directory reaches back to its oldest checkpoint, and an archive of `backup --follow` to its retention.',
    )
    .argument('[dir]', 'copy this data directory, backup or archive, or an s3:// URL')
    .option('--machine <module>', 'replay and run this state machine, if the cluster runs one')
    .option('--data-dir <dir>', 'keep the copy here; restart it with `kimberlite dev --data-dir`')
    .option('--base-port <port>', "set the first node's client port", wholeNumber('--base-port', 1, 65_500), 8001)
    .option('--hold', 'run no timer or started action until `kimberlite work release`')
    .action(async (path: string | undefined, flags: ForkFlags) => {
      process.exitCode = await runFork(context, await backupLocation(context, path, flags), flags);
    });
  examples(command, [
    ['try commands on a copy', 'kimberlite fork .kimberlite/node-0'],
    ['inspect the data at an earlier position', 'kimberlite fork .kimberlite/node-0 --at 4711'],
    ['inspect a backup at an earlier time', 'kimberlite fork backup-today --at 2026-01-31T08:00Z'],
    ["run a copy of a cluster's archive", 'kimberlite fork --cluster cluster --hold'],
    ['inspect an archive just before a deletion', 'kimberlite fork archive --before 4712'],
  ]);
}
