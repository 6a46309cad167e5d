import { posix } from 'node:path';
import { describeGap, findArchive, type FoundArchive, type StoreAccess } from '@kimberlite/backup';
import { CliFailure, fail } from '@kimberlite/tooling';
import { reportFindings } from '../checks/finding.ts';
import { type ClusterFacts, judge } from '../checks/judge.ts';
import { type Candidate, surveyHosts } from '../checks/survey.ts';
import { type Host, layout } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { Messages } from '../messages.ts';
import { listenersOf } from './checks.ts';
import { isMountPoint } from './data-directory.ts';
import type { DraftDirectory } from './draft.ts';
import type { HostFacts } from './model.ts';
import { dataDirOf } from './node-files.ts';
import type { Ports } from './ports.ts';
import type { Until } from './restore-source.ts';
import { readSecrets, secretsName } from './secret-store.ts';

/** A host of the restored cluster, and what it holds now. */
export interface RestoreTarget {
  readonly host: Host;
  readonly address: string;
  /** The settings for the node.yaml of the host's new node. */
  readonly config: ConfigValues;
  readonly facts: HostFacts;
  /** The data directories of its old node and of its new one, if they hold files. */
  readonly occupied: readonly string[];
  /** The directory in which the restore is built, on the data directory's disk. No node ever runs on it. */
  readonly workDir: string;
  readonly isRunning: boolean;
}

export async function examine(ports: Ports, host: Host, address: string, config: ConfigValues): Promise<RestoreTarget> {
  const control = ports.control(host);
  const [dataDir, facts] = [dataDirOf(config), await control.facts(dataDirOf(config))];
  const former = dataDirOf(facts.config ?? config);
  const hasFormerData = former !== dataDir && (await control.facts(former)).hasData;
  const workDir = posix.join(
    (await isMountPoint(host, dataDir)) ? dataDir : posix.dirname(dataDir),
    'unfinished-restore',
  );
  const occupied = [...(hasFormerData ? [former] : []), ...(facts.hasData ? [dataDir] : [])];
  return {
    host,
    address,
    config,
    facts,
    occupied,
    workDir,
    isRunning: (await control.serviceFacts(layout.node.unit)).isActive,
  };
}

/** The size of the files in which a host's node keeps its state. 0 if it has none, or cannot be reached. */
async function stateBytesOn(ports: Pick<Ports, 'control'>, host: Host): Promise<number> {
  try {
    const { config } = await ports.control(host).facts(undefined);
    if (config === null) return 0;
    const { stdout } = await host.run([
      'find',
      '-H',
      dataDirOf(config),
      '-maxdepth',
      '1',
      '-name',
      '*.pack',
      '-printf',
      '%s\\n',
    ]);
    return stdout.split('\n').reduce((sum, size) => sum + Number(size), 0);
  } catch (error) {
    if (error instanceof CliFailure) return 0;
    throw error;
  }
}

/**
 * Estimates the size of the restored state. The base may be a day old, and the log after it may add data or only change
 * it. What the old cluster's hosts hold shows which, if any of them is left.
 */
export async function estimateState(
  ports: Pick<Ports, 'control'>,
  oldHosts: readonly Host[],
  { base, log }: ReturnType<FoundArchive['bytesFor']>,
): Promise<number> {
  const sizes = (await Promise.all(oldHosts.map((host) => stateBytesOn(ports, host)))).filter((bytes) => bytes > 0);
  return sizes.length === 0 ? base : Math.max(base, Math.min(base + log, ...sizes));
}

/** Checks the hosts as `up` will, but while the old cluster can still go on. */
export async function checkHosts(
  targets: readonly RestoreTarget[],
  { archive, restoredBytes = 0 }: Pick<ClusterFacts, 'archive' | 'restoredBytes'>,
  messages: Messages,
): Promise<void> {
  const candidates = targets.map(({ host, address, config, facts, workDir, isRunning }): Candidate => {
    // Leave the ports of an installed node alone, because systemd may be restarting it.
    const isTaken = facts.config !== null;
    const listeners = (listenersOf(config) ?? []).map((each) => ({ isTaken, ...each }));
    const state = isRunning ? 'troubled' : 'fresh';
    return { host, address, nodePath: facts.nodePath, dataDir: dataDirOf(config), workDir, state, listeners };
  });
  const cluster = { isHealthy: false, dataBytes: restoredBytes, archive, restoredBytes };
  reportFindings(judge(await surveyHosts(candidates, []), cluster), messages);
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

/**
 * Whether an archiver has written to the archive since it was found. That reveals a cluster that runs where this machine
 * cannot reach it.
 */
export async function isWritten({ location, pulse }: FoundArchive, access: StoreAccess): Promise<boolean> {
  const now = await findArchive(location, access);
  return now !== null && now.pulse !== null && now.pulse !== pulse;
}

export async function refuseWrittenArchive(archive: FoundArchive, access: StoreAccess): Promise<void> {
  if (!(await isWritten(archive, access))) return;
  throw stillRunning(
    `an archiver writes to ${archive.location}`,
    'Stop its nodes and archivers, or use the copy of the directory that lists their hosts. To only try a restore, add --rehearse.',
  );
}

const setAsideAdvice =
  'To repair the cluster, run `kimberlite cluster up`. To replace it by its backup, add --set-aside, which stops it and keeps its data on the hosts. To only try a restore on other hosts, add --rehearse.';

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
