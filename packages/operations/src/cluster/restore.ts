import { findArchive, type FoundArchive, type Restored, type StoreAccess } from '@kimberlite/backup';
import { assert, protocolVersion } from '@kimberlite/base';
import { CliFailure, fail, reportOf, UsageFailure } from '@kimberlite/tooling';
import { shellWord } from '../directory/shell-lines.ts';
import { type ClusterLock, type Host, installBuild, isUnreachable, layout, ownBuild } from '../hosts/index.ts';
import type { Messages } from '../messages.ts';
import { addressOf, resolveAddresses } from './addresses.ts';
import type { BackupSpec } from './archiver-files.ts';
import { setDataAside } from './data-directory.ts';
import { DraftDirectory } from './draft.ts';
import type { NodeEntry } from './model.ts';
import { readEntries, readEntry } from './node-entries.ts';
import type { Ports } from './ports.ts';
import { readRecord } from './record.ts';
import * as rehearsal from './rehearsal.ts';
import { markHost, markInBucket } from './replacement.ts';
import * as checks from './restore-checks.ts';
import type { Until } from './restore-source.ts';
import { successorFiles } from './restore-files.ts';
import { isStaged, placeStaged, replayOn } from './restore-host.ts';
import {
  refuseUnplacedRestore,
  type RestoreMarker,
  type Succession,
  switchDirectory,
  writeMarker,
} from './restore-marker.ts';
import { planReplacement, questionOf, type RestorePlan, showPlan, successionOf } from './restore-plan.ts';
import { findSource, openBucket } from './restore-bucket.ts';
import { allEnded, warningOnce } from './session.ts';
import { SpecFile } from './spec-file.ts';
import { type ClusterSpec, specName } from './spec.ts';
import { sshPorts } from './ssh-ports.ts';
import { clusterUp, type UpOptions } from './up.ts';
import { chooseBuild } from './upgrade.ts';
import { forgetNode, stopUnits } from './vacate.ts';

// A restore has five parts. Each host restores the archive beside its data directory. The cluster's directory switches
// to a new cluster id. The old cluster is marked as replaced. Each host moves the restored data into place. Then `up`
// starts the cluster as it does a new one. A rehearsal creates a directory instead of switching one, and marks nothing.

export interface ClusterRestoreOptions extends Pick<UpOptions, 'env' | 'messages'> {
  /** Asks the operator a question that sums up the plan, after the plan has been shown. */
  readonly confirm: (question: string) => Promise<boolean>;
  readonly directory: string;
  /** Replaces the hosts that cluster.yaml lists. */
  readonly hosts?: readonly string[] | undefined;
  /**
   * The location of the archive to restore.
   * @default the archive of the directory's cluster, or of the one that it continues if the target is earlier
   */
  readonly from?: string | undefined;
  readonly until?: Until;
  /** Stops what is left of the old cluster, and renames its data directories. */
  readonly setAside?: boolean | undefined;
  /** Makes this a rehearsal, whose cluster gets this new directory. */
  readonly rehearse?: string | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface ClusterRestoreResult {
  readonly clusterId: string;
  readonly restored: Restored;
}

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
  const isRehearsal = options.rehearse !== undefined;
  if (isRehearsal && (hosts === undefined || options.setAside === true))
    throw new UsageFailure('--rehearse needs spare hosts in --hosts, and cannot be used with --set-aside.');
  if (isRehearsal) refuseUnplacedRestore(directory);
  const home = options.rehearse === undefined ? directory : new DraftDirectory(options.rehearse);
  const earlier = isRehearsal ? rehearsal.interruptedRehearsal(directory, home) : switchDirectory(directory);
  const file = new SpecFile(directory, hosts && [{ flag: '--hosts', path: ['hosts'], value: hosts, replaces: true }]);
  const { backup } = file.spec;
  const ports = sshPorts(directory, env);
  const messages = warningOnce(options.messages);
  const purpose = 'cluster restore';
  let marker: RestoreMarker | null;
  try {
    await resolveAddresses(file, readEntries(directory), ports);
    if (isRehearsal) {
      rehearsal.refuseOwnHosts(file.spec, readEntries(directory));
      rehearsal.isolate(file);
    }
    const lock = await ports.lock(
      file.spec.hosts.map(({ ssh }) => ports.host(ssh)),
      { purpose },
    );
    const setting = { options, directory, home, spec: file.spec, backup, ports, lock, messages };
    marker = await new Restore(setting).run(earlier).finally(lock.release);
  } finally {
    await ports.close();
  }
  if (marker === null) return null;
  const finish = `kimberlite cluster up${isRehearsal ? ` --cluster ${shellWord(home.path)}` : ''}`;
  const { observation } = await clusterUp({
    directory: home.path,
    env,
    messages,
    purpose,
    confirm: async () => true,
  }).catch(adding(`The hosts have the restored data, with due work held. \`${finish}\` finishes the restore.`));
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
  /** The old cluster's directory. */
  readonly directory: DraftDirectory;
  /** The new cluster's directory, which is another only in a rehearsal. */
  readonly home: DraftDirectory;
  /** What the new cluster is to be. */
  readonly spec: ClusterSpec;
  /** Where the old cluster archives. */
  readonly backup: BackupSpec | undefined;
  readonly ports: Ports;
  readonly lock: ClusterLock;
  readonly messages: Messages;
}

/** The parts of a restore that precede `up`. */
class Restore {
  private readonly setting: Setting;
  private readonly messages: Messages;
  private readonly isRehearsal: boolean;
  private access: StoreAccess | undefined;

  constructor(setting: Setting) {
    this.setting = setting;
    this.messages = setting.messages;
    this.isRehearsal = setting.home !== setting.directory;
  }

  async run(earlier: RestoreMarker | null): Promise<RestoreMarker | null> {
    const { options, home, spec, lock } = this.setting;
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
    else if (this.isRehearsal && earlier !== null) throw rehearsal.occupiedHome(home);
    const marker = continues ? earlier : await this.begin(request, earlier?.succession);
    if (marker === null || options.dryRun === true) return null;
    if (marker.succession !== undefined && !marker.isPlaced) await this.mark(marker.succession);
    await allEnded((await this.targetsOf(readEntries(home))).map((target) => this.place(target)));
    writeMarker(home, { ...marker, isPlaced: true });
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
        return checks.examine(ports, this.hostAt(listed.ssh), entry.address, config);
      }),
    );
  }

  /** Whether every host still has what the interrupted restore gave it. */
  private async canContinue(): Promise<boolean> {
    const { home, spec } = this.setting;
    const entries = readEntries(home);
    if (!spec.hosts.every((host) => entries.some(({ address }) => address === addressOf(host)))) return false;
    const hasData = async (target: checks.RestoreTarget): Promise<boolean> =>
      (target.facts.hasData && target.facts.record?.clusterId === target.config['clusterId']) || isStaged(target);
    return (await Promise.all((await this.targetsOf(entries)).map(hasData))).every(Boolean);
  }

  /** The old cluster's `backup`, and the access to its bucket. */
  private async bucket() {
    const { directory, backup, options } = this.setting;
    const [entry] = readEntries(directory);
    if (entry === undefined || backup === undefined) {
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
    const reader = { directory, clusterId: String(entry.base['clusterId']), env: options.env, messages: this.messages };
    this.access ??= await openBucket(reader, backup, !this.isRehearsal && options.dryRun !== true);
    return { reader, backup, access: this.access };
  }

  /**
   * Checks everything, restores the archive on each host, and switches the directory. Null after a dry run. `abandoned`
   * is what an interrupted restore with other arguments may not have marked yet.
   */
  private async begin(request: string, abandoned: Succession | undefined): Promise<RestoreMarker | null> {
    const { options, directory, home, spec, ports, lock } = this.setting;
    const { messages, isRehearsal } = this;
    const { reader, backup, access } = await this.bucket();
    const source = await findSource(reader, backup, access, options);
    checks.refuseUnreachableTarget(source.archive, options.until);
    chooseBuild({
      pins: undefined,
      version: spec.version,
      own: { id: ownBuild().id, protocol: protocolVersion },
      protocolInForce: 0,
    });
    const isDropped = (key: string): boolean => isRehearsal && rehearsal.isOutwardKey(key);
    const pending = await successorFiles(
      directory,
      readEntries(directory),
      spec.hosts.map(addressOf),
      messages,
      isDropped,
    );
    const next = new DraftDirectory(directory.path);
    next.write(...pending.files);
    const targets = await this.targetsOf(spec.hosts.map((_, replica) => readEntry(next, `node-${replica}.yaml`)));
    if (isRehearsal) rehearsal.refuseUsedHosts(targets);
    const plan = isRehearsal
      ? { source, targets, isRunning: false, answers: false, replaced: [], formerHosts: [] }
      : await planReplacement(this.setting, { source, targets, abandoned, answers: await this.oldClusterAnswers() });
    const oldHosts = [
      ...targets.map(({ host }) => host),
      ...(plan.answers ? plan.formerHosts.map((ssh) => this.hostAt(ssh)) : []),
    ];
    const restoredBytes = await checks.estimateState(ports, oldHosts, source.archive.bytesFor(options.until));
    await checks.checkHosts(targets, { restoredBytes, archive: isRehearsal ? undefined : 'new' }, messages);

    showPlan(this.setting, plan);
    if (options.dryRun === true) return null;
    if (!(await options.confirm(questionOf(plan, isRehearsal)))) throw fail('Declined', 'Nothing was changed.');
    const hasOldData = plan.isRunning || targets.some(({ occupied }) => occupied.length > 0);
    const advise = adding(
      hasOldData
        ? 'The old data is untouched, and `kimberlite cluster up` starts its nodes again.'
        : 'Correct that, and run the command again.',
    );
    const restored = await this.replay(plan).catch(advise);
    messages.info(`All hosts have restored position ${restored.position} (${restored.time})`);
    const marker = { request, restored, pending, isPlaced: false };
    const succession = isRehearsal
      ? undefined
      : await successionOf(this.setting, plan, restored.position).catch(advise);
    lock.assertHeld();
    if (isRehearsal) rehearsal.createHome(directory, home, { isRehearsal, ...marker });
    else writeMarker(directory, { succession, ...marker });
    return switchDirectory(home);
  }

  /** Marks the old cluster as replaced, before the new one starts. */
  private async mark(succession: Succession): Promise<void> {
    const { directory, ports } = this.setting;
    const { backup, access } = await this.bucket();
    // Save the access key, which may have changed since an interrupted run switched the directory.
    directory.save();
    await markInBucket(backup.to, access, succession).catch(adding('Correct that, and run the same command again.'));
    const { formerHosts } = succession;
    const marked = await Promise.all(
      formerHosts.map((ssh) => markHost(ports, this.hostAt(ssh), backup.to, succession)),
    );
    const missed = formerHosts.filter((_, i) => !marked[i]);
    if (missed.length > 0)
      this.messages.warn(
        `warning: could not reach ${missed.join(', ')}. Wipe them, or keep them off. Their nodes would serve the old data, and run its timers.`,
      );
  }

  private async oldClusterAnswers(): Promise<boolean> {
    try {
      return typeof (await this.setting.ports.status([])) !== 'string';
    } catch (error) {
      if (reportOf(error).code === 'WrongCluster') return true;
      throw error;
    }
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

  /** Stops what is left of the old cluster. Returns its archive as it is then. */
  private async stop({ source, targets, answers, formerHosts }: RestorePlan): Promise<FoundArchive> {
    const clusterIds = [...source.line, source.archive.cluster, ...source.known.map(({ cluster }) => cluster)];
    await allEnded([
      ...targets.map(({ host }) => stopUnits(host, ...units)),
      ...(answers ? formerHosts : []).map((ssh) => this.stopFormerHost(ssh, clusterIds)),
    ]);
    if (await this.oldClusterAnswers())
      throw checks.stillRunning('a node answers on a host that ssh does not reach', 'Switch that host off.');
    return (await findArchive(source.newest.location, source.access)) ?? source.newest;
  }

  private async replay(plan: RestorePlan): Promise<Restored> {
    const { directory, options, backup } = this.setting;
    const { messages, isRehearsal } = this;
    const { source, targets } = plan;
    const { location, ranges } = source.archive;
    const build = ownBuild();
    messages.info(`Installing Kimberlite ${build.id}`);
    await allEnded(targets.map(({ host }) => installBuild(host, build)));
    const stopped = isRehearsal ? null : await this.stop(plan);

    messages.info('Restoring the archive on each host');
    // The archive of a running cluster keeps growing, so a rehearsal gives all hosts the same end.
    const end: Until = isRehearsal ? { type: 'position', position: ranges.at(-1)?.lastPosition ?? 0 } : undefined;
    const usesMetadata = backup?.credentials === 'host-role';
    const replay = { directory, location, until: options.until ?? end, usesMetadata, isRehearsal, messages };
    const replays = targets.map((target) => replayOn(target, { node: target.facts.nodePath, build: build.id }, replay));
    await allEnded(replays);
    if (stopped !== null) await checks.refuseWrittenArchive(stopped, source.access);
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
  private async place(target: checks.RestoreTarget): Promise<void> {
    const { host, config, occupied } = target;
    const { home, ports } = this.setting;
    if (!(await isStaged(target))) return;
    await stopUnits(host, ...units);
    for (const path of occupied) await setDataAside(host, path, this.messages);
    await forgetNode(host);
    const [revision = ''] = readRecord(home).revisions;
    await ports
      .control(host)
      .writeRecord({ clusterId: String(config['clusterId']), revision, by: 'a restore', isFounded: false });
    await placeStaged(target);
  }
}
