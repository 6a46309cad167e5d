import type { ReplayedLog, Until } from '@kimberlite/replay';
import { fileName, type InspectOptions } from '@kimberlite/log';
import type { LoadedMachine } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { Replay, StateMachine } from '@kimberlite/vsr';
import { expectMachineOf, withArchive } from '../backup/archive.ts';
import { isArchive } from '../backup/catalog.ts';
import { replayArchive } from '../backup/replay-archive.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { expectMachine, stateMachineOf } from '../machine-option.ts';
import type { Terminal } from '../terminal.ts';
import { replayChecked } from './checked-replay.ts';
import { withDirectory } from './directory.ts';
import { openWholeLog } from './whole-log.ts';
import { stableRead, superblockSequence } from './stable-read.ts';
import { omittedOps, warnOfOmittedOps } from './omitted-ops.ts';

interface ReplayOptions {
  readonly until?: Until | undefined;
  /** @default the table kernel */
  readonly machine?: LoadedMachine | null;
  /** Skips the comparison of a custom machine's replay with the states that the cluster had. */
  readonly unchecked?: boolean | undefined;
  readonly expect: (cluster: string) => void;
  /** Told how far it is. */
  readonly terminal: Terminal;
}

/**
 * Replays all that a directory holds, or all up to `until`, and hands over what another cluster can begin with. `expect`
 * may refuse before the work begins. Damage is an error: whatever is begun with a part of the data would hide it.
 */
export async function withReplay<T>(
  path: string,
  options: ReplayOptions,
  work: (replay: Replay) => Promise<T>,
): Promise<T> {
  const { until, machine = null, unchecked, expect, terminal } = options;
  const stateMachine = stateMachineOf(machine);
  const { replay, begins } = isArchive(path)
    ? await withArchive(path, async (archive) => {
        expectMachineOf(path, archive.catalog.origin, machine);
        expect(archive.catalog.origin.cluster);
        return { replay: await replayArchive(archive, { stateMachine, until, unchecked }, terminal), begins: null };
      })
    : await replayDirectory(path, options, stateMachine);
  if (until !== undefined && begins !== null) requireRetained(begins, until);
  if (until !== undefined) requireThere(replay, until);
  if (replay.op() === 0)
    throw fail(
      'BackupEmpty',
      `${path} contains no ops to restore.`,
      'Use `kimberlite format` to create an empty cluster.',
    );
  return work(replay);
}

/** Replays a data directory, or a copy of one. */
export const replayDirectory = (
  path: string,
  options: ReplayOptions,
  stateMachine: StateMachine<unknown>,
): Promise<ReplayedLog> =>
  stableRead({
    sequence: () => withDirectory(path, superblockSequence),
    read: () => withDirectory(path, (inspect) => replayWhole(inspect, path, options, stateMachine)),
    isIntact: () => true,
  });

async function replayWhole(
  inspect: InspectOptions,
  path: string,
  { until, machine = null, unchecked, expect, terminal }: ReplayOptions,
  stateMachine: StateMachine<unknown>,
): Promise<ReplayedLog> {
  const { reader, durable, head, certain } = await openWholeLog(inspect);
  expectMachine(path, machine);
  expect(reader.superblock.cluster);
  warnOfOmittedOps(terminal, omittedOps(reader));
  // Its lowest segment is there from the beginning. Without it this is a part of a copy, however well it replays.
  const lowest = fileName('segment', reader.superblock.trim.segment);
  const isThere = await new Promise<boolean>((done) => inspect.disk.size(lowest, ({ ok }) => done(ok)));
  if (!isThere)
    throw fail(
      'BackupDamaged',
      `${lowest} is missing, so the copy is incomplete.`,
      'Use another backup or data directory.',
    );
  const progress = terminalReporter(terminal);
  const replayed = await replayChecked(
    { path, machine, unchecked },
    {
      inspect,
      reader,
      durable,
      to: head,
      onProgress: (op) => progress.progress(() => `replaying op ${op} of ${head}`),
      ...(until === undefined ? {} : { until }),
      stateMachine,
    },
  ).finally(progress.endProgress);
  const { stopped, checkpoints } = replayed;
  // An op without a trace was never complete here, so this node has never acknowledged it.
  const isLost = stopped !== null && [...reader.headers.keys()].some((op) => op >= stopped.op);
  const isMissing = stopped !== null && stopped.op <= certain;
  const problem = isLost || isMissing ? stopped : checkpoints[0];
  if (problem === undefined) return replayed;
  throw fail(
    'BackupDamaged',
    `op ${problem.op}: ${problem.message}`,
    'Run `kimberlite verify` for details, and use another backup or data directory.',
  );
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
    const problem = `Position ${until.position} is not in the backup that this cluster was restored from.`;
    throw fail('PositionGone', problem, `Set --at to position ${replay.position()} or later.`);
  }
  throw fail(
    'PositionAhead',
    `The log ends at position ${replay.position()}.`,
    'Set --at to that position or an earlier one.',
  );
}
