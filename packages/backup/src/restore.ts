import { existsSync, readdirSync } from 'node:fs';
import { assert, isInForce, SegmentUnavailable } from '@kimberlite/base';
import {
  type CopiedSignOut,
  type KernelState,
  leavingTenants,
  signOutsOf,
  withLaterRevocations,
  withLaterSignOuts,
} from '@kimberlite/kernel';
import type { MachineState } from '@kimberlite/machine/runtime';
import { formatRestored, isUnfinishedRestore, type NodeConfig, StartError } from '@kimberlite/node';
import { CliFailure, counted, fail } from '@kimberlite/tooling';
import type { Foundation, Replay } from '@kimberlite/vsr';
import { type ChosenSource, replayMostAdvanced } from './choose-source.ts';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { replayBackup } from './replay-backup.ts';
import { withWorkspace } from './segments/workspace.ts';

export type RestoreOptions = Omit<ReplayOptions, 'expect' | 'workspace'>;

export interface Restored extends Omit<ChosenSource, 'replay'> {
  readonly op: number;
  readonly position: number;
  /** When the old cluster ordered the last restored op, in ISO 8601. */
  readonly time: string;
  readonly stateHash: string;
  /** With a target: how many revocations from after it were kept, or null if the backup's end cannot be read. */
  readonly laterRevocations?: number | null;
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
  options: ReplayOptions,
): Promise<Restored> {
  const [first] = configs;
  assert(first !== undefined, 'a restore has at least one node');
  const expect = (cluster: string): void => configs.forEach((config) => expectOther(config, cluster));
  const [path] = paths;
  const hasTarget = options.until !== undefined && path !== undefined;
  const carry = hasTarget ? await readLaterRevocations(path, { expect, ...options }) : undefined;
  const { replay, ...chosen } = await replayMostAdvanced(paths, { expect, ...options });
  const carried = carry?.(replay.state(), replay.version());
  const foundation = replay.foundation(first.clusterId, 'new', carried?.state);
  for (const config of configs) await formatFrom(config, foundation, options.machine?.machine.name);
  for (const tenantId of options.machine ? [] : leavingTenants(replay.state() as KernelState)) {
    options.reporter.note(
      `Warning: tenant ${tenantId} is frozen, because it was moving to a cluster that may serve it by now. ` +
        `If that cluster does not, abort the move and run \`kimberlite tenant unfreeze ${tenantId}\`.`,
    );
  }
  const { position, stateHash } = foundation;
  const time = new Date(replay.timestamp() / 1000).toISOString();
  return { op: replay.op(), position, time, stateHash, ...(carried && { laterRevocations: carried.count }), ...chosen };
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

/** Entries of a new file system or of an interrupted format. Formatting checks the latter and completes it. */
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

/** Adds revocations to a replayed state. `count` is null if some could not be read. */
type CarryRevocations = (state: unknown, version: number) => { readonly state: unknown; readonly count: number | null };

/**
 * Reads the revocations at the end of a backup, for a restore to an earlier state. Call it before that replay, so that the two
 * states are not in memory together. Damage after the target does not stop the restore, which is often the reason for it.
 */
async function readLaterRevocations(path: string, options: ReplayOptions): Promise<CarryRevocations> {
  const { machine = null, reporter, access } = options;
  const kernelOf = (state: unknown): KernelState =>
    machine === null ? (state as KernelState) : (state as MachineState).kernel;
  // The restore's own replay gives the warnings and the checks. A machine's code does not affect revocations.
  const quiet = { reporter: { ...reporter, note: () => {} }, access: access && { ...access, warn: () => {} } };
  let later: Pick<KernelState, 'position' | 'revocations'> | undefined;
  let problem: string | undefined;
  let signOuts: CopiedSignOut[] = [];
  let lostSignOuts: string | undefined;
  const keep = (replay: Replay): void => {
    const { position, revocations } = kernelOf(replay.state());
    later = { position, revocations };
    signOuts = [];
    try {
      for (const row of signOutsOf(kernelOf(replay.state()))) signOuts.push(row);
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      lostSignOuts = `${error.message}.`;
    }
  };
  const onGap = (gap: string): void => {
    problem = `it has a ${gap}.`;
  };
  try {
    const whole = { ...options, ...quiet, until: undefined, unchecked: true, onDamage: keep, onGap };
    // What `keep` takes is in memory, so it outlasts the workspace.
    await withWorkspace(access?.spoolDir, (workspace) => replayBackup(path, { ...whole, workspace }).then(keep));
  } catch (error) {
    // Anything else may pass, and the nodes of one cluster must all get the same revocations.
    if (!(error instanceof CliFailure) || !['BackupDamaged', 'WrongMachine'].includes(error.report.code)) throw error;
    [problem] = error.message.split('\n');
  }
  return (state, version) => {
    const own = kernelOf(state);
    const { position, revocations } = later !== undefined && later.position >= own.position ? later : own;
    const revoked = withLaterRevocations(own, revocations);
    // The release of an earlier version must be able to open the result.
    const canSignOut = isInForce('sign-outs', version);
    const { state: kernel, count } = withLaterSignOuts(revoked.state, canSignOut ? signOuts : []);
    if (!canSignOut && signOuts.length > 0) {
      reporter.note(
        `Warning: the target is from before the upgrade, and protocol ${version} cannot store ${counted(signOuts.length, 'later sign-out')}. ` +
          'Those tokens are valid again until they expire; revoke them once more, or replace the signing key.',
      );
    }
    problem ??= lostSignOuts;
    if (problem !== undefined) {
      reporter.note(
        `Warning: tokens that were revoked after position ${lostSignOuts === undefined ? position : own.position} are valid again; revoke them once more. ` +
          `The end of ${path} cannot be read: ${problem}`,
      );
    }
    const carried = machine === null ? kernel : { ...(state as MachineState), kernel };
    return { state: carried, count: problem === undefined ? revoked.count + count : null };
  };
}
