import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { backupProtocol } from '@kimberlite/node';
import { ArchiveDamage, type ArchiveFiles, readPrepares } from '../archive/archive-files.ts';
import type { Archive } from '../archive/archive.ts';
import {
  type ArchivedBase,
  baseFileName,
  basesOf,
  type Catalog,
  filesOfBases,
  firstLog,
  hasBase,
  lastLog,
  type LogFile,
  logFileName,
  packFileName,
  type Range,
} from '../archive/catalog.ts';

// Finds the ops of a spool that the stored archive lacks, after another writer has taken the store over. Ops form a
// hash chain, so two logs that have the same id at one op also agree on every op before it.

export type Contents = Pick<Archive, 'catalog' | 'files'>;

async function holdsOp(files: ArchiveFiles, { logs }: Range, { op, id }: backupProtocol.OpMark): Promise<boolean> {
  if (logs.some(({ after, end }) => [after, end].some((mark) => mark.op === op && mark.id === id))) return true;
  const log = logs.find(({ after, end }) => after.op < op && op < end.op);
  if (log === undefined) return false;
  try {
    for await (const { prepare } of readPrepares(files, log))
      if (prepare.header.op === op) return prepare.header.id === id;
  } catch (error) {
    if (!(error instanceof ArchiveDamage)) throw error;
  }
  return false;
}

/** The runs of consecutive log files that are in the spool's directory, each with the bases that are there too. */
function localRanges({ path, catalog }: Archive, stored: Contents | null): Range[] {
  const storedFiles = filesOfBases(stored === null ? [] : basesOf(stored.catalog));
  const hasPack = (file: string): boolean => storedFiles.has(file) || existsSync(join(path, file));
  // A base is complete if each of its packs is in the spool or in the store, since it may share packs that were
  // uploaded earlier.
  const isComplete = (base: ArchivedBase): boolean =>
    existsSync(join(path, baseFileName(base))) && (base.segments?.packs ?? []).map(packFileName).every(hasPack);
  return catalog.ranges.flatMap((range) => {
    const runs: LogFile[][] = [[]];
    for (const log of range.logs) {
      if (existsSync(join(path, logFileName(log)))) runs.at(-1)?.push(log);
      else runs.push([]);
    }
    const bases = range.bases.filter((base) => base.checkpoint === null || isComplete(base));
    return runs
      .filter((logs) => logs.length > 0)
      .map((logs) => ({
        logs,
        bases: bases.filter(({ op }) => logs.some(({ after, end }) => after.op <= op && op <= end.op)),
        completeTo: logs.at(-1) === lastLog(range) ? range.completeTo : 0,
      }))
      .filter((run) => hasBase(run) || run.logs.some(({ bytes }) => bytes > 0));
  });
}

/**
 * Whether a restore from the store reaches every op after `firstOp` up to `end`, except those that retention has
 * pruned.
 */
async function isStored({ catalog, files }: Contents, firstOp: number, end: backupProtocol.OpMark): Promise<boolean> {
  const cutoff = (Date.now() - (catalog.retainMs ?? Number.POSITIVE_INFINITY)) * 1000;
  for (const range of catalog.ranges) {
    const [base] = range.bases;
    if (base === undefined || base.op > end.op || (base.op > firstOp && base.timestamp > cutoff)) continue;
    if (await holdsOp(files, range, end)) return true;
  }
  return false;
}

/** The parts of the spool with ops that the store lacks. */
export async function unsentRanges(spool: Archive, stored: Contents | null): Promise<Range[]> {
  const unsent: Range[] = [];
  for (const range of localRanges(spool, stored)) {
    const whole = spool.catalog.ranges.find(({ logs }) => logs.includes(firstLog(range)));
    // Ignore the ops before the range's first base, because they cannot be restored anyway.
    const firstOp = Math.max(firstLog(range).after.op, whole?.bases[0]?.op ?? 0);
    if (stored === null || !(await isStored(stored, firstOp, lastLog(range).end))) unsent.push(range);
  }
  return unsent;
}

/** A stored base, and the stored log files between it and a range of the spool. */
export interface Lead {
  readonly base: ArchivedBase;
  readonly logs: readonly LogFile[];
}

/**
 * Finds the newest stored base before a range of the spool, or else the oldest within the range. Null if no stored base
 * makes more of the range restorable.
 */
export async function findLead(spool: Contents, range: Range, { ranges }: Catalog): Promise<Lead | null> {
  const { after } = firstLog(range);
  const ownOp = range.bases[0]?.op ?? Number.POSITIVE_INFINITY;
  if (ownOp === after.op) return null;
  for (const { bases, logs } of ranges) {
    const base = bases.findLast(({ op }) => op <= after.op);
    if (base === undefined) continue;
    const between = logs.filter(({ end }) => base.op < end.op && end.op <= after.op);
    if ((between.at(-1)?.end ?? base).id === after.id) return { base, logs: between };
  }
  for (const base of ranges.flatMap(({ bases }) => bases))
    if (base.op < ownOp && (await holdsOp(spool.files, range, base))) return { base, logs: [] };
  return null;
}
