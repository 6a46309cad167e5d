import { resolve } from 'node:path';
import { shellWord } from '@kimberlite/operations';
import { clusterRestore, type ClusterRestoreOptions } from '@kimberlite/operations/cluster';
import type { Command } from 'commander';
import { confirm } from '../confirm.ts';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { restoreSummary } from '../restore/restore-summary.ts';
import { listOf } from '../security-arguments.ts';
import { type TargetFlags, targetOf, withMoment } from '../target-flags.ts';
import { line } from '../terminal.ts';

interface Flags extends TargetFlags, Pick<ClusterRestoreOptions, 'hosts' | 'from' | 'setAside' | 'dryRun'> {
  readonly cluster: string;
  readonly yes?: boolean;
  readonly json?: boolean;
}

async function restore(context: Context, flags: Flags): Promise<void> {
  const { terminal, env } = context;
  const info = (text: string): void => line(flags.json === true ? terminal.err : terminal.out, text);
  const directory = resolve(context.directory, flags.cluster);
  const result = await clusterRestore({
    ...flags,
    directory,
    until: targetOf(flags),
    env,
    messages: { info, warn: (text) => line(terminal.err, text) },
    confirm: async () => flags.yes === true || confirm(context, 'Restore the cluster?'),
  });
  if (flags.json === true)
    return printJson(context, {
      ok: true,
      outcome: result === null ? 'planned' : 'restored',
      directory,
      clusterId: result?.clusterId,
      ...result?.restored,
    });
  if (result === null) return info('This was a dry run: nothing was changed.');
  const cluster = `--cluster ${shellWord(flags.cluster)}`;
  const lines = [
    '',
    ...restoreSummary(result.restored, targetOf(flags) !== undefined),
    '',
    `The cluster is up with the new id ${result.clusterId}. Next:`,
    `  Review the due work:  kimberlite work list ${cluster}`,
    `  Let it run:           kimberlite work release ${cluster}`,
    `  Restart programs that were connected to the old cluster, and update your copy of ${directory}.`,
  ];
  for (const text of lines) info(text);
}

export function addClusterRestore(cluster: Command, context: Context): void {
  const command = cluster
    .command('restore')
    .summary('rebuild the cluster from its archive')
    .description(
      "Rebuild the cluster on empty hosts, from the cluster's directory and its bucket. Timers and started actions are held\n" +
        'until `kimberlite work release`. It overwrites no data and no archive, and is safe to interrupt and to repeat.',
    )
    .option('--cluster <dir>', "use this directory of the cluster's files", 'cluster')
    .option('--hosts <a,b,c>', 'replace the hosts of cluster.yaml by these ssh destinations', listOf('--hosts'))
    .action((flags: Flags) => restore(context, flags));
  withMoment(command)
    .option('--from <url>', 'read this s3:// archive (default: that of the cluster that ran at the target)')
    .option('--set-aside', 'stop what is left of the cluster, and keep its data beside the restored data')
    .option('--dry-run', 'show the plan, and change nothing')
    .option('--yes', 'apply the plan without asking on a terminal');
  examples(withJson(command), [
    ['come back on new hosts', 'kimberlite cluster restore --hosts db-3,db-4,db-5'],
    ['go back in time on the same hosts', 'kimberlite cluster restore --at 2026-01-31T12:00Z --set-aside'],
  ]);
}
