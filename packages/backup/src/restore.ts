import { existsSync, readdirSync } from 'node:fs';
import { assert } from '@kimberlite/base';
import { type KernelState, leavingTenants, withoutMoves } from '@kimberlite/kernel';
import { formatRestored, isUnfinishedRestore, type NodeConfig, StartError } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { Foundation, Replay } from '@kimberlite/vsr';
import { prepareCarry } from './carry-later-history.ts';
import { type ChosenSource, replayMostAdvanced } from './choose-source.ts';
import type { ReplayOptions } from './directory/replay-directory.ts';
import type { BackupReplayOptions } from './replay-backup.ts';
import { checkHold, prepareWork, type RestoredWork } from './restored-work.ts';
import { withWorkspace } from './segments/workspace.ts';

export type RestoreOptions = Omit<BackupReplayOptions, 'expect' | 'workspace' | 'stateMachine'> & {
  /** Keeps every tenant's timers and started actions from running until an operator releases them. */
  readonly hold?: boolean | undefined;
  /** Receives the replay once the nodes have its state, and may advance it. */
  readonly afterFormat?: (replay: Replay) => Promise<void>;
};

export interface Restored extends Omit<ChosenSource, 'replay'> {
  readonly op: number;
  readonly position: number;
  /** When the old cluster ordered the last restored op, in ISO 8601. */
  readonly time: string;
  readonly stateHash: string;
  /**
   * For a restore to an earlier position or time, the number of later revocations that were kept. Null if the backup's
   * end cannot be read.
   */
  readonly laterRevocations?: number | null;
  /** The pending timers and actions in the restored state. Absent for a custom state machine. */
  readonly work?: RestoredWork;
}

/** Initializes nodes of one new cluster from the most advanced of some data directories, backups and archives. */
export const restoreNodes = (
  paths: readonly string[],
  configs: readonly NodeConfig[],
  options: RestoreOptions,
): Promise<Restored> =>
  withWorkspace(options.access?.spoolDir, (workspace) => restore(paths, configs, { workspace, ...options }));

async function restore(
  paths: readonly string[],
  configs: readonly NodeConfig[],
  options: ReplayOptions & RestoreOptions,
): Promise<Restored> {
  const [first] = configs;
  assert(first !== undefined, 'a restore has at least one node');
  if (options.hold === true) checkHold(Boolean(options.machine), configs);
  const expect = (cluster: string): void => configs.forEach((config) => expectOther(config, cluster));
  // A rehearsal does not read past its target. The archive is still growing, so each node would find another end.
  const until = options.isRehearsal === true ? undefined : options.until;
  const carry = await prepareCarry(paths[0] ?? '', { expect, ...options, until });
  const { replay, ...chosen } = await replayMostAdvanced(paths, { expect, ...options });
  const { state, version, ...carried } = carry(
    replay,
    Math.min(...configs.map((each) => each.protocolVersionMax ?? Infinity)),
  );
  // A rehearsal drops the records of tenant moves, which would redirect its clients to a real cluster.
  const kept = (kernel: KernelState): KernelState => (options.isRehearsal === true ? withoutMoves(kernel) : kernel);
  const due = options.machine ? null : prepareWork(kept(state as KernelState), version, options.hold);
  const foundation = replay.foundation(first.clusterId, 'new', due?.state ?? state, due?.version ?? version);
  for (const config of configs) await formatFrom(config, foundation, options.machine?.machine.name);
  for (const tenantId of options.machine || options.isRehearsal ? [] : leavingTenants(replay.state() as KernelState)) {
    options.reporter.note(
      `Warning: tenant ${tenantId} is frozen, because it was moving to a cluster that may serve it by now. ` +
        `If that cluster does not, abort the move and run \`kimberlite tenant unfreeze ${tenantId}\`.`,
    );
  }
  const { position, stateHash } = foundation;
  const time = new Date(replay.timestamp() / 1000).toISOString();
  const op = replay.op();
  await options.afterFormat?.(replay);
  return { op, position, time, stateHash, ...(due && { work: due.work }), ...carried, ...chosen };
}

/** Initializes the data directory of one node of a new cluster with a replayed state. */
export async function formatFrom(config: NodeConfig, foundation: Foundation, machineName?: string): Promise<void> {
  try {
    await formatRestored(config, foundation, machineName);
  } catch (error) {
    if (error instanceof StartError) throw fail('CannotRestore', error.message);
    throw error;
  }
}

/**
 * Directory entries that do not count as data: `lost+found`, and the leftovers of an interrupted format, which the next
 * format checks and completes.
 */
const ignorableEntry = /^(lost\+found|unfinished-.*|(headers|segment)-00000001\.wal)$/;

export const isEmptyDirectory = (path: string): boolean =>
  !existsSync(path) || readdirSync(path).every((name) => ignorableEntry.test(name));

function expectOther({ clusterId, dataDir }: NodeConfig, old: string): void {
  if (clusterId === old) {
    throw fail(
      'SameCluster',
      `The configuration has the same clusterId as the backup: ${old}.`,
      'Set a new clusterId, because the old cluster may have acknowledged writes that the backup lacks.',
    );
  }
  if (!isEmptyDirectory(dataDir) && !isUnfinishedRestore(dataDir)) {
    throw fail('DirectoryNotEmpty', `${dataDir} is not empty.`, 'Choose another dataDir, or move this directory away.');
  }
}
