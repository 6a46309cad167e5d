import { describeGap, type FoundArchive } from '@kimberlite/backup';
import { fail } from '@kimberlite/tooling';
import { type Host, layout } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { DraftDirectory } from './draft.ts';
import type { HostFacts } from './model.ts';
import { dataDirOf } from './node-files.ts';
import type { Ports } from './ports.ts';
import type { Until } from './restore-source.ts';
import { readSecrets, secretsName } from './secret-store.ts';

/** A host of the restored cluster, and what it holds now. */
export interface RestoreTarget {
  readonly host: Host;
  /** The settings for the node.yaml of the host's new node. */
  readonly config: ConfigValues;
  readonly facts: HostFacts;
  /** The data directories of its old node and of its new one, if they hold files. */
  readonly occupied: readonly string[];
  readonly isRunning: boolean;
}

export async function examine(ports: Ports, host: Host, config: ConfigValues): Promise<RestoreTarget> {
  const control = ports.control(host);
  const [dataDir, facts] = [dataDirOf(config), await control.facts(dataDirOf(config))];
  const former = dataDirOf(facts.config ?? config);
  const hasFormerData = former !== dataDir && (await control.facts(former)).hasData;
  if ((await host.run(['mountpoint', '-q', '--', dataDir])).code === 0) {
    const problem = `${dataDir} on ${host.name} is a mount point, so the restored data cannot take its place.`;
    throw fail('CannotRestore', problem, 'Mount the volume at its parent directory.');
  }
  const occupied = [...(hasFormerData ? [former] : []), ...(facts.hasData ? [dataDir] : [])];
  return { host, config, facts, occupied, isRunning: (await control.serviceFacts(layout.node.unit)).isActive };
}

/**
 * Throws if the directory lacks its file of secrets. The archive holds none, so the application would come back without
 * them.
 */
export function requireSecrets(directory: DraftDirectory): void {
  if (directory.has(secretsName)) return void readSecrets(directory);
  throw fail(
    'ConfigInvalid',
    `${directory.file(secretsName)} is missing.`,
    `Put it back, or copy ${layout.node.secrets} from an old host. To restore without secrets, create an empty file.`,
  );
}

/** Throws if a host belongs to an unrelated cluster. Not even `--set-aside` overrides that. */
export function refuseForeignHosts(targets: readonly RestoreTarget[], clusterIds: readonly string[]): void {
  for (const { host, facts } of targets) {
    const id = facts.config?.['clusterId'] ?? (facts.record?.isFounded ? facts.record.clusterId : undefined);
    if (id !== undefined && !clusterIds.includes(String(id)))
      throw fail('WrongCluster', `${host.name} belongs to another cluster, ${id}.`, 'Use an empty host.');
  }
}

export const stillRunning = (sign: string, fix: string): Error =>
  fail('ClusterRunning', `The cluster is still running: ${sign}.`, fix);

const setAsideAdvice =
  'To repair the cluster, run `kimberlite cluster up`. To replace it by its backup, add --set-aside, which stops it and keeps its data on the hosts.';

export function refuseOccupiedHosts(targets: readonly RestoreTarget[], answers: boolean): void {
  const running = targets.filter(({ isRunning }) => isRunning).map(({ host }) => host.name);
  if (running.length > 0) throw stillRunning(`its node is active on ${running.join(', ')}`, setAsideAdvice);
  if (answers) throw stillRunning('a node answers on one of its former hosts', setAsideAdvice);
  const held = targets.flatMap(({ host, occupied }) => occupied.map((path) => `${host.name} has data in ${path}.`));
  if (held.length > 0) throw fail('DirectoryNotEmpty', held.join('\n'), setAsideAdvice);
}

/**
 * Throws if the archive does not hold the target. If it ends in a gap, its latest state is known to be outdated, so the
 * operator must name that state explicitly.
 */
export function refuseUnreachableTarget({ expectTarget, gaps, location }: FoundArchive, until: Until): void {
  expectTarget(until);
  const open = gaps.find(({ beforeOp }) => beforeOp === null);
  if (until !== undefined || open === undefined) return;
  throw fail(
    'PositionInGap',
    `${location} has a ${describeGap(open)}.`,
    `To do without the later writes, add --at ${open.from}.`,
  );
}
