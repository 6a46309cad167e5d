import { checkpointFile, type LogProblem, verifyLog, type VerifyReport } from '@kimberlite/log';
import { isDirectoryLocked, type LoadedMachine } from '@kimberlite/node';
import type { Reporter } from '@kimberlite/tooling';
import { expectMachine, stateMachineOf } from './machine.ts';
import { withWorkspace, type Workspace } from '../segments/workspace.ts';
import { stableRead, superblockSequence } from './stable-read.ts';
import { replayChecked } from './checked-replay.ts';
import { completed, openDirectory, withDirectory } from './directory.ts';
import { omittedOps } from './omitted-ops.ts';
import { openWholeLog } from './whole-log.ts';

type Problem = Omit<LogProblem, 'kind'> & {
  readonly kind: LogProblem['kind'] | 'replay' | 'superblock' | 'checkpoint';
};

/** What `verify --json` prints. */
export interface VerifyDocument {
  readonly ok: boolean;
  readonly stateHash: string;
  /** The op after which the state had `stateHash`. */
  readonly stateHashOp: number;
  /**
   * The end of the log: the highest op this replica holds. On a node that was stopped, or is idle, all of it is
   * committed.
   */
  readonly commit: number;
  /** The highest op that this directory alone proves committed. At most a pipeline below `commit`. */
  readonly committedAtLeast: number;
  readonly position: number;
  readonly cluster: string;
  readonly replica: number;
  readonly view: number;
  /** A node had the directory open. Its writes during the check are not covered. */
  readonly running: boolean;
  /** Fragments of torn writes that were never acknowledged. The next start clears them. */
  readonly unfinished: number;
  /** Intact ops after an apparently torn write, which were not replayed. */
  readonly omittedOps: readonly number[];
  readonly problems: readonly Problem[];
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

export interface VerifyOptions {
  /** Replays only up to this op. */
  readonly toOp?: number | undefined;
  readonly machine: LoadedMachine | null;
  readonly reporter: Reporter;
  /** The directory for working files. @default the temporary directory */
  readonly spoolDir?: string | undefined;
}

/** Checks every byte of a data directory and replays its log. A node may be running on it. */
export function verifyDirectory(path: string, options: VerifyOptions): Promise<Verified> {
  return stableRead({
    sequence: () => withDirectory(path, superblockSequence),
    read: () => withWorkspace(options.spoolDir, (workspace) => verifyOnce(workspace, path, options)),
    isIntact: ({ document }) => document.ok,
  });
}

async function verifyOnce(
  workspace: Workspace,
  path: string,
  { toOp, machine, reporter }: VerifyOptions,
): Promise<Verified> {
  const running = await isDirectoryLocked(path);
  const inspect = openDirectory(path, workspace);
  const { reader, durable, head, certain } = await openWholeLog(inspect);
  // Skip the check for an empty log, because a node records its machine's name only at its first start.
  if (head > 0) expectMachine(path, machine);
  const report = await completed<VerifyReport>((done) => verifyLog({ ...inspect, running, chainTo: certain }, done));
  const to = Math.min(toOp ?? head, head);
  const replayed = await replayChecked(
    { path, machine },
    {
      inspect,
      reader,
      durable,
      to,
      storage: workspace.storage((name) => reader.segments.readNow(name)),
      onProgress: (op) => reporter.progress(() => `replaying op ${op} of ${head}`),
      stateMachine: stateMachineOf(machine),
    },
  ).finally(reporter.endProgress);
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
  // A replay that stops early is a problem only at or below `certain`, the highest op that is proven committed. A
  // missing op above it either never committed, or the node will fetch it from its peers.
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
