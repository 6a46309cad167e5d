import { isUrl, type RestoreOptions, restoreNodes } from '@kimberlite/backup';
import { checkSecurityFiles, flagOf } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type BackupFlags, backupLocation, withBackupSource } from '../backup-location.ts';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { layoutOptions } from '../init/init-options.ts';
import { machineFrom } from '../machine-option.ts';
import { configFrom, type NodeFlags } from '../node-process.ts';
import { type ClusterFlags, restoreCluster } from '../restore/restore-cluster.ts';
import { restoreSummary, warningOfIdleRelease } from '../restore/restore-summary.ts';
import { type TargetFlags, targetOf, withTarget } from '../target-flags.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { withConfigFlags } from './start.ts';

type Flags = NodeFlags &
  TargetFlags &
  BackupFlags &
  Partial<ClusterFlags> & { readonly hold?: boolean; readonly rehearsal?: boolean };

export function addRestore(program: Command, context: Context): void {
  const command = program
    .command('restore')
    .summary('create a new cluster from a backup')
    .description(
      "Create a new cluster from a backup, or from the data directories of a lost cluster's surviving nodes.\n" +
        "With --hosts, write what `init` writes, and each node's data. Flags for keys that all nodes share go into every\n" +
        "configuration, and --data-dir is the parent of each node's directory. With --config, restore that one node.\n" +
        'The new cluster has its own clusterId, so that it refuses clients of the old cluster: they may have seen writes\n' +
        'that the backup lacks.',
    )
    .argument('[backup...]', 'restore the most advanced of these backups, archives and data directories')
    .option('--hold', 'run no timer or started action until `kimberlite work release`')
    .option('--rehearsal', 'make a throwaway copy: forget tenant moves, and read nothing after the target')
    .action((paths: string[], flags: Flags) => restore(context, paths, flags));
  for (const option of Object.values(layoutOptions)) command.addOption(option());
  command.option(
    '--reuse <dir>',
    "keep the CA, signing key, layout and settings in the old cluster's directory from `init`",
  );
  examples(withConfigFlags(withBackupSource(withTarget(withJson(command)))), [
    ['restore a cluster', 'kimberlite restore archive --hosts db-0,db-1,db-2 --reuse cluster --out restored'],
    [
      'undo the command at a position',
      'kimberlite restore archive --before 4712 --hosts db-0,db-1,db-2 --out restored',
    ],
    ['recover from a lost quorum', 'kimberlite restore node-3 node-4 --hosts db-0,db-1,db-2 --out restored'],
    ['restore one node; repeat on each machine', 'kimberlite restore backup-today --config node-0.yaml'],
  ]);
}

async function restore(context: Context, paths: readonly string[], flags: Flags): Promise<void> {
  const {
    at: _at,
    before: _before,
    hold,
    rehearsal,
    unchecked,
    cluster: _cluster,
    keyFile: _key,
    spoolDir: _spool,
    metadataCredentials: _metadata,
    ...rest
  } = flags;
  const named = paths.length > 0 ? paths : [undefined];
  const located = await Promise.all(named.map((path) => backupLocation(context, path, flags)));
  const options = {
    until: targetOf(flags),
    hold,
    isRehearsal: rehearsal,
    unchecked,
    // Prefer the access settings of a source in a bucket, because a local path's lack the bucket's endpoint and
    // credentials.
    access: (located.find(({ location }) => isUrl(location)) ?? located[0])?.access,
    reporter: terminalReporter(context.terminal),
  };
  if (paths.length > 1 && options.until !== undefined) {
    throw new UsageFailure('--at and --before need one backup. Pass the one that holds that state.');
  }
  const sources = located.map(({ location }) => location);
  const { hosts, out } = flags;
  if (hosts !== undefined && out !== undefined)
    return restoreCluster(context, sources, { ...rest, hosts, out }, options);
  const stray = [...Object.keys(layoutOptions), 'reuse'].find((key) => flags[key] !== undefined);
  if (stray !== undefined)
    throw new UsageFailure(`${flagOf(stray)} restores a whole cluster. Pass both --hosts and --out.`);
  return restoreOneNode(context, sources, rest, options);
}

async function restoreOneNode(
  context: Context,
  sources: readonly string[],
  flags: NodeFlags,
  options: Omit<RestoreOptions, 'machine'>,
): Promise<void> {
  const { out, err } = context.terminal;
  const { config } = configFrom(context, flags);
  const { dataDir, replica, clusterId } = config;
  const machine = await machineFrom(context, config.machine);
  const restored = await restoreNodes(sources, [config], warningOfIdleRelease([config], { ...options, machine }));
  for (const { severity, message } of checkSecurityFiles(config)) {
    if (severity !== 'error') continue;
    line(err, `warning: the node will not start: ${message}`);
    line(err, "The old cluster's certificates are refused. Issue new ones with `kimberlite cert create --config`.");
  }
  if (flags['json'] === true) return printJson(context, { ok: true, dataDir, clusterId, replica, ...restored });
  const { op, stateHash } = restored;
  line(out, `${dataDir} is ready for replica ${replica} of cluster ${clusterId}: op ${op}, state hash ${stateHash}.`);
  for (const text of restoreSummary(restored, options.until !== undefined)) line(err, text);
  if (config.authKeys !== undefined) {
    line(err, 'Tokens for the old cluster id, such as admin.token, are refused; see `kimberlite token create`.');
  }
  // Every node must be restored from the same backup. Backups of different nodes differ, and nodes that start from
  // different states refuse each other.
  const same = options.until === undefined ? 'this same backup' : 'this same backup and target';
  if (config.replicas.length > 1) line(out, `Restore the other nodes with ${same}.`);
}
