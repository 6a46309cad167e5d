import { constants, copyFileSync, existsSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { copyStateMarks, createDirectory, HeldFiles, type LoadedMachine, writeMachineMarker } from '@kimberlite/node';
import { CliFailure, fail, syncPath, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type BackupFlags, networkBackup } from '../backup/network-backup.ts';
import { type Context, examples, printJson, withCluster } from '../context.ts';
import { expectMachine, machineFrom, machineOption } from '../machine-option.ts';
import { requireDirectory } from '../offline/directory.ts';
import { eraseCopy } from '../offline/erase-copy.ts';
import { warnOfOmittedOps } from '../offline/omitted-ops.ts';
import { repairCopy } from '../offline/repair-copy.ts';
import { parseTtl } from '../security/arguments.ts';
import { line } from '../terminal.ts';
import { type Verified, verify } from './verify.ts';

/** A node that lets go of files just when they are opened may leave a copy with a hole; then it is copied again. */
const attemptsMax = 5;

/**
 * What names other files before those: the superblock, then checkpoints, then the header records, then the prepares they
 * name. So whatever is named in the copy is in the copy.
 */
const order = [/^superblock$/, /^checkpoint-/, /^headers-/, /^segment-/] as const;

export function addBackup(program: Command, context: Context): void {
  const command = withCluster(program.command('backup'), 'JSON')
    .summary('back up a cluster or a node, or archive the log')
    .description(
      'With one directory, fetch a backup from the cluster into it. The backup holds every write acknowledged before it began,\n' +
        "and is verified by a replay that must give the cluster's state hash. It needs the nodes' admin ports and an admin token.\n" +
        'With --follow, keep archiving the committed log, so that a restore can reach any position or time within the retention.\n\n' +
        "With two directories, copy a node's data directory, then verify the copy by checking every byte and replaying the log.\n" +
        'The node may be running. If it was up to date, the backup holds every write acknowledged before the copy began.\n\n' +
        'Use `kimberlite verify` to check a backup and `kimberlite restore` to create a new cluster from it.',
    )
    .argument('<dir>', 'write the backup here; or, with a second argument, copy this data directory')
    .argument('[backup]', 'write the copy here; the path must not exist yet')
    .option('--follow', 'keep archiving the log until interrupted; continue the archive if it exists')
    .option('--retain <duration>', "keep this much history (default: the archive's last setting, else 7d)", (text) =>
      parseTtl(text, '--retain'),
    )
    .option(
      '--base-every <duration>',
      'fetch a new base this often (default: 1d, or the retention if shorter)',
      (text) => parseTtl(text, '--base-every'),
    )
    .option(...machineOption)
    .action(async (directory: string, to: string | undefined, flags: BackupFlags) => {
      expectUsable(flags, to !== undefined);
      if (to === undefined) return networkBackup(context, resolve(context.directory, directory), flags);
      return backup(context, directory, to, flags.json === true, await machineFrom(context, flags.machine));
    });
  examples(command, [
    ['back up a cluster over the network', 'kimberlite backup --endpoints ws://127.0.0.1:7001 backup-today'],
    ['archive 30 days of history', 'kimberlite backup --follow --retain 30d archive'],
    ['copy a node of the local dev cluster', 'kimberlite backup .kimberlite/node-0 backup-today'],
    ['check the backup', 'kimberlite verify backup-today'],
  ]);
}

function expectUsable({ endpoints, tokenFile, ca, follow, retain, baseEvery }: BackupFlags, isCopy: boolean): void {
  if (isCopy && (endpoints ?? tokenFile ?? ca ?? follow) !== undefined) {
    throw new UsageFailure(
      'A backup over the network takes one directory. Remove the data directory, or --endpoints, --token-file, --ca and --follow.',
    );
  }
  if (follow !== true && (retain ?? baseEvery) !== undefined)
    throw new UsageFailure('--retain and --base-every need --follow.');
}

async function backup(
  context: Context,
  fromPath: string,
  toPath: string,
  json: boolean,
  machine: LoadedMachine | null,
): Promise<void> {
  const from = resolve(context.directory, fromPath);
  const to = resolve(context.directory, toPath);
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
  const check = (): Promise<Verified> => verify(context, to, undefined, machine);
  let copy: CheckedCopy | null = null;
  for (let attempt = 0; attempt < attemptsMax && problemOf(copy) !== null; attempt++) {
    rmSync(to, { recursive: true, force: true });
    try {
      await createDirectory(to);
      if (machine !== null) writeMachineMarker(to, machine.machine.name);
      copyStateMarks(from, to);
      copy = copyAll(from, to) ? await checkCopy(check, to) : null;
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
  const { document, repaired } = copy;
  const { cluster, replica, committedAtLeast, position, stateHash, stateHashOp, omittedOps } = document;
  warnOfOmittedOps(context.terminal, omittedOps);
  if (json)
    return printJson(context, {
      ok: true,
      backup: to,
      cluster,
      replica,
      committedAtLeast,
      position,
      stateHash,
      stateHashOp,
      repaired,
      omittedOps,
    });
  line(
    context.terminal.out,
    `${to}: replica ${replica} of cluster ${cluster}, to op ${stateHashOp}, state hash ${stateHash}`,
  );
  if (repaired > 0)
    line(context.terminal.out, `Repaired ${repaired} harmless problem(s) in the copy; ${from} is unchanged.`);
}

interface CheckedCopy extends Verified {
  /** Problems that `verify` found in the copy before its repair. */
  readonly repaired: number;
}

/** Verifies the copy. */
type Check = () => Promise<Verified>;

async function checkCopy(check: Check, path: string): Promise<CheckedCopy> {
  const found = await check();
  if (found.document.ok) return { repaired: 0, ...found };
  try {
    await repairCopy(path);
  } catch (error) {
    // The log does not open, and `verify` has said why.
    if (error instanceof CliFailure) return { repaired: 0, ...found };
    throw error;
  }
  // The repair has erased the omitted ops from the copy.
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

/** Name of the copied superblock until all the rest is there: an interrupted backup is none, and cannot be restored. */
const unfinishedSuperblock = 'unfinished-superblock';

/** Into an empty directory. False when a file went away meanwhile. */
function copyAll(from: string, to: string): boolean {
  const files = new HeldFiles(from);
  try {
    for (const pattern of order) {
      files.holdNew();
      for (const [name, place] of files.places) {
        if (!pattern.test(name)) continue;
        const copy = join(to, name === 'superblock' ? unfinishedSuperblock : name);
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
  syncPath(to);
  renameSync(join(to, unfinishedSuperblock), join(to, 'superblock'));
  syncPath(to);
  return true;
}
