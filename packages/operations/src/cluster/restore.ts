import { findArchive, type FoundArchive, type Restored, type StoreAccess } from '@kimberlite/backup';
import { assert, protocolVersion } from '@kimberlite/base';
import { CliFailure, fail, reportOf, UsageFailure } from '@kimberlite/tooling';
import { type ClusterLock, type Host, installBuild, isUnreachable, layout, ownBuild } from '../hosts/index.ts';
import type { Messages } from '../messages.ts';
import { addressOf, resolveAddresses } from './addresses.ts';
import { archiveAccessOf } from './archive-access.ts';
import { DraftDirectory } from './draft.ts';
import { knownHostAt } from './known-hosts.ts';
import type { NodeEntry } from './model.ts';
import { readEntries, readEntry } from './node-entries.ts';
import type { Ports } from './ports.ts';
import { readRecord } from './record.ts';
import * as checks from './restore-checks.ts';
import { successorFiles } from './restore-files.ts';
import { isStaged, placeStaged, replayOn, targetText } from './restore-host.ts';
import { type RestoreMarker, switchDirectory, writeMarker } from './restore-marker.ts';
import { archivesOfLine, chooseArchive, endOf, namedArchive, storeAccessOf, type Until } from './restore-source.ts';
import { allEnded, warningOnce } from './session.ts';
import { SpecFile } from './spec-file.ts';
import { type ClusterSpec, specName } from './spec.ts';
import { sshPorts } from './ssh-ports.ts';
import { clusterUp, type UpOptions } from './up.ts';
import { chooseBuild } from './upgrade.ts';
import { forgetNode, setDataAside, stopUnits } from './vacate.ts';

// A restore has four parts. Each host restores the archive beside its data directory. The cluster's directory switches
// to a new cluster id. Each host moves the restored data into place. Then `up` starts the cluster as it does a new one.

export interface ClusterRestoreOptions extends Pick<UpOptions, 'env' | 'messages' | 'confirm'> {
  readonly directory: string;
  /** Replaces the hosts that cluster.yaml lists. */
  readonly hosts?: readonly string[] | undefined;
  /**
   * The location of the archive to restore.
   * @default the archive that covers the requested time or position, or the newest one if neither is given
   */
  readonly from?: string | undefined;
  readonly until?: Until;
  /** Stops what is left of the old cluster, and renames its data directories. */
  readonly setAside?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface ClusterRestoreResult {
  readonly clusterId: string;
  readonly restored: Restored;
}

/** How long to watch the archive for signs of a running archiver, which renews its lease twice in this time. */
const silenceMs = 10_000;

const units = [layout.archiver.unit, layout.node.unit];

/** Restores a cluster from its archive onto the hosts, and starts it. Returns null after a dry run. */
export async function clusterRestore(options: ClusterRestoreOptions): Promise<ClusterRestoreResult | null> {
  const { env, hosts } = options;
  const directory = new DraftDirectory(options.directory);
  if (!directory.has(specName))
    throw new UsageFailure(
      `${directory.file(specName)} does not exist. Pass the lost cluster's directory as --cluster.`,
    );
  checks.requireSecrets(directory);
  const earlier = switchDirectory(directory);
  const file = new SpecFile(directory, hosts && [{ flag: '--hosts', path: ['hosts'], value: hosts, replaces: true }]);
  const ports = sshPorts(directory, env);
  const purpose = 'cluster restore';
  let marker: RestoreMarker | null;
  try {
    await resolveAddresses(file, readEntries(directory), ports);
    const lock = await ports.lock(
      file.spec.hosts.map(({ ssh }) => ports.host(ssh)),
      { purpose },
    );
    marker = await new Restore({ options, directory, spec: file.spec, ports, lock }).run(earlier).finally(lock.release);
  } finally {
    await ports.close();
  }
  if (marker === null) return null;
  const { observation } = await clusterUp({
    directory: directory.path,
    env,
    messages: options.messages,
    purpose,
    confirm: async () => true,
  }).catch(
    adding('The hosts have the restored data, with due work held. `kimberlite cluster up` finishes the restore.'),
  );
  return { clusterId: observation.clusterId, restored: marker.restored };
}

/** Rethrows a failure with further advice. */
const adding =
  (advice: string) =>
  (error: unknown): never => {
    throw error instanceof CliFailure ? new CliFailure(error.report, advice) : error;
  };

interface Setting {
  readonly options: ClusterRestoreOptions;
  readonly directory: DraftDirectory;
  readonly spec: ClusterSpec;
  readonly ports: Ports;
  readonly lock: ClusterLock;
}

interface Source {
  readonly access: StoreAccess;
  readonly archive: FoundArchive;
  /** The archive of the cluster that ran last. */
  readonly newest: FoundArchive;
  readonly clusterIds: readonly string[];
}

/** The parts of a restore that precede `up`. */
class Restore {
  private readonly setting: Setting;
  private readonly messages: Messages;

  constructor(setting: Setting) {
    this.setting = setting;
    this.messages = warningOnce(setting.options.messages);
  }

  async run(earlier: RestoreMarker | null): Promise<RestoreMarker | null> {
    const { options, directory, spec, lock } = this.setting;
    const down = [...lock.unreachable.values()].map(({ message }) => message);
    if (down.length > 0)
      throw fail(
        'HostUnreachable',
        ['A restore needs all of its hosts.', ...down].join('\n'),
        'Start them, or name others with --hosts.',
      );
    const request = JSON.stringify([spec.hosts.map(addressOf).toSorted(), options.from, options.until]);
    const continues = earlier?.request === request && (await this.canContinue());
    if (continues) this.messages.info('An interrupted restore has already read the archive, and only needs to finish.');
    const marker = continues ? earlier : await this.begin(request);
    if (marker === null || options.dryRun === true) return null;
    await allEnded((await this.targetsOf(readEntries(directory))).map((target) => this.place(target)));
    writeMarker(directory, { ...marker, isPlaced: true });
    return marker;
  }

  private hostAt(ssh: string): Host {
    return this.setting.lock.guard(this.setting.ports.host(ssh));
  }

  private targetsOf(entries: readonly NodeEntry[]): Promise<checks.RestoreTarget[]> {
    const { spec, ports } = this.setting;
    return Promise.all(
      spec.hosts.map((listed) => {
        const entry = entries.find(({ address }) => address === addressOf(listed));
        assert(entry !== undefined, 'a restore gives each listed host a node');
        const { clusterId = '', replica = '', replicas = [], dataDir = '' } = entry.base;
        const config = { ...entry.base, ...spec.settings, ...listed.settings, clusterId, replica, replicas, dataDir };
        return checks.examine(ports, this.hostAt(listed.ssh), config);
      }),
    );
  }

  /** Whether every host still has what the interrupted restore gave it. */
  private async canContinue(): Promise<boolean> {
    const { directory, spec } = this.setting;
    const entries = readEntries(directory);
    if (!spec.hosts.every((host) => entries.some(({ address }) => address === addressOf(host)))) return false;
    const hasData = async ({ host, config, facts }: checks.RestoreTarget): Promise<boolean> =>
      (facts.hasData && facts.record?.clusterId === config['clusterId']) || isStaged(host, config);
    return (await Promise.all((await this.targetsOf(entries)).map(hasData))).every(Boolean);
  }

  /** Checks everything, restores the archive on each host, and switches the directory. Null after a dry run. */
  private async begin(request: string): Promise<RestoreMarker | null> {
    const { options, directory, spec, lock } = this.setting;
    const entries = readEntries(directory);
    const source = await this.findSource(entries);
    chooseBuild({
      pins: undefined,
      version: spec.version,
      own: { id: ownBuild().id, protocol: protocolVersion },
      protocolInForce: 0,
    });
    const pending = await successorFiles(directory, entries, spec.hosts.map(addressOf), this.messages);
    const next = new DraftDirectory(directory.path);
    next.write(...pending.files);
    const targets = await this.targetsOf(spec.hosts.map((_, replica) => readEntry(next, `node-${replica}.yaml`)));
    checks.refuseForeignHosts(targets, source.clusterIds);
    const answers = await this.oldClusterAnswers();
    if (options.setAside !== true) checks.refuseOccupiedHosts(targets, answers);
    const isRunning = answers || targets.some((target) => target.isRunning);
    if (!isRunning) await this.expectSilent(source, silenceMs);

    const former = entries
      .filter(({ address }) => !spec.hosts.some((host) => addressOf(host) === address))
      .map(({ address }) => knownHostAt(directory, address).ssh);
    this.showPlan(source, targets, isRunning, former);
    if (options.dryRun === true) return null;
    if (!(await options.confirm())) throw fail('Declined', 'Nothing was changed.');
    const hasOldData = isRunning || targets.some(({ occupied }) => occupied.length > 0);
    const restored = await this.replay(source, targets, answers ? former : []).catch(
      adding(
        hasOldData
          ? 'The old data is untouched, and `kimberlite cluster up` starts its nodes again.'
          : 'Correct that, and run the command again.',
      ),
    );
    this.messages.info(`All hosts have restored position ${restored.position} (${restored.time})`);
    lock.assertHeld();
    writeMarker(directory, { request, restored, pending, isPlaced: false });
    return switchDirectory(directory);
  }

  private async findSource([entry]: readonly NodeEntry[]): Promise<Source> {
    const { directory, spec, options } = this.setting;
    const { from, until, env } = options;
    if (entry === undefined || spec.backup === undefined) {
      const problem =
        entry === undefined
          ? `${directory.path} has no node-N.yaml.`
          : `${directory.file(specName)} names no \`backup\`.`;
      throw fail(
        'NoSuchBackup',
        problem,
        'For other backups and for surviving data directories, use `kimberlite restore`.',
      );
    }
    const clusterId = String(entry.base['clusterId']);
    const access = await storeAccessOf(archiveAccessOf(directory, spec.backup.to, clusterId, env), this.messages);
    const line =
      from === undefined ? await archivesOfLine(spec.backup.to, clusterId, access) : [await namedArchive(from, access)];
    const archive = chooseArchive(line, until);
    checks.refuseUnreachableTarget(archive, until);
    const newest = chooseArchive(line, undefined);
    if (archive !== newest || !line.some(({ cluster }) => cluster === clusterId)) {
      this.messages.warn(
        `warning: ${archive.location} is the archive of an earlier cluster. The writes, sign-outs and revocations of later ones are not restored.`,
      );
    }
    return { access, archive, newest, clusterIds: [clusterId, ...line.map(({ cluster }) => cluster)] };
  }

  private async oldClusterAnswers(): Promise<boolean> {
    try {
      return typeof (await this.setting.ports.status([])) !== 'string';
    } catch (error) {
      if (reportOf(error).code === 'WrongCluster') return true;
      throw error;
    }
  }

  /**
   * Throws if an archiver is still writing to the archive. That reveals an old cluster that runs where this machine
   * cannot reach it.
   */
  private async expectSilent({ newest, access }: Source, waitMs: number): Promise<void> {
    if (newest.pulse !== null) await this.setting.ports.pause(waitMs);
    const now = await findArchive(newest.location, access);
    if (now === null || now.pulse === null || now.pulse === newest.pulse) return;
    throw checks.stillRunning(
      `an archiver writes to ${newest.location}`,
      'Stop its nodes and archivers, or use the copy of the directory that lists their hosts.',
    );
  }

  private showPlan(
    { archive }: Source,
    targets: readonly checks.RestoreTarget[],
    isRunning: boolean,
    former: readonly string[],
  ): void {
    const { directory, options } = this.setting;
    const { until } = options;
    const state = until === undefined ? 'the latest state' : `the state at ${targetText(until)}`;
    const steps = [
      ...(isRunning ? ['stop the running cluster'] : []),
      `install Kimberlite ${ownBuild().id}, with no rollback to another version`,
      `restore ${state} from ${archive.location}, which ends at ${endOf(archive)}`,
      ...targets.flatMap(({ host, occupied }) => occupied.map((path) => `${host.name}: set ${path} aside`)),
      `start a new cluster on ${targets.map(({ host }) => host.name).join(', ')}, with a new archive`,
    ];
    this.messages.info(`Plan to restore the cluster in ${directory.path}:`);
    for (const step of steps) this.messages.info(`  ${step}`);
    if (former.length > 0)
      this.messages.warn(
        `warning: wipe ${former.join(', ')}, or keep them off. Their nodes would serve the old data, and run its timers.`,
      );
  }

  private async stopFormerHost(ssh: string, clusterIds: readonly string[]): Promise<void> {
    const host = this.hostAt(ssh);
    try {
      const { config } = await this.setting.ports.control(host).facts(undefined);
      if (clusterIds.includes(String(config?.['clusterId']))) await stopUnits(host, ...units);
    } catch (error) {
      if (!isUnreachable(error)) throw error;
    }
  }

  private async replay(
    source: Source,
    targets: readonly checks.RestoreTarget[],
    former: readonly string[],
  ): Promise<Restored> {
    const { directory, options } = this.setting;
    const { messages } = this;
    const build = ownBuild();
    messages.info(`Installing Kimberlite ${build.id}`);
    await allEnded(targets.map(({ host }) => installBuild(host, build)));
    await allEnded([
      ...targets.map(({ host }) => stopUnits(host, ...units)),
      ...former.map((ssh) => this.stopFormerHost(ssh, source.clusterIds)),
    ]);
    if (await this.oldClusterAnswers())
      throw checks.stillRunning('a node answers on a host that ssh does not reach', 'Switch that host off.');
    const newest = (await findArchive(source.newest.location, source.access)) ?? source.newest;

    messages.info('Restoring the archive on each host');
    const usesMetadata = this.setting.spec.backup?.credentials === 'host-role';
    const replay = { directory, location: source.archive.location, until: options.until, usesMetadata, messages };
    const replays = targets.map(({ host, facts, config }) =>
      replayOn(host, { node: facts.nodePath, build: build.id }, config, replay),
    );
    await allEnded(replays);
    await this.expectSilent({ ...source, newest }, 0);
    const results = await Promise.all(replays);
    const states = results.map(({ op, stateHash }) => `op ${op}, state hash ${stateHash}`);
    if (results[0] !== undefined && new Set(states).size === 1) return results[0];
    const each = targets.map(({ host }, i) => `${host.name}: ${states[i]}`);
    throw fail(
      'CannotRestore',
      ['The hosts have restored different states.', ...each].join('\n'),
      'Check that they have the same settings, and reach the same store.',
    );
  }

  /**
   * Puts the restored data in place on a host. The staged directory is moved last, and a host without one is skipped,
   * so a repeated run never sets restored data aside.
   */
  private async place({ host, config, occupied }: checks.RestoreTarget): Promise<void> {
    const { directory, ports } = this.setting;
    if (!(await isStaged(host, config))) return;
    await stopUnits(host, ...units);
    for (const path of occupied) await setDataAside(host, path, this.messages);
    await forgetNode(host);
    const [revision = ''] = readRecord(directory).revisions;
    await ports
      .control(host)
      .writeRecord({ clusterId: String(config['clusterId']), revision, by: 'a restore', isFounded: false });
    await placeStaged(host, config);
  }
}
