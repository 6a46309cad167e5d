import { type backupProtocol, isDirectoryLocked, type LoadedMachine } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { requireDirectory } from '../directory/directory.ts';
import { stableRead } from '../directory/stable-read.ts';
import type { BackupKeys } from '../objects/key-file.ts';
import { ArchiveDamage, type ArchiveFiles, readPrepares } from './archive-files.ts';
import {
  basesOf,
  type Catalog,
  filesOfBases,
  firstLog,
  hasBase,
  lastLog,
  lastRange,
  type LogFile,
  logFileName,
  type Range,
  type ReadCatalog,
  readCatalog,
  type State,
} from './catalog.ts';
import { LocalFiles } from './local-files.ts';

/** An archive as it is stored. Its catalog includes the ops that were appended since the catalog was written. */
export interface Archive extends ReadCatalog {
  /** The path or URL. */
  readonly path: string;
  readonly files: ArchiveFiles;
  /** Whether an archiver is extending it. */
  readonly isRunning: () => Promise<boolean>;
  /**
   * For an archive in an object store, a value that keeps changing while the archiver works, even if the cluster is
   * idle.
   */
  readonly pulse?: string | null;
  /** Bytes at the end of the last log file that hold no complete op. */
  readonly tornBytes: number;
}

export const markOf = ({ op, id, timestamp }: backupProtocol.OpMark): backupProtocol.OpMark => ({ op, id, timestamp });

/** Reads the archive's current catalog. */
export type OpenArchive = () => Promise<Archive>;

/** Extends a log file's entry over the intact ops that follow it in the file. Returns the bytes that remain. */
export async function extendLog(files: ArchiveFiles, log: LogFile): Promise<number> {
  const size = (await files.size(logFileName(log))) ?? 0;
  try {
    for await (const { prepare } of readPrepares(files, log, log.bytes, size)) {
      if (prepare.header.parent !== log.end.id) break;
      log.end = markOf(prepare.header);
      log.bytes += prepare.bytes.length;
    }
  } catch (error) {
    if (!(error instanceof ArchiveDamage)) throw error;
  }
  return Math.max(0, size - log.bytes);
}

/**
 * Opens an archive in a local directory. `keys` are needed only if the directory is the spool of an encrypted archive,
 * where files wait to be uploaded.
 */
export async function openArchive(path: string, keys: BackupKeys | null = null): Promise<Archive> {
  requireDirectory(path);
  const read = readCatalog(path);
  const range = lastRange(read.catalog);
  const listedOp = lastLog(range).end.op;
  const files = new LocalFiles(path, keys);
  const tornBytes = await extendLog(files, lastLog(range));
  if (lastLog(range).end.op > listedOp) range.completeTo = 0;
  return { path, files, isRunning: () => isDirectoryLocked(path), ...read, tornBytes };
}

/** Runs `read` on an archive, and again if it fails because the archiver has pruned the files meanwhile. */
export function withArchive<T>(
  open: OpenArchive,
  read: (archive: Archive) => Promise<T>,
  isIntact: (found: T) => boolean = () => true,
): Promise<T> {
  return stableRead({
    sequence: async () => {
      const { catalog } = await open();
      return [firstLog(catalog.ranges[0] as Range).after.op, ...filesOfBases(basesOf(catalog)).keys()].join();
    },
    read: async () => read(await open()),
    isIntact,
  });
}

/** Throws unless the given state machine is the one that wrote the data. `subject` names the archive or the cluster. */
export function expectMachineOf(subject: string, origin: backupProtocol.Origin, machine: LoadedMachine | null): void {
  const given = machine?.machine.name ?? null;
  if (origin.machine === given) return;
  if (origin.machine === null)
    throw fail('WrongMachine', `${subject} holds tables, not machine "${given}".`, 'Remove --machine.');
  const problem = `${subject} holds machine "${origin.machine}", not ${given === null ? 'tables' : `"${given}"`}.`;
  throw fail('WrongMachine', problem, "Pass that machine's module with --machine.");
}

/** The newest state of a range that is known without a replay. */
export function newestState({ bases, logs }: Range): State | undefined {
  const reported = logs.findLast(({ state }) => state !== null)?.state ?? undefined;
  const base = bases.at(-1);
  return base !== undefined && base.op > (reported?.op ?? -1) ? base : reported;
}

/** Microseconds since 1970 up to which the range holds every op. */
export const coveredTo = (range: Range): number => Math.max(lastLog(range).end.timestamp, range.completeTo);

export const timeText = (timestamp: number): string => new Date(timestamp / 1000).toISOString();

export function durationText(ms: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000 });
  const [unit, unitMs] = units.find(([, each]) => ms % each === 0) ?? ['s', 1000];
  return `${ms / unitMs}${unit}`;
}

/** What a restore can reach, as `--json` prints it. */
export interface RangeRow {
  readonly firstOp: number;
  readonly lastOp: number;
  readonly firstPosition: number;
  /**
   * The position at op `positionOp`. If that op is below `lastOp`, the range may reach further: only a replay can tell
   * how many positions the later ops take.
   */
  readonly lastPosition: number;
  readonly positionOp: number;
  /** The earliest time that can be restored, or null if the range goes back to the creation of the cluster. */
  readonly from: string | null;
  readonly to: string;
}

export function rangeRows({ ranges }: Catalog): readonly RangeRow[] {
  return ranges.flatMap((range) => {
    const [first] = range.bases;
    if (first === undefined) return [];
    const newest = newestState(range) ?? first;
    return {
      firstOp: first.op,
      lastOp: lastLog(range).end.op,
      firstPosition: first.position,
      lastPosition: newest.position,
      positionOp: newest.op,
      from: first.op === 0 ? null : timeText(first.timestamp),
      to: timeText(coveredTo(range)),
    };
  });
}

export const describeRange = (row: RangeRow): string =>
  `positions ${row.firstPosition} to ${row.positionOp < row.lastOp ? 'at least ' : ''}${row.lastPosition}, ` +
  `from ${row.from ?? "the cluster's start"} to ${row.to}`;

/** Ops that no restore can reach. `beforeOp` and `to` are null until a base backup has been taken after the gap. */
export interface GapRow {
  readonly afterOp: number;
  readonly beforeOp: number | null;
  readonly from: string;
  readonly to: string | null;
}

export function gapRows(catalog: Catalog): readonly GapRow[] {
  const usable = catalog.ranges.filter(hasBase);
  return usable.flatMap((range, i) => {
    if (range === lastRange(catalog)) return [];
    const next = usable[i + 1]?.bases[0];
    const to = next === undefined ? null : timeText(next.timestamp);
    return { afterOp: lastLog(range).end.op, beforeOp: next?.op ?? null, from: timeText(coveredTo(range)), to };
  });
}

export const describeGap = ({ afterOp, beforeOp, from, to }: GapRow): string =>
  `gap after op ${afterOp} (${from}), ${beforeOp === null ? 'with no base after it yet' : `until op ${beforeOp} (${to})`}`;
