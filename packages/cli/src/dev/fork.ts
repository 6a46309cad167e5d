import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import {
  checkHold,
  describeWork,
  formatFrom,
  prepareCarry,
  prepareWork,
  replayBackup,
  withWorkspace,
} from '@kimberlite/backup';
import { type KernelState, withoutMoves } from '@kimberlite/kernel';
import type { LoadedMachine } from '@kimberlite/node';
import { configOfFile } from '@kimberlite/operations';
import type { Until } from '@kimberlite/replay';
import { fail, onInterrupt } from '@kimberlite/tooling';
import type { BackupFlags, BackupLocation } from '../backup-location.ts';
import type { Context } from '../context.ts';
import { machineFrom } from '../machine-option.ts';
import { type TargetFlags, targetOf } from '../target-flags.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { type DevCluster, nodesOf, planStart, wipeUnfinished, writeCluster, writeConfigs } from './layout.ts';
import { takeLock } from './lock.ts';
import { requireFreePorts } from './ports.ts';
import { runDev } from './run-dev.ts';

export interface ForkFlags extends TargetFlags, BackupFlags {
  readonly machine?: string;
  readonly dataDir?: string;
  readonly hold?: boolean;
  readonly basePort: number;
}

/** Runs a dev cluster on a copy of the data in `from`. */
export async function runFork(context: Context, from: BackupLocation, flags: ForkFlags): Promise<0 | 1> {
  const { dataDir, basePort, hold = false } = flags;
  if (hold) checkHold(flags.machine !== undefined);
  const machine = await machineFrom(context, flags.machine);
  const kept = dataDir === undefined ? null : resolve(context.directory, dataDir);
  // Without the lock, two processes would each take the other's unfinished cluster for an interrupted one, and delete
  // it.
  const lock = kept === null ? null : takeLock(kept);
  // `runDev` handles signals once it starts. Until then this handler removes the copy, so it is installed before the
  // copy exists.
  const release = onInterrupt(() => {
    giveUp();
    process.exit(1);
  });
  const directory = kept ?? mkdtempSync(join(tmpdir(), 'kimberlite-fork-'));
  const giveUp = (): void => {
    if (kept === null) remove(directory);
    else wipeUnfinished(kept);
    lock?.release();
  };
  try {
    await prepare(context, {
      from,
      at: targetOf(flags),
      unchecked: flags.unchecked,
      directory,
      basePort,
      machine,
      hold,
    });
  } catch (error) {
    giveUp();
    throw error;
  } finally {
    release();
  }
  lock?.release();
  try {
    return await runDev(context, {
      nodes: undefined,
      directory,
      basePort,
      fresh: false,
      restart: true,
      verbose: false,
      machine: flags.machine === undefined ? undefined : resolve(context.directory, flags.machine),
      afterwards: dataDir === undefined ? 'the copy is then deleted' : 'the data is kept',
    });
  } finally {
    if (kept === null) remove(directory);
  }
}

/** Removes a directory. It retries, because a file may be created there during the removal. */
const remove = (directory: string): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });

async function prepare(
  context: Context,
  options: {
    readonly from: BackupLocation;
    readonly at: Until | undefined;
    readonly unchecked: boolean | undefined;
    readonly directory: string;
    readonly basePort: number;
    readonly machine: LoadedMachine | null;
    readonly hold: boolean;
  },
): Promise<void> {
  const { from, at, unchecked, directory, basePort, machine } = options;
  if (planStart(directory, undefined).type !== 'format') {
    throw fail('DirectoryInUse', `${directory} already contains a cluster.`, 'Choose another --data-dir.');
  }
  // Clear what a killed fork left, because only an empty directory can be formatted.
  wipeUnfinished(directory);
  const nodes = nodesOf(directory, basePort, 3);
  await requireFreePorts(nodes, false);
  const clusterId = randomBytes(16).toString('hex');
  const cluster: DevCluster = { clusterId, nodes: nodes.length, basePort, formatted: false };
  const reporter = terminalReporter(context.terminal);
  await withWorkspace(from.access.spoolDir, async (workspace) => {
    const reading = { access: from.access, until: at, unchecked, machine, reporter, workspace };
    const carry = await prepareCarry(from.location, reading);
    const replay = await replayBackup(from.location, reading);
    const carried = carry(replay);
    const due =
      machine === null ? prepareWork(withoutMoves(carried.state as KernelState), carried.version, options.hold) : null;
    const { state, version } = due ?? carried;
    writeCluster(directory, cluster);
    writeConfigs(cluster, nodes);
    for (const config of nodes.map(({ configFile }) => configOfFile(configFile))) {
      await formatFrom(config, replay.foundation(config.clusterId, 'new', state, version), machine?.machine.name);
    }
    writeCluster(directory, { ...cluster, formatted: true });
    const when = new Date(replay.timestamp() / 1000).toISOString();
    line(context.terminal.err, `Created a copy as of position ${replay.position()}, ${when}`);
    for (const text of due === null ? [] : describeWork(due.work)) line(context.terminal.err, text);
  });
}
