import type { Until } from '@kimberlite/replay';
import { CliFailure, fail, type Reporter } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import type { ReplayOptions } from '../directory/replay-directory.ts';
import { useOriginalCode } from '../directory/machine.ts';
import { ArchiveDamage } from './archive-files.ts';
import {
  type Archive,
  coveredTo,
  describeGap,
  describeRange,
  gapRows,
  newestState,
  rangeRows,
  timeText,
} from './archive.ts';
import { type ArchivedBase, baseFileName, hasBase, lastLog, type Range } from './catalog.ts';
import { ChangedMachine, expectState, loadBase, type Replaying, replayLogs } from './replay-range.ts';

/** Rethrows damage as the failure of a command. */
export function explainDamage(error: unknown): never {
  if (error instanceof ChangedMachine) throw fail('WrongMachine', `${error.message}.`, useOriginalCode);
  if (!(error instanceof ArchiveDamage)) throw error;
  const fix =
    'Run `kimberlite verify` for details. Use another backup, or a position or time that does not need this file.';
  throw fail('BackupDamaged', `${error.describe()}.`, fix);
}

/** The bases of a range from which a replay reaches `until`, best first. */
export function basesFor({ bases }: Range, until: Until | undefined): readonly ArchivedBase[] {
  const newestFirst = bases.toReversed();
  if (until === undefined) return newestFirst;
  if (until.type === 'timestamp') return newestFirst.filter(({ timestamp }) => timestamp <= until.timestamp);
  // Several ops can have the same position. Prefer an earlier base, from which the replay always ends at the first of
  // them, whichever bases are added later.
  return [
    ...newestFirst.filter(({ position }) => position < until.position),
    ...bases.filter(({ position }) => position === until.position),
  ];
}

function outOfReach({ catalog }: Archive, until: Until, range: Range | undefined): CliFailure {
  const target = until.type === 'position' ? `Position ${until.position}` : timeText(until.timestamp);
  const [code, where] =
    range === undefined
      ? ['PositionGone', 'before the start of']
      : range === catalog.ranges.at(-1)
        ? ['PositionAhead', 'after the end of']
        : ['PositionInGap', 'in a gap of'];
  const available = rangeRows(catalog).map(describeRange).join('\n');
  return fail(
    code,
    `${target} is ${where} the archive, which holds:\n${available}`,
    'Choose a position or time in it.',
  );
}

async function loadFirstIntact(
  options: Replaying,
  bases: readonly ArchivedBase[],
  reporter: Reporter,
): Promise<Replay> {
  const [base, ...others] = bases as [ArchivedBase, ...ArchivedBase[]];
  try {
    return await loadBase(options, base);
  } catch (error) {
    if (!(error instanceof ArchiveDamage) || others.length === 0) throw error;
    reporter.note(`Warning: ${error.describe()}. Using another base.`);
    return loadFirstIntact(options, others, reporter);
  }
}

/** Warns of ops that a replay to the end of the archive will omit, and of anything that may change its result. */
async function warnOfEnd(
  { catalog, tornBytes, isRunning }: Archive,
  reporter: Reporter,
  { onGap, isRehearsal }: Pick<ReplayOptions, 'onGap' | 'isRehearsal'>,
): Promise<void> {
  const open = gapRows(catalog).find(({ beforeOp }) => beforeOp === null);
  if (open !== undefined) {
    reporter.note(`Warning: the archive has a ${describeGap(open)}. Later ops are omitted.`);
    onGap?.(describeGap(open));
  }
  if (await isRunning()) {
    if (isRehearsal === true) return;
    reporter.note(
      'Warning: an archiver is extending this archive. Stop it or use --at, so that all copies get the same state.',
    );
  } else if (tornBytes > 0) {
    reporter.note(`Warning: omitted ${tornBytes} bytes of an unfinished write at the end of the archive.`);
  }
}

/**
 * Checks that a custom machine's code still reproduces the cluster's history. There may be no recorded state hash at
 * `op`, where the main replay ended, so this replays again up to the next recorded hash and compares there.
 */
async function checkNextState(limited: Replaying, { bases, logs }: Range, baseOp: number, op: number): Promise<void> {
  const base = bases.find((each) => each.op === baseOp);
  const later = [...bases, ...logs.flatMap(({ state }) => state ?? [])].filter((state) => state.op >= op);
  const [next] = later.sort((a, b) => a.op - b.op);
  if (limited.origin.machine === null || limited.unchecked === true || base === undefined || next === undefined) return;
  const options = { ...limited, until: undefined };
  try {
    const replay = await loadBase(options, base);
    await replayLogs(options, replay, logs, next.op);
    expectState(options, replay, next, baseFileName(base));
  } catch (error) {
    // Damage after the target, or a version that only later ops need, does not affect the result.
    if (error instanceof ChangedMachine || !(error instanceof ArchiveDamage || error instanceof CliFailure))
      throw error;
  }
}

/** Throws if the catalog shows that the archive lacks `until`. Returns the range to replay, unless none has a base. */
export function expectTarget(archive: Archive, until: Until | undefined): Range | undefined {
  const ranges = archive.catalog.ranges.filter(hasBase);
  const range = ranges.findLast((each) => basesFor(each, until).length > 0);
  if (until !== undefined && (range === undefined ? ranges.length > 0 : isKnownToEndBefore(range, until)))
    throw outOfReach(archive, until, range);
  return range;
}

type ArchiveOptions = Pick<Replaying, 'stateMachine' | 'workspace'> &
  Pick<ReplayOptions, 'until' | 'unchecked' | 'onDamage' | 'onGap' | 'isRehearsal'>;

/** Replays an archive up to `until`, or to its end. Fails unless the archive holds that point. */
export async function replayArchive(
  archive: Archive,
  { stateMachine, workspace, until, unchecked, onDamage, onGap, isRehearsal }: ArchiveOptions,
  reporter: Reporter,
): Promise<Replay> {
  const { path, files, catalog } = archive;
  const range = expectTarget(archive, until);
  if (until === undefined) await warnOfEnd(archive, reporter, { onGap, isRehearsal });
  if (range === undefined) throw fail('BackupDamaged', `${path} has no base.`, 'Use another backup.');
  const last = lastLog(range);
  const onProgress = (op: number): void => reporter.progress(() => `replaying op ${op} of ${last.end.op}`);
  const options = { files, workspace, origin: catalog.origin, stateMachine, until, unchecked, onProgress };
  try {
    const replay = await loadFirstIntact(options, basesFor(range, until), reporter);
    const baseOp = replay.op();
    await replayLogs(options, replay, range.logs).catch((error: unknown) => {
      if (error instanceof ArchiveDamage) onDamage?.(replay);
      throw error;
    });
    if (until !== undefined && replay.op() > baseOp) await checkNextState(options, range, baseOp, replay.op());
    if (until?.type !== 'position' || replay.position() >= until.position) return replay;
    last.state = { op: replay.op(), position: replay.position(), stateHash: replay.stateHash() };
    throw outOfReach(archive, until, range);
  } catch (error) {
    return explainDamage(error);
  } finally {
    reporter.endProgress();
  }
}

function isKnownToEndBefore(range: Range, until: Until): boolean {
  // Times are given and printed in milliseconds.
  if (until.type === 'timestamp') return Math.floor(coveredTo(range) / 1000) < Math.floor(until.timestamp / 1000);
  const newest = newestState(range);
  return newest?.op === lastLog(range).end.op && newest.position < until.position;
}
