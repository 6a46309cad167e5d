import { randomUUID } from 'node:crypto';
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { type Restored, type RestoreOptions, restoreNodes } from '@kimberlite/backup';
import { configKeys, flagOf, isLoopback } from '@kimberlite/node';
import { UsageFailure } from '@kimberlite/tooling';
import { type Context, printJson } from '../context.ts';
import { clientEndpoints, clusterFiles, type ClusterPlan, nodeConfig } from '../init/cluster-files.ts';
import { basePortDefault, checkLayout, dataDirDefault, newClusterId } from '../init/init-options.ts';
import { filesOfNode, nextSteps } from '../init/next-steps.ts';
import type { ConfigValues } from '../init/node-config.ts';
import { machineFrom } from '../machine-option.ts';
import type { NodeFlags } from '../node-process.ts';
import { listOf, parseClusterId } from '../security/arguments.ts';
import { fileNames } from '../security/credential-files.ts';
import { type NewFile, refuseExisting, writeNewFiles } from '../security/new-files.ts';
import { line } from '../terminal.ts';
import { isNodeKey, readOldCluster } from './old-cluster.ts';
import { restoreSummary } from './restore-summary.ts';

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
    else settings[key] = moduleKeys.includes(key) ? resolve(context.directory, given) : given;
  }
  return settings;
}

function planOf(flags: ClusterFlags & NodeFlags, old: ConfigValues, given: ConfigValues): ClusterPlan {
  const { hosts, zones, basePort = basePortDefault, clusterId, dataDir = dataDirDefault } = flags;
  // The new hosts may be in other zones.
  const kept = [old['primaryZones'] ?? []].flat().filter((zone) => zones?.includes(zone));
  const { primaryZones: _, ...others } = old;
  const { allowedHosts, allowedOrigins, ...settings }: ConfigValues = {
    ...others,
    ...(kept.length > 0 && { primaryZones: kept }),
    ...given,
  };
  const extraHosts = [...new Set([flags.extraHosts ?? [], allowedHosts ?? []].flat())];
  return {
    clusterId: typeof clusterId === 'string' ? parseClusterId(clusterId) : newClusterId(),
    hosts,
    basePort,
    dataDir: String(dataDir),
    settings,
    ...(zones && { zones }),
    ...(extraHosts.length > 0 && { extraHosts }),
    ...(allowedOrigins !== undefined && { allowedOrigins: [allowedOrigins].flat() }),
  };
}

/** Where a node's data is written, relative to `--out`. It is also the default `dataDir`. */
const dataOf = (replica: number): string => posix.join(dataDirDefault, `node-${replica}`);

/** The data gets its name once it is complete, and the configurations come last, so that no node starts on a part. */
async function writeCluster(
  directory: string,
  newFiles: readonly NewFile[],
  restore: (data: string) => Promise<Restored>,
): Promise<{ readonly restored: Restored; readonly files: readonly string[] }> {
  let data = join(directory, `unfinished-${randomUUID()}`);
  try {
    const restored = await restore(data);
    renameSync(data, join(directory, dataDirDefault));
    data = join(directory, dataDirDefault);
    return { restored, files: writeNewFiles(directory, newFiles) };
  } catch (error) {
    if (existsSync(data)) rmSync(data, { recursive: true });
    throw error;
  }
}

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
  const plan = planOf(flags, old?.settings ?? {}, flagSettings(context, flags));
  checkLayout(context, plan);
  const newFiles = await clusterFiles(plan, old?.keys);
  // Before the replay, which can take minutes.
  refuseExisting(directory, [...newFiles.map(({ name }) => name), dataDirDefault]);
  const module = plan.settings?.['machine'];
  const machine = await machineFrom(context, module === undefined ? undefined : resolve(oldDirectory, String(module)));
  const { restored, files } = await writeCluster(directory, newFiles, (data) => {
    const configs = plan.hosts.map((_, n) => ({ ...nodeConfig(plan, n), dataDir: join(data, `node-${n}`) }));
    return restoreNodes(sources, configs, { ...options, machine });
  });
  if (flags.json === true) {
    const { clusterId, hosts } = plan;
    const nodes = hosts.map((host, replica) => ({ replica, host, files: filesOfNode(replica), data: dataOf(replica) }));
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

function dataLines({ hosts, dataDir, settings = {} }: ClusterPlan): readonly string[] {
  const width = Math.max(...hosts.map((host) => host.length));
  const isInPlace = dataDir === dataDirDefault && hosts.every(isLoopback);
  const copies = hosts.map((host, replica) => {
    const target = posix.join(dataDir, `node-${replica}`);
    return `  ${host.padEnd(width)}  ${dataOf(replica)}${target === dataOf(replica) ? '' : `, as ${target}`}${posix.isAbsolute(target) ? '' : ' beside those files'}`;
  });
  return [
    ...(isInPlace ? [] : ['It also needs its own data directory, owned by the user that runs it:', ...copies]),
    ...moduleKeys.flatMap((key) => (key in settings ? `Each node needs its ${key} module at ${settings[key]}.` : [])),
  ];
}

const credentialLines = (isReused: boolean): readonly string[] => [
  isReused
    ? `The old ${fileNames.ca} stays valid, and so do tokens without an audience. The old node certificates and ${fileNames.adminToken} are refused.`
    : `The old cluster's certificates and tokens are refused. To keep its CA, tokens and settings, restore with --reuse.`,
  'Restart the applications, repeat recent token revocations, and archive the new cluster in a new place.',
];
