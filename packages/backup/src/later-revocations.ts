import { type KernelState, withLaterRevocations } from '@kimberlite/kernel';
import type { MachineState } from '@kimberlite/machine/runtime';
import { CliFailure } from '@kimberlite/tooling';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { replayBackup } from './replay-backup.ts';

/** Adds revocations to a replayed state. `count` is null if they could not be read. */
export type CarryRevocations = (state: unknown) => { readonly state: unknown; readonly count: number | null };

/**
 * Reads the revocations at the end of a backup, for a restore to an earlier state. Call it before that replay, so that the two
 * states are not in memory together. Damage after the target does not stop the restore, which is often the reason for it.
 */
export async function readLaterRevocations(path: string, options: ReplayOptions): Promise<CarryRevocations> {
  const { machine = null, reporter, access } = options;
  const kernelOf = (state: unknown): KernelState =>
    machine === null ? (state as KernelState) : (state as MachineState).kernel;
  // The restore's own replay gives the warnings and the checks. A machine's code does not affect revocations.
  const quiet = { reporter: { ...reporter, note: () => {} }, access: access && { ...access, warn: () => {} } };
  try {
    const replay = await replayBackup(path, { ...options, ...quiet, until: undefined, unchecked: true });
    const { revocations } = kernelOf(replay.state());
    return (state) => {
      const { state: kernel, count } = withLaterRevocations(kernelOf(state), revocations);
      return { state: machine === null ? kernel : { ...(state as MachineState), kernel }, count };
    };
  } catch (error) {
    // Anything else may pass, and the nodes of one cluster must all get the same revocations.
    if (!(error instanceof CliFailure) || !['BackupDamaged', 'WrongMachine'].includes(error.report.code)) throw error;
    return (state) => {
      reporter.note(
        `Warning: tokens that were revoked after the target are valid again; revoke them once more. The end of ${path} ` +
          `cannot be read: ${error.message.split('\n')[0]}`,
      );
      return { state, count: null };
    };
  }
}
