import { errorMessage } from '@kimberlite/base/internal';
import type { backupProtocol, LoadedMachine } from '@kimberlite/node';
import type { Archive } from '../archive/archive.ts';
import {
  baseFileName,
  basesOf,
  type Catalog,
  filesOfBases,
  logFileName,
  type Verification,
} from '../archive/catalog.ts';
import { type Problem, sizeProblems, verifyFromBase } from '../archive/verify-archive.ts';
import { catalogObject, failedWith } from '../objects/object-store.ts';
import { takenOver } from '../store/store-writer.ts';
import { readStored } from '../store/stored-catalog.ts';
import { storedFiles } from '../store/stored-files.ts';
import type { ArchiveWriter } from './archive-writer.ts';

// A *pass* verifies one base after another with its log, the newest first. The catalog records each step, so the
// schedule and an unfinished pass outlast the archiver.

/** The most problems that the catalog records. `kimberlite verify` lists them all. */
const problemsMax = 20;
/** A verification pass counts as overdue once it is late by half of its period, or by this long if that is more. */
const graceMsMin = 600_000;

type Pass = NonNullable<Verification['pass']>;
const newPass = (followsRepair: boolean): Pass => ({ beforeOp: null, problems: [], followsRepair });

/**
 * Sets the period of the scheduled verification, keeping its last result. An undefined `everyMs` removes the schedule.
 */
export function schedule(catalog: Catalog, everyMs: number | undefined, nowMs: number): void {
  if (everyMs === undefined) delete catalog.verification;
  else catalog.verification = { scheduledAtMs: nowMs, last: null, pass: null, ...catalog.verification, everyMs };
}

export function isVerificationDue(catalog: Catalog, nowMs: number): boolean {
  if (catalog.verification === undefined) return false;
  const { last, pass, everyMs } = catalog.verification;
  // Take the absolute difference, because the clock may have been set back.
  if (last === null || pass !== null || Math.abs(nowMs - last.atMs) >= everyMs) return true;
  if (last.problems.length === 0) return false;
  // Verify again early once the damaged files have been pruned, so that the warning about them ends.
  const logs = catalog.ranges.flatMap((range) => range.logs.map(logFileName));
  const listed = new Set([
    catalogObject,
    ...logs,
    ...basesOf(catalog).map(baseFileName),
    ...filesOfBases(basesOf(catalog)).keys(),
  ]);
  return !last.problems.some(({ file }) => listed.has(file));
}

export const describeProblems = ([first, ...rest]: readonly Problem[]): string | undefined =>
  first && `${first.file}: ${first.message}${rest.length > 0 ? `, and ${rest.length} more` : ''}`;

export function verificationReport({ verification }: Catalog, nowMs: number): backupProtocol.Report {
  if (verification === undefined) return {};
  const { last, everyMs, scheduledAtMs } = verification;
  const overdueAtMs = (last === null ? scheduledAtMs : last.atMs + everyMs) + Math.max(graceMsMin, everyMs / 2);
  return {
    verifyWithinMs: Math.max(0, Math.round(overdueAtMs - nowMs)),
    ...(last !== null && { verifiedAgeMs: Math.max(0, nowMs - last.atMs), damage: describeProblems(last.problems) }),
  };
}

/** Opens the archive as a restore would read it, without the data that is only in the spool. */
async function openDurable(writer: ArchiveWriter, signal: AbortSignal): Promise<Pick<Archive, 'catalog' | 'files'>> {
  const { catalog, spool, local } = writer;
  if (spool === undefined) return { catalog: structuredClone(catalog), files: local };
  const { store } = spool.destination;
  await spool.ship(catalog, signal);
  const stored = await readStored(store, signal);
  if (!stored?.catalog) throw takenOver(store.location);
  return { catalog: stored.catalog, files: storedFiles(store, stored.files, signal) };
}

interface Verifying {
  readonly writer: ArchiveWriter;
  readonly machine: LoadedMachine | null;
  readonly signal: AbortSignal;
}

/** Verifies the pass's next base. Returns its problems and its op, or null for the op if no older base remains. */
async function checkNext({ writer, machine, signal }: Verifying, { beforeOp }: Pass) {
  try {
    const archive = await openDurable(writer, signal);
    const remaining = basesOf(archive.catalog).filter(({ op }) => op < (beforeOp ?? Infinity));
    const base = remaining.pop();
    const problems = beforeOp === null ? await sizeProblems(archive) : [];
    if (base === undefined) return { problems, op: null };
    problems.push(...(await verifyFromBase(archive, base, { machine, spoolDir: writer.path, signal })));
    return { problems, op: remaining.length > 0 ? base.op : null };
  } catch (error) {
    if (!failedWith(error, 'BackupDamaged')) throw error;
    return { problems: [{ file: catalogObject, offset: 0, message: errorMessage(error) }], op: null };
  }
}

/**
 * Takes one step of a verification pass; nothing may be pruned meanwhile. Returns the pass's problems after its last
 * step, else null. New damage schedules a new base backup, and then one more pass to find the damage that remains.
 */
export async function verifyNext(verifying: Verifying, state: Verification): Promise<readonly Problem[] | null> {
  const { writer } = verifying;
  const pass = (state.pass ??= newPass(false));
  const found = await checkNext(verifying, pass);
  const problems = [...new Map([...pass.problems, ...found.problems].map((each) => [each.file, each])).values()];
  await writer.spool?.resendLogs(found.problems.map(({ file }) => file));
  pass.problems = problems.slice(0, problemsMax);
  pass.beforeOp = found.op;
  if (found.op === null) {
    const isNews = pass.problems.some(({ file }) => !state.last?.problems.some((known) => known.file === file));
    const repairs = isNews && !pass.followsRepair;
    state.last = { atMs: Date.now(), problems: pass.problems };
    state.pass = repairs ? newPass(true) : null;
    writer.catalog.isUnverified ||= repairs;
  }
  writer.save();
  return found.op === null ? pass.problems : null;
}
