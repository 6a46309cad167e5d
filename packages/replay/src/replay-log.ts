import { createKernelStateMachine } from '@kimberlite/adapter';
import {
  type CheckpointRef,
  checkpointParts,
  type DecodeText,
  nameContent,
  pipelineMax,
  type Prepare,
} from '@kimberlite/base';
import type { HeaderRecord, InspectOptions, LogReader } from '@kimberlite/log';
import {
  createReplay,
  type DurableState,
  type Replay,
  type ReplayStorage,
  runSteps,
  segmentsInMemory,
  type StateMachine,
  type StateMark,
} from '@kimberlite/vsr';
import { stopAt, type Until } from './stop-at.ts';

export interface ReplayedLog {
  /** The op the state hash belongs to: the last that was replayed. */
  readonly op: number;
  readonly stateHash: string;
  readonly position: number;
  /** Why the replay stopped early, or null if it did not. */
  readonly stopped: { readonly op: number; readonly message: string } | null;
  /** Checkpoints that are unreadable or differ from the replayed state. */
  readonly checkpoints: readonly CheckpointVerdict[];
  /** The start of the retained log. Both fields are 0 if it starts at op 1. */
  readonly begins: { readonly position: number; readonly timestamp: number };
  /** The final replay state, which the caller can continue. */
  readonly replay: Replay;
}

export interface CheckpointVerdict {
  readonly op: number;
  readonly message: string;
  /** The checkpoint is intact, but the replay gives another state. */
  readonly isDifferent?: true;
}

/**
 * The last op of the log, as a restarting replica would find it. Start from the highest op that the superblock lists,
 * and extend that by prepares from `logView`, the last view in which the replica was normal. Later records from other
 * views are ignored.
 */
export function endOfLog(durable: DurableState, headers: ReadonlyMap<number, HeaderRecord>): number {
  // Count the checkpoint's op too. After a state transfer, the log begins at the checkpoint and may have no later op.
  const suffixHead = durable.suffix.reduce<number>((highest, entry) => Math.max(highest, entry.op), durable.checkpoint);
  if (durable.view > durable.logView) return suffixHead;
  let head = suffixHead;
  for (const [op, record] of headers) {
    if (op > head && record.state === 'header' && record.header.view === durable.logView) head = op;
  }
  return head;
}

/** A lower bound on the commit number. It uses the rule that at most `pipelineMax` ops are uncommitted. */
export const committedAtLeast = (durable: DurableState, head: number): number =>
  Math.max(durable.commit, head - pipelineMax, 0);

/* oxlint-disable no-restricted-globals -- Replay awaits one read at a time, so these promises add no concurrency. */
const readPrepare = (reader: LogReader, op: number): Promise<Prepare | null> =>
  new Promise((resolve) => reader.read(op, resolve));

const readPart = (reader: LogReader, ref: CheckpointRef, part: number): Promise<Uint8Array | null> =>
  new Promise((resolve) => reader.readCheckpointPart(ref, part, resolve));
/* oxlint-enable no-restricted-globals */

/** Restores the replay from a checkpoint. Returns the problem, or null on success. */
async function restoreFrom(replay: Replay, reader: LogReader, ref: CheckpointRef): Promise<string | null> {
  const restoring = replay.restore(ref);
  for (let part = 0; part < checkpointParts(ref.contentBytes); part++) {
    const bytes = await readPart(reader, ref, part);
    if (bytes === null) return `part ${part} is damaged`;
    const pushed = restoring.push(bytes);
    if (!pushed.ok) return pushed.error;
  }
  const finished = restoring.finish();
  return finished.ok ? null : finished.error;
}

/**
 * The checkpoints that a replay may start from, ascending. Only those that the superblock names count: any other may be
 * half written, or about to be removed.
 */
const namedIn = (durable: DurableState): readonly CheckpointRef[] => [...durable.checkpoints].reverse();

export interface ReplayLogOptions<State> {
  readonly inspect: InspectOptions;
  readonly reader: LogReader;
  readonly durable: DurableState;
  readonly to: number;
  /**
   * A position or time at which to stop, if it comes before op `to`. Nothing is replayed if it lies before the start of
   * the retained log.
   */
  readonly until?: Until;
  /** Decodes UTF-8 text. The platform's own decoder is faster than the default. @default decodeUtf8 */
  readonly decodeText?: DecodeText;
  /** A custom machine to replay with. @default the table kernel */
  readonly stateMachine?: StateMachine<State>;
  /**
   * State hashes that the node recorded at earlier ops. If the replay does not reproduce one, it rejects with a
   * `ReplayMismatch`. Not for use with `until`.
   */
  readonly stateMarks?: readonly StateMark[];
  /** Begins at the newest readable checkpoint, as a restarting replica does. */
  readonly fromNewest?: boolean;
  /**
   * Where the replay reads and writes the segments of its state. It must also serve the segments of `reader`.
   * @default keeps the replay's own segments in memory
   */
  readonly storage?: ReplayStorage;
  readonly onProgress?: (op: number) => void;
}

/**
 * The state marks, which are recorded state hashes, whose ops are in this log, in ascending order. A quarantined
 * replica gets none, because its marks may describe a diverged state.
 */
export function marksInLog(reader: LogReader, durable: DurableState, marks: readonly StateMark[]): StateMark[] {
  if (durable.quarantined > 0) return [];
  const head = endOfLog(durable, reader.headers);
  const isInLog = ({ op, id }: StateMark): boolean => {
    const record = reader.headers.get(op);
    return op <= head && record?.state === 'header' && record.header.id === id;
  };
  return marks.filter(isInLog).sort((a, b) => a.op - b.op);
}

/**
 * Replays from the oldest checkpoint, or op 1, up to `to`, with the replica's own execution code. Checks that the
 * replay reproduces each later checkpoint byte for byte.
 */
export async function replayLog<State>(options: ReplayLogOptions<State>): Promise<ReplayedLog> {
  const { inspect, reader, durable, to, until, decodeText, stateMarks = [], fromNewest = false, onProgress } = options;
  const { cluster } = reader.superblock;
  const { hasher } = inspect;
  const { checkpointInterval, foundedIn } = durable;
  const { storage = { segments: segmentsInMemory((name) => reader.segments.readNow(name)) } } = options;
  const replayOf = <S>(machine: StateMachine<S>): Replay => {
    const stateMachine = until?.type === 'position' ? stopAt(machine, until.position) : machine;
    return createReplay({ cluster, hasher, stateMachine, checkpointInterval, foundedIn, stateMarks, ...storage });
  };
  const replay =
    options.stateMachine === undefined
      ? replayOf(createKernelStateMachine(decodeText === undefined ? {} : { decodeText }))
      : replayOf(options.stateMachine);
  const checkpoints: CheckpointVerdict[] = [];
  let stopped: ReplayedLog['stopped'] = null;
  const isUntrimmed = reader.superblock.trim.op <= 1;
  let begun = isUntrimmed && !fromNewest;
  for (const ref of fromNewest ? durable.checkpoints : namedIn(durable)) {
    const { op } = ref.header;
    if (begun || op > to) continue;
    const problem = await restoreFrom(replay, reader, ref);
    if (problem === null) begun = true;
    else checkpoints.push({ op, message: `the checkpoint cannot be read: ${problem}` });
  }
  if (!begun && !isUntrimmed)
    stopped = { op: 1, message: 'the log was trimmed, and there is no readable checkpoint to start from' };
  const begins = { position: replay.position(), timestamp: replay.timestamp() };
  const isThere = (): boolean => until?.type === 'position' && replay.position() >= until.position;
  const later = new Map(namedIn(durable).map((ref) => [ref.header.op as number, ref]));
  for (let op = replay.op() + 1; op <= to && stopped === null && !isThere(); op++) {
    const prepare = await readPrepare(reader, op);
    if (until?.type === 'timestamp' && prepare !== null && prepare.header.timestamp > until.timestamp) break;
    let applied = prepare === null ? null : replay.apply(prepare);
    if (applied?.ok === true) applied = runSteps(replay.settle());
    if (applied === null) stopped = { op, message: `the prepare of op ${op} is missing or damaged` };
    else if (!applied.ok) stopped = { op, message: applied.error };
    const checkpoint = later.get(op);
    if (
      stopped === null &&
      checkpoint !== undefined &&
      !isThere() &&
      nameContent(checkpoint.header, replay.content(), inspect.hasher).checksum !== checkpoint.checksum
    ) {
      const message = 'the stored checkpoint differs from the state produced by replaying the log';
      checkpoints.push({ op, message, isDifferent: true });
    }
    if (op % 1000 === 0) onProgress?.(op);
  }
  const reached = { op: replay.op(), stateHash: replay.stateHash(), position: replay.position() };
  return { ...reached, stopped, checkpoints, begins, replay };
}
