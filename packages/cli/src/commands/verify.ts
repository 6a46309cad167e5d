import { resolve } from 'node:path';
import { formatView } from '@kimberlite/base';
import { checkpointFile, type InspectOptions, type LogProblem, type VerifyReport, verifyLog } from '@kimberlite/log';
import { isDirectoryLocked, type LoadedMachine } from '@kimberlite/node';
import type { Command } from 'commander';
import { isArchive } from '../backup/catalog.ts';
import { printArchiveVerdict, verifyArchive } from '../backup/verify-archive.ts';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { expectMachine, machineFrom, machineOption, stateMachineOf } from '../machine-option.ts';
import { replayChecked } from '../offline/checked-replay.ts';
import { completed, withDirectory } from '../offline/directory.ts';
import { openWholeLog } from '../offline/whole-log.ts';
import { stableRead, superblockSequence } from '../offline/stable-read.ts';
import { line, type Terminal } from '../terminal.ts';
import { omittedOps, warnOfOmittedOps } from '../offline/omitted-ops.ts';

type Problem = Omit<LogProblem, 'kind'> & {
  readonly kind: LogProblem['kind'] | 'replay' | 'superblock' | 'checkpoint';
};

/** What `verify --json` prints. */
export interface VerifyDocument {
  readonly ok: boolean;
  readonly stateHash: string;
  /** The op whose state that is. */
  readonly stateHashOp: number;
  /** The end of the log: the highest op this replica holds. On a node that was stopped, or is idle, all of it is committed. */
  readonly commit: number;
  /** Of these it is certain from this directory alone; at most a pipeline less than `commit`. */
  readonly committedAtLeast: number;
  readonly position: number;
  readonly cluster: string;
  readonly replica: number;
  readonly view: number;
  /** A node had the directory open: what it wrote meanwhile is not in this. */
  readonly running: boolean;
  /** Pieces of writes that were cut off and never acknowledged; the next start clears them. */
  readonly unfinished: number;
  /** Intact ops after an apparently torn write, which were not replayed. */
  readonly omittedOps: readonly number[];
  readonly problems: readonly Problem[];
}

export function addVerify(program: Command, context: Context): void {
  const command = withJson(program.command('verify'))
    .summary('check a data directory for damage')
    .description(
      "Check every byte of a data directory, then replay the log from the oldest checkpoint with the node's state machine.\n" +
        'The replay must reproduce later checkpoints exactly. The state hash matches `kimberlite status` at the same op.\n' +
        'An archive is replayed from each of its bases. Its gaps are listed, but do not count as problems.\n' +
        'The command is read-only, and the node may be running. The exit code is 1 if a problem is found.',
    )
    .argument('<dir>', 'check this data directory, backup or archive')
    .option(
      '--op <n>',
      'replay only up to this op, to compare with an earlier state hash',
      wholeNumber('--op', 0, 2 ** 48),
    )
    .option(...machineOption)
    .action(async (path: string, options: { json?: boolean; op?: number; machine?: string }) => {
      const machine = await machineFrom(context, options.machine);
      const directory = resolve(context.directory, path);
      if (isArchive(directory)) {
        const verdict = await verifyArchive(directory, { toOp: options.op, machine, terminal: context.terminal });
        if (options.json === true) printJson(context, verdict);
        else printArchiveVerdict(context.terminal, verdict);
        process.exitCode = verdict.ok ? 0 : 1;
        return;
      }
      const { document } = await verify(context, directory, options.op, machine);
      if (options.json === true) printJson(context, document);
      else printVerdict(context.terminal, document);
      warnOfOmittedOps(context.terminal, document.omittedOps);
      process.exitCode = document.ok ? 0 : 1;
    });
  examples(command, [
    ['check a node of the local dev cluster', 'kimberlite verify .kimberlite/node-0'],
    ['compare with the running node', `kimberlite verify .kimberlite/node-0 --json | jq '[.stateHashOp, .stateHash]'`],
  ]);
}

export interface Verified {
  readonly document: VerifyDocument;
  /** Why the replay ended before ops that the log holds. A node fetches the op from its peers; `restore` cannot. */
  readonly gap: string | null;
  /** The op of a requested erasure that the directory has not completed. */
  readonly unerased: number | null;
  /** Files of an interrupted write or trim. */
  readonly leftovers: readonly string[];
}

export function verify(
  context: Context,
  path: string,
  toOp: number | undefined,
  machine: LoadedMachine | null,
): Promise<Verified> {
  return stableRead({
    sequence: () => withDirectory(path, superblockSequence),
    read: () => withDirectory(path, (inspect) => verifyOnce(context, inspect, path, toOp, machine)),
    isIntact: ({ document }) => document.ok,
  });
}

async function verifyOnce(
  context: Context,
  inspect: InspectOptions,
  path: string,
  toOp: number | undefined,
  machine: LoadedMachine | null,
): Promise<Verified> {
  const running = await isDirectoryLocked(path);
  const { reader, durable, head, certain } = await openWholeLog(inspect);
  // A node marks its directory on its first start.
  if (head > 0) expectMachine(path, machine);
  const report = await completed<VerifyReport>((done) => verifyLog({ ...inspect, running, chainTo: certain }, done));
  const progress = terminalReporter(context.terminal);
  const to = Math.min(toOp ?? head, head);
  const replayed = await replayChecked(
    { path, machine },
    {
      inspect,
      reader,
      durable,
      to,
      onProgress: (op) => progress.progress(() => `replaying op ${op} of ${head}`),
      stateMachine: stateMachineOf(machine),
    },
  ).finally(progress.endProgress);
  // A checkpoint that the superblock does not name is a leftover: no start reads it, and a trim removes it.
  const leftovers = report.checkpoints.filter(({ op }) => !durable.checkpoints.some(({ header }) => header.op === op));
  const problems: Problem[] = report.problems.filter((problem) => !leftovers.some(({ file }) => file === problem.file));
  for (const { file, offset, nextOp } of reader.damagedGaps) {
    const message = `the prepare before op ${nextOp} is damaged and has no header record`;
    problems.push({ file, offset, kind: 'prepare', message });
  }
  const { stopped } = replayed;
  for (const { op, message } of replayed.checkpoints) {
    if (!problems.some((other) => other.op === op)) {
      problems.push({ file: checkpointFile(op), offset: 0, op, kind: 'checkpoint', message });
    }
  }
  // Above what is certainly committed an op may be missing here: it is fetched from the others, or was never needed.
  if (stopped !== null && stopped.op <= certain && !problems.some(({ op }) => op === stopped.op)) {
    problems.push({ file: '', offset: 0, op: stopped.op, kind: 'replay', message: stopped.message });
  }
  const document = {
    ok: problems.length === 0,
    stateHash: replayed.stateHash,
    stateHashOp: replayed.op,
    commit: stopped === null ? head : replayed.op,
    committedAtLeast: certain,
    position: replayed.position,
    cluster: reader.superblock.cluster,
    replica: reader.superblock.replica,
    view: durable.view,
    running,
    unfinished: report.unfinished.length,
    omittedOps: omittedOps(reader),
    problems,
  };
  const hasGap = stopped !== null && [...reader.headers.keys()].some((op) => op >= stopped.op);
  const erasure = replayed.replay.erasure();
  const unerased = report.needsErasure(erasure) ? erasure.op : null;
  return { document, gap: hasGap ? stopped.message : null, unerased, leftovers: report.leftovers };
}

const shownMax = 50;

function printVerdict(terminal: Terminal, d: VerifyDocument): void {
  const { colors } = terminal;
  const beside = d.running ? ' (a node is running on it)' : '';
  line(terminal.out, `replica ${d.replica} of cluster ${d.cluster}, ${formatView(d.view)}${beside}`);
  line(terminal.out, `replayed to op ${d.stateHashOp} (position ${d.position}), state hash ${d.stateHash}`);
  if (d.unfinished > 0)
    line(
      terminal.out,
      `${d.unfinished} fragment(s) of an unacknowledged write at the end of the log; the next start clears them`,
    );
  for (const { file, offset, op, kind, message } of d.problems.slice(0, shownMax)) {
    const where = file === '' ? '' : ` ${file} at ${offset}`;
    line(terminal.out, `${colors.red('✗')} ${kind}${where}${op === undefined ? '' : ` (op ${op})`}: ${message}`);
  }
  if (d.problems.length > shownMax) line(terminal.out, `… and ${d.problems.length - shownMax} more (--json lists all)`);
  if (d.ok) line(terminal.out, colors.green('✓ No damage found.'));
  else
    line(
      terminal.out,
      colors.red(
        `${d.problems.length} problem(s). A running node's scrubber repairs damage, fetching prepares and checkpoints from other replicas.`,
      ),
    );
}
