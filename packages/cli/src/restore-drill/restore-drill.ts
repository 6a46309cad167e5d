import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ArchiveEnd,
  describeGap,
  endOfArchive,
  type OpenArchive,
  type Rehearsal,
  rehearseRestore,
  reportRestoreDrill,
  type Restored,
  type StoreAccess,
  verifyArchive,
  withBackup,
} from '@kimberlite/backup';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import type { LoadedMachine } from '@kimberlite/node';
import { configOfFile } from '@kimberlite/operations';
import { counted, type Endpoints, fail, type Reporter, reportOf, statusOf } from '@kimberlite/tooling';
import { Findings } from './findings.ts';
import { judgeFreshness } from './freshness.ts';
import { checkInvariants, type Invariants } from './invariants.ts';
import { requireSpace, withScratchDirectory } from './scratch-directory.ts';
import { secondsText } from './seconds-text.ts';

const nodes = 3;
/** The disk space that a node needs even without data, for its log files and its reserved space. */
const nodeBytesMin = 150 * 1_048_576;
/** The cache size of a scratch node. By default, each would take half of the machine's memory. */
const cacheBytes = 256 * 1_048_576;
const startMsMax = 1_800_000;
const rereadMs = 500;
const problemsShownMax = 10;

export interface RestoreDrillOptions {
  readonly location: string;
  readonly access: StoreAccess;
  /** The `kimberlite.js` that starts the nodes. */
  readonly bin: string;
  /** The live cluster. */
  readonly endpoints: Endpoints;
  readonly machine: { readonly path: string; readonly loaded: LoadedMachine } | undefined;
  readonly invariants: Invariants | undefined;
  readonly maxRecoveryMs: number | undefined;
  readonly maxLossMs: number | undefined;
  /** Whether to also verify the archive's files that the restore itself does not read. */
  readonly verifies: boolean;
  readonly reporter: Reporter;
}

function describeRestored({ position, time, work }: Restored): string {
  const held = work && `; held ${counted(work.timers.due, 'due timer')} and ${counted(work.actions.due, 'due action')}`;
  return `position ${position}, of ${time}${held ?? ''}`;
}

/**
 * Restores an archive into a scratch cluster, and checks the result. Its only change to the live cluster is to record
 * that the drill passed.
 */
export class RestoreDrill {
  readonly findings = new Findings();
  private readonly options: RestoreDrillOptions;
  private readonly abort = new AbortController();
  private readonly say: (text: string) => void;
  private cluster: ProcessCluster | undefined;
  private rehearsal: Rehearsal | undefined;

  constructor(options: RestoreDrillOptions) {
    const warn = (text: string): void => void this.findings.warnings.add(text.replace(/^Warning: /, ''));
    this.options = { ...options, access: { ...options.access, warn }, reporter: { ...options.reporter, note: warn } };
    this.say = (text) => options.reporter.note(`restore: ${text}`);
  }

  async run(): Promise<void> {
    const { findings, options } = this;
    await findings.attempt('restore', async () => {
      const end = await this.readEnd();
      await this.expectCluster(end);
      await withScratchDirectory(options.access.spoolDir, (directory) => {
        // Require space for one copy of the data per node, and one more for the replay's working files.
        requireSpace(options.access.spoolDir, (nodes + 1) * end.baseBytes + nodes * nodeBytesMin);
        return this.rehearse(directory).finally(() => this.cluster?.close());
      });
    });
    const { rehearsal } = this;
    if (rehearsal === undefined || this.abort.signal.aborted) return;
    await findings.attempt('up to date', () => this.checkFreshness(rehearsal));
    await findings.attempt('whole archive', () => this.verify());
    if (findings.hasPassed) await this.record();
  }

  /** Kills the scratch cluster. A replay cannot be stopped, so the process must then exit. */
  async interrupt(): Promise<void> {
    this.abort.abort();
    await this.cluster?.close();
  }

  private withArchive<T>(archive: (open: OpenArchive) => Promise<T>): Promise<T> {
    const { location, access } = this.options;
    const directory = (): never => {
      const fix =
        'Name an archive or a backup that was taken over the network, or check this one with `kimberlite verify`.';
      throw fail('NotAnArchive', `${location} is not an archive.`, fix);
    };
    return withBackup(location, access, { archive, directory });
  }

  private readEnd(): Promise<ArchiveEnd> {
    return this.withArchive(async (open) => endOfArchive(await open()));
  }

  /**
   * Throws if the live nodes belong to another cluster than the archive. An unreachable cluster is only reported later,
   * because its operator still needs to know whether the restore works.
   */
  private async expectCluster({ cluster }: ArchiveEnd): Promise<void> {
    this.findings.measured.cluster = cluster;
    const live = await statusOf(this.options.endpoints).catch(() => null);
    if (live === null || live.cluster === cluster) return;
    const problem = `The archive is of cluster ${cluster}, but the nodes are of cluster ${live.cluster}.`;
    throw fail('WrongCluster', problem, "Name this cluster's own archive, or check --cluster and --endpoints.");
  }

  private async rehearse(directory: string): Promise<void> {
    const { findings } = this;
    const { bin, location, access, endpoints, machine, invariants, reporter, maxRecoveryMs } = this.options;
    const { signal } = this.abort;
    this.say(`restoring into ${directory}`);
    const startedAt = performance.now();
    // The nodes get new keys and none of the live cluster's settings, so they know no peer, webhook, domain or secret.
    // Without `deploys`, they do not load the application either.
    const settings = { cacheBytes, ...(machine && { machine: machine.path }) };
    const cluster = await ProcessCluster.create({
      bin,
      directory,
      nodes,
      settings,
      signal,
      secure: true,
      format: async () => {},
    });
    this.cluster = cluster;
    const configs = cluster.members.map(({ config }) => configOfFile(config));
    const rehearsal = await rehearseRestore(location, configs, {
      access,
      endpoints,
      reporter,
      signal,
      machine: machine?.loaded ?? null,
    });
    this.rehearsal = rehearsal;
    this.noteComparison(rehearsal);
    const { op, position, time, work } = rehearsal.restored;
    findings.measured.restored = { op, position, time, ...(work && { work }) };
    await this.start(cluster, op);
    findings.pass('restore', describeRestored(rehearsal.restored));
    const recoveryMs = Math.round(performance.now() - startedAt - rehearsal.comparingMs);
    findings.measured.recoveryMs = recoveryMs;
    this.noteFigure('recovery time', secondsText(recoveryMs), recoveryMs, maxRecoveryMs);
    if (invariants === undefined) return findings.skip('invariants', 'pass --workload to check them');
    this.say('checking the invariants');
    await findings.attempt('invariants', async () =>
      findings.pass('invariants', await checkInvariants(invariants, cluster)),
    );
  }

  /** Waits until every node has committed an op of the new cluster. */
  private async start(cluster: ProcessCluster, restoredOp: number): Promise<void> {
    this.say(`starting ${nodes} nodes`);
    cluster.startAll();
    const serves = async (): Promise<true | undefined> => {
      const down = cluster.members.find(({ process }) => process === null);
      if (down)
        throw fail('CannotRestore', `A restored node has exited. Its log ends:\n${cluster.logTail(down.replica, 5)}`);
      const rows = await cluster.statuses();
      if (rows.some((row) => row?.diskRoom === 'none'))
        throw fail(
          'DiskFull',
          'The restored nodes have no disk space left.',
          'Free some, or choose another --spool-dir.',
        );
      return rows.every((row) => row?.status === 'normal' && row.stateHashOp > restoredOp) || undefined;
    };
    await waitFor('the restored nodes to commit', serves, {
      timeoutMs: startMsMax,
      everyMs: 100,
      signal: this.abort.signal,
    });
  }

  private noteFigure(name: 'recovery time' | 'lost writes', text: string, ms: number, maxMs: number | undefined): void {
    if (maxMs === undefined) this.findings.pass(name, text);
    else if (ms <= maxMs) this.findings.pass(name, `${text}, within the objective of ${maxMs / 1000} s`);
    else this.findings.fail(name, 'ObjectiveMissed', `${text}, above the objective of ${maxMs / 1000} s`);
  }

  private noteComparison({ comparison }: Rehearsal): void {
    const { findings } = this;
    if (!comparison.ok) {
      const { code, message } = reportOf(comparison.error);
      // Replace the message's last line, which advises starting a dev cluster.
      const reason =
        code === 'ConnectFailed' ? message.replace(/.*$/, 'Start it, or check --cluster and --endpoints.') : message;
      for (const name of ['lost writes', 'up to date'] as const)
        findings.skip(name, 'unknown without the live cluster');
      return findings.fail('state hash', code, `Could not compare with the live cluster. ${reason}`);
    }
    const { hashes, loss } = comparison.value;
    Object.assign(findings.measured, { hashes, lossMs: loss.ms });
    this.noteFigure(
      'lost writes',
      `${loss.isExact ? '' : 'up to '}${secondsText(loss.ms)}`,
      loss.ms,
      this.options.maxLossMs,
    );
    if (hashes === null)
      return findings.fail(
        'state hash',
        'CannotCompare',
        'Could not compare: the archive ends too far behind the live cluster.',
      );
    const { position, restored, live, source } = hashes;
    const whose = `the live cluster's at position ${position}${source === 'archive' ? ', as the archive recorded it' : ''}`;
    if (restored === live) findings.pass('state hash', `equals ${whose}`);
    else
      findings.fail(
        'state hash',
        'StatesDiffer',
        `${restored} differs from ${live}, ${whose}.\nKeep the archive, and report this as a bug.`,
      );
  }

  private async checkFreshness({ comparison, readAt }: Rehearsal): Promise<void> {
    if (!comparison.ok) return;
    const [{ loss }, { maxLossMs }] = [comparison.value, this.options];
    for (let isFirst = true; ; isFirst = false) {
      const sinceMs = performance.now() - readAt;
      const end = await this.readEnd();
      const freshness = judgeFreshness({ loss, end, sinceMs, maxLossMs });
      if (freshness === 'stale') throw staleArchive(loss.ms, end);
      if (freshness === 'fresh') {
        if (end.archiver === 'stopped')
          this.findings.warnings.add('no archiver is running, so the archive will lack the next write.');
        if (loss.firstOp === null) return this.findings.pass('up to date', 'the archive had every write');
        return this.findings.pass(
          'up to date',
          end.op >= loss.firstOp ? 'the archiver keeps up' : 'as far as --max-loss requires',
        );
      }
      if (isFirst) this.say('waiting up to a minute for the archive to get the writes that it lacks');
      await sleep(rereadMs);
    }
  }

  private async verify(): Promise<void> {
    const { verifies, machine, reporter, access } = this.options;
    if (!verifies) return this.findings.skip('whole archive', 'left out by --no-verify');
    this.say('verifying the whole archive');
    const options = { machine: machine?.loaded ?? null, reporter, spoolDir: access.spoolDir, toOp: undefined };
    const { problems, gaps } = await this.withArchive((open) => verifyArchive(open, options));
    for (const gap of gaps) this.findings.warnings.add(`the archive has a ${describeGap(gap)}.`);
    if (problems.length === 0) return this.findings.pass('whole archive', 'intact');
    const lines = problems.slice(0, problemsShownMax).map(({ file, message }) => `${file} is damaged: ${message}.`);
    throw fail('BackupDamaged', lines.join('\n'), 'Check the store, and list the damage with `kimberlite verify`.');
  }

  private async record(): Promise<void> {
    const { measured, warnings } = this.findings;
    if (measured.recoveryMs === null || measured.lossMs === null) return;
    measured.recordedOn = await reportRestoreDrill(this.options.endpoints, measured.recoveryMs, measured.lossMs).catch(
      () => [],
    );
    if (measured.recordedOn.length === 0)
      warnings.add(
        '`kimberlite status` does not show this pass: the nodes did not answer, or have yet to be upgraded.',
      );
  }
}

const staleAdvice: Readonly<Record<ArchiveEnd['archiver'], string>> = {
  running:
    "Check the archiver's log and `kimberlite status`. If it uploads less often than every minute, pass --max-loss.",
  stopped: 'No archiver is running. Start one.',
  none: 'It is a single backup. Archive with `kimberlite backup --follow`, or allow for its age with --max-loss.',
};

const staleArchive = (lossMs: number, { archiver }: ArchiveEnd): Error =>
  fail(
    'ArchiveStale',
    `The archive is stale: it lacked the writes of the last ${secondsText(lossMs)}, and is not keeping up.`,
    staleAdvice[archiver],
  );
