import { constants, copyFileSync, existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { inspectSuperblock, isTrimmed, type SuperblockInspection } from '@kimberlite/log';
import { copyStateMarks, createDirectory, HeldFiles, type LoadedMachine, writeMachineMarker } from '@kimberlite/node';
import { CliFailure, fail, type Reporter, syncPath } from '@kimberlite/tooling';
import { expectMachine } from './machine.ts';
import { completed, requireDirectory, withDirectory } from './directory.ts';
import { eraseCopy } from './erase-copy.ts';
import { warnOfOmittedOps } from './omitted-ops.ts';
import { repairCopy } from './repair-copy.ts';
import { type Verified, verifyDirectory, type VerifyDocument } from './verify-directory.ts';

/**
 * How many times to try the copy. A running node may trim files while they are being opened, which leaves a gap in the
 * copy.
 */
const attemptsMax = 5;

/**
 * A file is copied before the files that it refers to, so that the copy holds everything that it refers to: the
 * superblock, then checkpoints, then header records, then prepares. Packs never change and take long, so they come
 * last, when the node's trimming no longer matters.
 */
const order = [/^checkpoint-/, /^headers-/, /^segment-/, /^pack-/] as const;

export interface CopyOptions {
  /** Absolute paths. `to` must not exist. */
  readonly from: string;
  readonly to: string;
  readonly machine: LoadedMachine | null;
  readonly reporter: Reporter;
}

export interface DirectoryCopy {
  /** The result of verifying the finished copy. */
  readonly document: VerifyDocument;
  /** The number of problems that were repaired in the copy. */
  readonly repaired: number;
}

/**
 * Copies a node's data directory, then verifies and repairs the copy. The node may be running. A failure leaves no
 * copy.
 */
export async function copyDirectory({ from, to, machine, reporter }: CopyOptions): Promise<DirectoryCopy> {
  requireDirectory(from);
  if (!existsSync(join(from, 'superblock'))) {
    throw fail(
      'NoSuchDirectory',
      `${from} is not a data directory: it has no superblock.`,
      "Specify a node's data directory, such as .kimberlite/node-0",
    );
  }
  if (existsSync(join(to, unfinishedSuperblock)))
    throw fail('BackupExists', `${to} is a backup that was interrupted.`, 'Delete it, or choose another path.');
  if (existsSync(to)) throw fail('BackupExists', `${to} already exists.`, 'Choose another path.');
  expectMachine(from, machine);
  const check = (): Promise<Verified> => verifyDirectory(to, { machine, reporter, spoolDir: to });
  let copy: CheckedCopy | null = null;
  for (let attempt = 0; attempt < attemptsMax && problemOf(copy) !== null; attempt++) {
    rmSync(to, { recursive: true, force: true });
    try {
      await createDirectory(to);
      if (machine !== null) writeMachineMarker(to, machine.machine.name);
      copyStateMarks(from, to);
      copy = copyAll(from, to, await trimmedIn(from)) ? await checkCopy(check, to) : null;
      if (copy !== null && problemOf(copy) === null) copy = await withoutErasedData(check, to, copy);
    } catch (error) {
      rmSync(to, { recursive: true, force: true });
      throw error;
    }
  }
  const problem = problemOf(copy);
  if (copy === null || problem !== null) {
    rmSync(to, { recursive: true, force: true });
    throw fail(
      'BackupFailed',
      `Could not make an intact copy: ${problem}.`,
      'Run `kimberlite verify` on the source directory, or back up another node.',
    );
  }
  warnOfOmittedOps(reporter, copy.document.omittedOps);
  return copy;
}

type CheckedCopy = Verified & DirectoryCopy;

/** Verifies the copy. */
type Check = () => Promise<Verified>;

async function checkCopy(check: Check, path: string): Promise<CheckedCopy> {
  const found = await check();
  if (found.document.ok) return { repaired: 0, ...found };
  try {
    await repairCopy(path);
  } catch (error) {
    // The log does not open, so nothing can be repaired. The verification has already reported why.
    if (error instanceof CliFailure) return { repaired: 0, ...found };
    throw error;
  }
  // Carry the omitted ops over from the first check, because the repair has erased them from the copy.
  const { problems, omittedOps } = found.document;
  return checkAgain(check, problems.length, omittedOps);
}

async function checkAgain(check: Check, repaired: number, omittedOps: readonly number[]): Promise<CheckedCopy> {
  const found = await check();
  return { ...found, repaired, document: { ...found.document, omittedOps } };
}

async function withoutErasedData(check: Check, path: string, copy: CheckedCopy): Promise<CheckedCopy> {
  const { unerased, leftovers, repaired, document } = copy;
  for (const file of leftovers) rmSync(join(path, file));
  syncPath(path);
  if (unerased === null) return copy;
  await eraseCopy(path, { erased: unerased, head: document.stateHashOp });
  return checkAgain(check, repaired, document.omittedOps);
}

function problemOf(copy: CheckedCopy | null): string | null {
  if (copy === null) return 'the node kept changing its files during the copy';
  return copy.document.problems[0]?.message ?? copy.gap;
}

/** The copied superblock has this name until the copy is complete, so that an interrupted backup cannot be restored. */
const unfinishedSuperblock = 'unfinished-superblock';

/**
 * Returns a test for log files that the node has trimmed but still keeps for archivers. The copy skips them: they can
 * take gigabytes, and no restore reads them.
 */
async function trimmedIn(path: string): Promise<(file: string) => boolean> {
  const { chosen } = await withDirectory(path, (options) =>
    completed<SuperblockInspection>((done) => inspectSuperblock(options, done)),
  );
  return (file) => chosen.ok && isTrimmed(file, chosen.value.geometry, chosen.value.trim);
}

/** Copies into an empty directory. Returns false if a file was deleted meanwhile. */
function copyAll(from: string, to: string, isSkipped: (file: string) => boolean): boolean {
  // Copy the superblock before opening any other file. A superblock that was copied later might record an erasure as
  // complete, while the copy still held the erased packs.
  copyFileSync(join(from, 'superblock'), join(to, unfinishedSuperblock));
  const files = new HeldFiles(from);
  try {
    for (const pattern of order) {
      files.holdNew();
      for (const [name, place] of files.places) {
        if (!pattern.test(name) || isSkipped(name)) continue;
        const copy = join(to, name);
        copyFileSync(place, copy, constants.COPYFILE_FICLONE);
        syncPath(copy);
      }
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  } finally {
    files.release();
  }
  syncPath(join(to, unfinishedSuperblock));
  syncPath(to);
  renameSync(join(to, unfinishedSuperblock), join(to, 'superblock'));
  syncPath(to);
  return true;
}
