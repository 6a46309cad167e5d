import { fail } from '@kimberlite/tooling';
import type { Replay } from '@kimberlite/vsr';
import type { VerifyOptions } from '../directory/verify-directory.ts';
import { stateMachineOf } from '../directory/machine.ts';
import { withWorkspace } from '../segments/workspace.ts';
import { ArchiveDamage } from './archive-files.ts';
import {
  type Archive,
  expectMachineOf,
  type GapRow,
  gapRows,
  type OpenArchive,
  type RangeRow,
  rangeRows,
  withArchive,
} from './archive.ts';
import {
  type ArchivedBase,
  baseFileName,
  basesOf,
  filesOfBases,
  lastLog,
  lastRange,
  logFileName,
  type Range,
} from './catalog.ts';
import { explainDamage } from './replay-archive.ts';
import { ChangedMachine, expectState, loadBase, openPacks, type Replaying, replayLogs } from './replay-range.ts';

export interface Problem {
  readonly file: string;
  readonly offset: number;
  readonly message: string;
}

/** What `verify --json` prints for an archive. */
export interface ArchiveVerdict {
  /** No file is damaged. An archive with gaps can be intact. */
  readonly ok: boolean;
  readonly cluster: string;
  /** The last state that was replayed. The hash is empty if there is none. */
  readonly stateHash: string;
  readonly stateHashOp: number;
  readonly position: number;
  /** An archiver had the directory open. */
  readonly running: boolean;
  readonly tornBytes: number;
  readonly ranges: readonly RangeRow[];
  readonly gaps: readonly GapRow[];
  readonly problems: readonly Problem[];
}

/**
 * Compares each file's size with the catalog. This finds missing files and extra bytes that a replay would never read.
 */
export async function sizeProblems({ files, catalog }: Pick<Archive, 'files' | 'catalog'>): Promise<Problem[]> {
  const growing = logFileName(lastLog(lastRange(catalog)));
  const expected = [
    ...[...filesOfBases(basesOf(catalog))].map(([file, bytes]) => ({ file, bytes })),
    ...catalog.ranges.flatMap(({ logs }) => logs.map((log) => ({ file: logFileName(log), bytes: log.bytes }))),
  ];
  const sizes: (number | undefined)[] = [];
  for (const { file } of expected) sizes.push(await files.size(file));
  return expected.flatMap(({ file, bytes }, i) => {
    const size = sizes[i];
    if (size === undefined) return { file, offset: 0, message: 'the file is missing' };
    if (size === bytes || (size > bytes && file === growing)) return [];
    return { file, offset: Math.min(size, bytes), message: `the file has ${size} bytes instead of ${bytes}` };
  });
}

/**
 * Loads each base and replays up to the next, so that damage after one base does not keep later bases from being
 * checked. Returns the last replay's state.
 */
async function replayBases(
  shared: Omit<Replaying, 'workspace'> & Pick<VerifyOptions, 'spoolDir'>,
  { bases, logs }: Range,
  toOp: number,
  problems: Problem[],
  only?: ArchivedBase,
) {
  let reached: Pick<ArchiveVerdict, 'stateHash' | 'stateHashOp' | 'position'> | undefined;
  const report = ({ file, offset, message }: ArchiveDamage): void => {
    if (!problems.some((known) => known.file === file)) problems.push({ file, offset, message });
  };
  for (const [i, base] of bases.entries()) {
    if (base.op > toOp) break;
    if (only !== undefined && base !== only) continue;
    const next = bases[i + 1];
    let replay: Replay | undefined;
    try {
      await withWorkspace(shared.spoolDir, async (workspace) => {
        const options = { workspace, ...shared };
        const packs = await openPacks(options, base, report);
        replay = await loadBase(options, base, packs);
        expectState(options, replay, base, baseFileName(base));
        await replayLogs(options, replay, logs, Math.min(next?.op ?? toOp, toOp));
        if (next !== undefined) expectState(options, replay, next, baseFileName(next));
      });
    } catch (error) {
      if (!(error instanceof ArchiveDamage) || error instanceof ChangedMachine) return explainDamage(error);
      report(error);
    }
    if (replay) reached = { stateHash: replay.stateHash(), stateHashOp: replay.op(), position: replay.position() };
  }
  return reached;
}

/** Verifies one of the catalog's bases, and the log up to the next. */
export async function verifyFromBase(
  { files, catalog }: Pick<Archive, 'files' | 'catalog'>,
  base: ArchivedBase,
  { machine, spoolDir, signal }: Pick<VerifyOptions, 'machine' | 'spoolDir'> & { readonly signal: AbortSignal },
): Promise<readonly Problem[]> {
  const onProgress = (): void => signal.throwIfAborted();
  const options = { files, origin: catalog.origin, stateMachine: stateMachineOf(machine), spoolDir, onProgress };
  const problems: Problem[] = [];
  for (const range of catalog.ranges) await replayBases(options, range, Number.POSITIVE_INFINITY, problems, base);
  // If the check was aborted, throw instead of reporting the interrupted reads as damage.
  signal.throwIfAborted();
  return problems;
}

async function verifyOnce(
  archive: Archive,
  { toOp, machine, reporter, spoolDir }: VerifyOptions,
): Promise<ArchiveVerdict> {
  const { path, files, catalog, damaged, tornBytes } = archive;
  const { origin } = catalog;
  expectMachineOf(path, origin, machine);
  const ranges = rangeRows(catalog);
  if (toOp !== undefined && !ranges.some(({ firstOp, lastOp }) => firstOp <= toOp && toOp <= lastOp)) {
    const held = ranges.map(({ firstOp, lastOp }) => `${firstOp} to ${lastOp}`).join(', ');
    throw fail('OpNotFound', `Op ${toOp} is not in the archive, which holds ops ${held}.`);
  }
  const running = await archive.isRunning();
  const problems = [...damaged.map((copy) => ({ offset: 0, ...copy })), ...(await sizeProblems(archive))];
  if (ranges.length === 0) {
    const file = logFileName(lastLog(lastRange(catalog)));
    problems.push({ file, offset: 0, message: 'the archive has no base, so its log cannot be restored' });
  }
  const onProgress = (op: number): void => reporter.progress(() => `replaying op ${op} of ${ranges.at(-1)?.lastOp}`);
  const options = { files, origin, stateMachine: stateMachineOf(machine), spoolDir, onProgress };
  let reached = { stateHash: '', stateHashOp: 0, position: 0 };
  for (const range of catalog.ranges) {
    reached =
      (await replayBases(options, range, toOp ?? Number.POSITIVE_INFINITY, problems).finally(reporter.endProgress)) ??
      reached;
  }
  const gaps = gapRows(catalog);
  return { ok: problems.length === 0, cluster: origin.cluster, ...reached, running, tornBytes, ranges, gaps, problems };
}

export const verifyArchive = (open: OpenArchive, options: VerifyOptions): Promise<ArchiveVerdict> =>
  withArchive(
    open,
    (archive) => verifyOnce(archive, options),
    ({ ok }) => ok,
  );
