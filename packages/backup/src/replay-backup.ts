import type { ReplayedLog, Until } from '@kimberlite/replay';
import { fail } from '@kimberlite/tooling';
import type { Replay, StateMachine } from '@kimberlite/vsr';
import { type Archive, expectMachineOf, withArchive } from './archive/archive.ts';
import { replayArchive } from './archive/replay-archive.ts';
import { replayDirectory, type ReplayOptions } from './directory/replay-directory.ts';
import { stateMachineOf } from './directory/machine.ts';
import { withBackup } from './open-backup.ts';
import { Workspace } from './segments/workspace.ts';

export interface BackupReplayOptions extends ReplayOptions {
  /** Replaces the state machine that `machine` gives. */
  readonly stateMachine?: StateMachine<unknown>;
  /** Runs before the replay if the backup is an archive. */
  readonly beforeArchive?: (archive: Archive) => Promise<void>;
}

/**
 * Replays a data directory, backup or archive to its end, or up to `until`. Damage is an error, because a cluster that
 * started from part of the data would hide the loss. `path` may be an `s3://` URL.
 */
export async function replayBackup(path: string, options: BackupReplayOptions): Promise<Replay> {
  const { until, machine = null, expect, reporter, access, workspace = new Workspace(access?.spoolDir) } = options;
  const { stateMachine = stateMachineOf(machine) } = options;
  const { replay, begins } = await withBackup<{ replay: Replay; begins: ReplayedLog['begins'] | null }>(path, access, {
    archive: (open) =>
      withArchive(open, async (archive) => {
        expectMachineOf(path, archive.catalog.origin, machine);
        expect?.(archive.catalog.origin.cluster);
        await options.beforeArchive?.(archive);
        return {
          replay: await replayArchive(archive, { stateMachine, ...options, workspace }, reporter),
          begins: null,
        };
      }),
    directory: (directory) => replayDirectory(directory, { ...options, workspace }, stateMachine),
    workspace: options.workspace,
  });
  if (until !== undefined && begins !== null) requireRetained(begins, until);
  if (until !== undefined) requireThere(replay, until);
  if (replay.op() === 0)
    throw fail(
      'BackupEmpty',
      `${path} contains no ops to restore.`,
      'Use `kimberlite format` to create an empty cluster.',
    );
  return replay;
}

function requireRetained(begins: ReplayedLog['begins'], until: Until): void {
  const isGone = until.type === 'position' ? begins.position > until.position : begins.timestamp > until.timestamp;
  if (isGone) {
    const oldest = `position ${begins.position}, ${new Date(begins.timestamp / 1000).toISOString()}`;
    throw fail(
      'PositionGone',
      `The log does not reach back that far: it begins at ${oldest}.`,
      'Set --at to a later position or time.',
    );
  }
}

function requireThere(replay: Replay, until: Until): void {
  if (replay.op() === 0) throw fail('NothingThen', 'Nothing had been written by then.', 'Set --at to a later time.');
  if (until.type !== 'position' || replay.position() === until.position) return;
  if (replay.position() > until.position) {
    const problem = `Position ${until.position} is not in this cluster's history: a restore, or a tenant's import or move, has skipped it.`;
    throw fail('PositionGone', problem, `Set --at to position ${replay.position()} or later.`);
  }
  throw fail(
    'PositionAhead',
    `The log ends at position ${replay.position()}.`,
    'Set --at to that position or an earlier one.',
  );
}
