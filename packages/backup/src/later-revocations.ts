import { type KernelState, withLaterRevocations } from '@kimberlite/kernel';
import type { MachineState } from '@kimberlite/machine/runtime';
import { CliFailure } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { replayBackup } from './replay-backup.ts';
import { withWorkspace } from './segments/workspace.ts';

/** Adds revocations to a replayed state. `count` is null if some could not be read. */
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
  let later: Pick<KernelState, 'position' | 'revocations'> | undefined;
  let problem: string | undefined;
  const keep = (replay: Replay): void => {
    const { position, revocations } = kernelOf(replay.state());
    later = { position, revocations };
  };
  const onGap = (gap: string): void => {
    problem = `it has a ${gap}.`;
  };
  try {
    const whole = { ...options, ...quiet, until: undefined, unchecked: true, onDamage: keep, onGap };
    // Revocations are always in memory, so they outlast the workspace.
    await withWorkspace(access?.spoolDir, (workspace) => replayBackup(path, { ...whole, workspace }).then(keep));
  } catch (error) {
    // Anything else may pass, and the nodes of one cluster must all get the same revocations.
    if (!(error instanceof CliFailure) || !['BackupDamaged', 'WrongMachine'].includes(error.report.code)) throw error;
    [problem] = error.message.split('\n');
  }
  return (state) => {
    const own = kernelOf(state);
    const { position, revocations } = later !== undefined && later.position >= own.position ? later : own;
    const { state: kernel, count } = withLaterRevocations(own, revocations);
    if (problem !== undefined) {
      reporter.note(
        `Warning: tokens that were revoked after position ${position} are valid again; revoke them once more. ` +
          `The end of ${path} cannot be read: ${problem}`,
      );
    }
    const carried = machine === null ? kernel : { ...(state as MachineState), kernel };
    return { state: carried, count: problem === undefined ? count : null };
  };
}
