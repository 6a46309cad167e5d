import { resolve } from 'node:path';
import { restoreNode } from '@kimberlite/backup';
import type { Command } from 'commander';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { machineFrom } from '../machine-option.ts';
import { configFrom, type NodeFlags } from '../node-process.ts';
import { type TargetFlags, targetOf, withTarget } from '../target-flags.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { withConfigFlags } from './start.ts';

type Flags = NodeFlags & TargetFlags & { readonly json?: boolean };

export function addRestore(program: Command, context: Context): void {
  const command = withConfigFlags(withTarget(withJson(program.command('restore'))))
    .summary('create a new cluster from a backup')
    .description(
      'Initialize one node of a new cluster from a backup. Run this for each node with the same backup, then start them all.\n' +
        'The new cluster needs its own clusterId, so that it refuses clients of the old cluster: they may have seen writes\n' +
        'that the backup lacks.',
    )
    .argument('<backup>', 'restore this backup or archive, or the data directory of a stopped node')
    .action((path: string, flags: Flags) => restore(context, path, flags));
  examples(command, [
    ['restore one node; repeat on each machine', 'kimberlite restore backup-today --config node-0.yaml'],
    ['undo the command at a position', 'kimberlite restore archive --before 4712 --config node-0.yaml'],
    ['generate a new clusterId', `node -p "crypto.randomBytes(16).toString('hex')"`],
  ]);
}

async function restore(context: Context, path: string, flags: Flags): Promise<void> {
  const { at: _at, before: _before, unchecked, ...nodeFlags } = flags;
  const until = targetOf(flags);
  const { config } = configFrom(context, nodeFlags);
  const { dataDir, replica, clusterId } = config;
  const machine = await machineFrom(context, config.machine);
  const options = { until, unchecked, machine, reporter: terminalReporter(context.terminal) };
  const restored = await restoreNode(resolve(context.directory, path), config, options);
  if (flags.json === true) return printJson(context, { ok: true, dataDir, clusterId, replica, ...restored });
  const { op, stateHash } = restored;
  line(
    context.terminal.out,
    `${dataDir} is ready for replica ${replica} of cluster ${clusterId}: op ${op}, state hash ${stateHash}.`,
  );
  // Backups of several nodes differ, and nodes that begin differently refuse each other.
  const same = until === undefined ? 'this same backup' : 'this same backup and target';
  if (config.replicas.length > 1) line(context.terminal.out, `Restore the other nodes with ${same}.`);
}
