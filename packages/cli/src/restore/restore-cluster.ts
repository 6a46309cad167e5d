import { join, posix, resolve } from 'node:path';
import { restoreNodes, type RestoreOptions } from '@kimberlite/backup';
import { configKeys, flagOf, isLoopback } from '@kimberlite/node';
import {
  clientEndpoints,
  clusterFiles,
  type ClusterPlan,
  type ConfigValues,
  dataDirDefault,
  dataDirOf,
  fileNames,
  isNodeKey,
  layoutOf,
  newClusterId,
  nodeConfig,
  type OldCluster,
  ownFilesIn,
  readOldCluster,
  withOwnSettings,
} from '@kimberlite/operations';
import { UsageFailure } from '@kimberlite/tooling';
import { type Context, printJson } from '../context.ts';
import { checkLayout } from '../init/init-options.ts';
import { filesOfNode, nextSteps } from '../init/next-steps.ts';
import { machineFrom } from '../machine-option.ts';
import type { NodeFlags } from '../node-process.ts';
import { listOf, parseClusterId } from '../security-arguments.ts';
import { line } from '../terminal.ts';
import { restoreSummary, warningOfIdleRelease } from './restore-summary.ts';
import { writeCluster } from './write-cluster.ts';

export interface ClusterFlags extends Pick<ClusterPlan, 'hosts' | 'extraHosts' | 'zones'> {
  readonly out: string;
  readonly basePort?: number;
  readonly reuse?: string;
  readonly json?: boolean;
}

const moduleKeys = ['machine', 'functions'];

/** The configuration keys that were given as flags. They apply to every node. */
function flagSettings(context: Context, flags: NodeFlags): ConfigValues {
  if (flags.config !== undefined) {
    throw new UsageFailure('--hosts writes new configurations, and --config restores one node. Pass one of them.');
  }
  const settings: Record<string, ConfigValues[string]> = {};
  for (const { key, kind } of configKeys) {
    const given = flags[key];
    if (typeof given !== 'string' || key === 'clusterId' || key === 'dataDir') continue;
    if (isNodeKey(key)) {
      throw new UsageFailure(`${flagOf(key)} cannot be used with --hosts. Edit each node's configuration afterwards.`);
    }
    if (kind === 'list') settings[key] = listOf(flagOf(key))(given);
    else settings[key] = [...moduleKeys, 'site'].includes(key) ? resolve(context.directory, given) : given;
  }
  return settings;
}

function planOf(context: Context, flags: ClusterFlags & NodeFlags, old: OldCluster | undefined): ClusterPlan {
  const { hosts, clusterId } = flags;
  const given = flagSettings(context, flags);
  const warn = (text: string): void => line(context.terminal.err, `warning: ${text}`);
  const layout = layoutOf({ ...flags, dataDir: flags['dataDir']?.toString() }, old?.nodes ?? [], warn);
  // Do not keep the webhook, because the restore may be a rehearsal, which must not send alerts.
  if (old?.nodes.some(({ values }) => 'webhookFile' in values) && !('webhookFile' in given))
    warn('the restored cluster sends no warnings. If it replaces the old one, set webhookFile again.');
  const { primaryZones = [], webhookFile: _, ...others } = old?.settings ?? {};
  const kept = [primaryZones].flat().filter((zone) => layout.zones?.includes(zone));
  const dropped = [primaryZones].flat().filter((zone) => !kept.includes(zone));
  if (dropped.length > 0 && !('primaryZones' in given))
    warn(`primaryZones no longer has ${dropped.join(', ')}, where no new host is. Set it with --primary-zones.`);
  const { allowedHosts, allowedOrigins, ...settings }: ConfigValues = {
    ...others,
    ...(kept.length > 0 && { primaryZones: kept }),
    ...given,
  };
  const extraHosts = [...new Set([flags.extraHosts ?? [], allowedHosts ?? []].flat())];
  const plan = {
    clusterId: typeof clusterId === 'string' ? parseClusterId(clusterId) : newClusterId(),
    hosts,
    settings,
    ...layout,
    ...(extraHosts.length > 0 && { extraHosts }),
    ...(allowedOrigins !== undefined && { allowedOrigins: [allowedOrigins].flat() }),
  };
  return old === undefined ? plan : withOwnSettings(plan, old, given, warn);
}

/** Where a node's data is written, relative to `--out`. It is also the default `dataDir`. */
const dataOf = (replica: number): string => posix.join(dataDirDefault, `node-${replica}`);

/** Does what `init` does, and restores every node's data beside its configuration. */
export async function restoreCluster(
  context: Context,
  sources: readonly string[],
  flags: ClusterFlags & NodeFlags,
  options: Omit<RestoreOptions, 'machine'>,
): Promise<void> {
  const directory = resolve(context.directory, flags.out);
  const oldDirectory = resolve(context.directory, flags.reuse ?? '');
  const old = flags.reuse === undefined ? undefined : readOldCluster(oldDirectory);
  const plan = planOf(context, flags, old);
  checkLayout(context, plan);
  const newFiles = await clusterFiles(plan, old?.keys);
  const module = plan.settings?.['machine'];
  const machine = await machineFrom(context, module === undefined ? undefined : resolve(oldDirectory, String(module)));
  const { restored, files } = await writeCluster(directory, newFiles, (data) => {
    const configs = plan.hosts.map((_, n) => ({ ...nodeConfig(plan, n), dataDir: join(data, `node-${n}`) }));
    return restoreNodes(sources, configs, warningOfIdleRelease(configs, { ...options, machine }));
  });
  if (flags.json === true) {
    const { clusterId, hosts } = plan;
    const nodes = hosts.map((host, replica) => ({
      replica,
      host,
      files: filesOfNode(plan, replica),
      data: dataOf(replica),
    }));
    const endpoints = clientEndpoints(plan);
    return printJson(context, { ok: true, clusterId, directory, endpoints, files, nodes, ...restored });
  }
  const lines = [
    ...restoreSummary(restored, options.until !== undefined),
    '',
    ...nextSteps(plan, directory, { type: 'restored', dataLines: dataLines(plan) }),
    '',
    ...credentialLines(old !== undefined),
  ];
  for (const text of lines) line(context.terminal.out, text);
}

function dataLines(plan: ClusterPlan): readonly string[] {
  const { hosts, settings = {} } = plan;
  const width = Math.max(...hosts.map((host) => host.length));
  const isInPlace = hosts.every((host, replica) => isLoopback(host) && dataDirOf(plan, replica) === dataOf(replica));
  const copies = hosts.map((host, replica) => {
    const target = dataDirOf(plan, replica);
    return `  ${host.padEnd(width)}  ${dataOf(replica)}${target === dataOf(replica) ? '' : `, as ${target}`}${posix.isAbsolute(target) ? '' : ' beside those files'}`;
  });
  const heading = 'It also needs its own data directory, owned by the user that runs it. Move an old one away first:';
  return [
    ...(isInPlace ? [] : [heading, ...copies]),
    ...moduleKeys.flatMap((key) => (key in settings ? `Each node needs its ${key} module at ${settings[key]}.` : [])),
    ...('site' in settings ? [`Each node needs its site at ${settings['site']}.`] : []),
    ...new Set(
      plan.ownSettings
        ?.flatMap(ownFilesIn)
        .map(([key, path]) => `${key} stays your own file, ${path}. Check that the host has its current version.`),
    ),
  ];
}

const credentialLines = (isReused: boolean): readonly string[] => [
  isReused
    ? `The old ${fileNames.ca} stays valid, and so do tokens without an audience. The old node certificates and ${fileNames.adminToken} are refused.`
    : `The old cluster's certificates and tokens are refused, and a deployed application needs its old settings. To keep its CA, tokens and settings, restore with --reuse.`,
  'Restart the applications, repeat token revocations that the backup lacks, and archive the new cluster in a new place.',
];
