import { fileName } from '@kimberlite/log';
import type { LoadedMachine } from '@kimberlite/node';
import type { ReplayedLog, Until } from '@kimberlite/replay';
import { fail, type Reporter } from '@kimberlite/tooling';
import type { Replay, StateMachine } from '@kimberlite/vsr';
import { expectMachine } from './machine.ts';
import type { Workspace } from '../segments/workspace.ts';
import { stableRead, superblockSequence } from './stable-read.ts';
import type { StoreAccess } from '../objects/location.ts';
import { replayChecked } from './checked-replay.ts';
import { openDirectory, withDirectory } from './directory.ts';
import { omittedOps, warnOfOmittedOps } from './omitted-ops.ts';
import { openWholeLog } from './whole-log.ts';

export interface ReplayOptions {
  readonly until?: Until | undefined;
  /** The custom state machine to replay with. @default the table kernel */
  readonly machine?: LoadedMachine | null;
  /** Skips the comparison of a custom machine's replay with the states that the cluster had. */
  readonly unchecked?: boolean | undefined;
  /** Receives the source's cluster id before the replay begins, and may throw to refuse it. */
  readonly expect?: (cluster: string) => void;
  /** Receives the replay as far as it got, before damage in the log fails it. */
  readonly onDamage?: ((replay: Replay) => void) | undefined;
  /** Receives the description of a gap that keeps the replay from the archive's last ops. */
  readonly onGap?: ((gap: string) => void) | undefined;
  /** Set for a temporary restore that runs while the original cluster does, and is then thrown away. */
  readonly isRehearsal?: boolean | undefined;
  readonly reporter: Reporter;
  /** Needed for a backup that is encrypted or in a bucket. */
  readonly access?: StoreAccess | undefined;
  /** Holds the files that the replayed state reads. @default they stay open until the process ends */
  readonly workspace?: Workspace;
}

type InWorkspace = ReplayOptions & { readonly workspace: Workspace };

/** Replays a data directory, or a copy of one. */
export const replayDirectory = (
  path: string,
  options: InWorkspace,
  stateMachine: StateMachine<unknown>,
): Promise<ReplayedLog> =>
  stableRead({
    sequence: () => withDirectory(path, superblockSequence),
    read: () => replayWhole(path, options, stateMachine),
    isIntact: () => true,
  });

async function replayWhole(
  path: string,
  { until, machine = null, unchecked, expect, onDamage, reporter, workspace }: InWorkspace,
  stateMachine: StateMachine<unknown>,
): Promise<ReplayedLog> {
  const inspect = openDirectory(path, workspace);
  const { reader, durable, head, certain } = await openWholeLog(inspect);
  expectMachine(path, machine);
  expect?.(reader.superblock.cluster);
  warnOfOmittedOps(reporter, omittedOps(reader));
  // The lowest segment always exists. Without it the copy is incomplete, even if it replays.
  const lowest = fileName('segment', reader.superblock.trim.segment);
  const isThere = await new Promise<boolean>((done) => inspect.disk.size(lowest, ({ ok }) => done(ok)));
  if (!isThere)
    throw fail(
      'BackupDamaged',
      `${lowest} is missing, so the copy is incomplete.`,
      'Use another backup or data directory.',
    );
  const replayed = await replayChecked(
    { path, machine, unchecked },
    {
      inspect,
      reader,
      durable,
      to: head,
      storage: workspace.storage((name) => reader.segments.readNow(name)),
      onProgress: (op) => reporter.progress(() => `replaying op ${op} of ${head}`),
      ...(until === undefined ? {} : { until }),
      stateMachine,
    },
  ).finally(reporter.endProgress);
  const { stopped, checkpoints } = replayed;
  // An op is lost only if the log has a header record at or after the op where the replay stopped. An op without a
  // header record was never completely written, so this node never acknowledged it.
  const isLost = stopped !== null && [...reader.headers.keys()].some((op) => op >= stopped.op);
  const isMissing = stopped !== null && stopped.op <= certain;
  const problem = isLost || isMissing ? stopped : checkpoints[0];
  if (problem === undefined) return replayed;
  onDamage?.(replayed.replay);
  throw fail(
    'BackupDamaged',
    `op ${problem.op}: ${problem.message}`,
    'Run `kimberlite verify` for details, and use another backup or data directory.',
  );
}
