import { type CheckpointRef, type PrepareHeader, type RecoveredLog, replicasMax } from '@kimberlite/base';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { Replica } from '../replica.ts';
import type { CheckpointContent, CheckpointSchedule } from './content.ts';

/** A state kept to be written: the immutable state, and a copy of the sessions. */
export interface Capture<S> extends CheckpointContent<S> {
  readonly header: PrepareHeader;
}

export interface Checkpointing<S> {
  /** Ops between two regular checkpoints. Never changes. */
  readonly interval: number;
  schedule: CheckpointSchedule;
  /** Regular checkpoints that were passed here and are not known stable, ascending. At most `dueMax`. */
  due: readonly number[];
  /** Waits for the one that is being written; a newer one takes its place. */
  waiting: Capture<S> | null;
  writing: Capture<S> | null;
  /** What is being written is of a state that turned out to be wrong: it is of no use. */
  isDiscarded: boolean;
  /** Written, and waits for its op to be durable in the own log too: a log never ends below what the superblock names. */
  written: CheckpointRef | null;
  /** On stable storage, newest first; in the superblock, or about to be. At most `checkpointsKept`. */
  refs: readonly CheckpointRef[];
  /** Checksums of those of `refs`, or of the superblock, that could not be read or are of a wrong state. */
  damaged: ReadonlySet<string>;
  stable: CheckpointMark | null;
  /** Highest op of a checkpoint that a quorum is known to have: of `stable`, or of one that is still to take its place. */
  coveredTo: number;
  /** Regular checkpoints that were passed here since `stable` became what it is. */
  passedSinceStable: number;
  /** wanted: asked for, and waits for a checkpoint that a quorum has. naming: the superblock is to name that one alone. */
  compaction: 'none' | 'wanted' | 'naming';
  /** By replica, the newest first: what it said last of its checkpoints. */
  reported: readonly (readonly CheckpointMark[])[];
  /** What peers fetch just now: it stays until they are done with it, or go on with a newer one. */
  served: readonly { readonly ref: CheckpointRef; readonly atUs: number }[];
  /** This replica's log begins behind this op; what lies below may be gone from the disk. */
  trimmed: number;
  /** The same of the primary's, as it said last. */
  primaryTrimmed: number;
  /** Highest op that has rotted in the log of a replica alone: from a checkpoint below it there is no way on. 0: none. */
  rotten: number;
}

/** A primary prepares nothing beyond so many regular checkpoints that no quorum has yet: bounds every log. */
export const dueMax = 2;

export function createCheckpointing<S>(options: {
  readonly interval: number;
  readonly refs: readonly CheckpointRef[];
  readonly stable: CheckpointMark | null;
  readonly recovered: Pick<RecoveredLog, 'isWhole' | 'missingTo'>;
}): Checkpointing<S> {
  const { interval, refs, stable, recovered } = options;
  const { isWhole = false, missingTo = 0 } = recovered;
  return {
    interval,
    schedule: { op: 0, bytes: 0 },
    due: [],
    waiting: null,
    writing: null,
    isDiscarded: false,
    written: null,
    refs,
    damaged: new Set(),
    stable,
    coveredTo: stable?.op ?? 0,
    passedSinceStable: 0,
    compaction: 'none',
    served: [],
    reported: Array.from({ length: replicasMax }, () => []),
    // What no quorum was known to have when it was fetched says nothing of where the log begins.
    trimmed: isWhole ? 0 : Math.max(lowestKept(refs, stable), missingTo),
    primaryTrimmed: 0,
    rotten: 0,
  };
}

export const cloneCheckpointing = <S>(checkpointing: Checkpointing<S>): Checkpointing<S> => ({ ...checkpointing });

export const markOfRef = (ref: CheckpointRef): CheckpointMark => ({ op: ref.header.op, checksum: ref.checksum });

/** What this replica says of its newest checkpoint: nothing while it cannot read it, or fetches another. */
export const reportedMark = <S>(r: Replica<S>): CheckpointMark | null => {
  const mark = ownMark(r);
  const counts = mark !== null && r.stateSync.syncing === null && !r.checkpointing.damaged.has(mark.checksum);
  return counts && r.divergence.quarantine === null ? mark : null;
};

/** The newest checkpoint that is durable and named in the superblock. */
export const ownMark = <S>(r: Replica<S>): CheckpointMark | null => {
  const [newest] = r.durable.checkpoints;
  return newest === undefined ? null : markOfRef(newest);
};

/** It was fenced off: what it had, nobody has any more. */
export function forgetReported<S>(r: Replica<S>, replica: number): void {
  const c = r.checkpointing;
  c.reported = c.reported.map((marks, i) => (i === replica ? [] : marks));
}

export function setStable<S>(c: Checkpointing<S>, mark: CheckpointMark): void {
  c.stable = mark;
  c.passedSinceStable = 0;
  forgetDue(c, mark);
}

/** A quorum has that one. */
export function forgetDue<S>(c: Checkpointing<S>, { op }: CheckpointMark): void {
  c.coveredTo = Math.max(c.coveredTo, op);
  c.due = c.due.filter((due) => due > op);
}

/** How far back a log has to reach: to the oldest checkpoint kept, and above what no quorum's checkpoint covers. */
export function lowestKept(refs: readonly CheckpointRef[], stable: CheckpointMark | null): number {
  const oldest = refs.at(-1)?.header.op ?? 0;
  return Math.min(oldest, stable?.op ?? 0);
}

/** Too many regular checkpoints have no quorum yet: the logs would grow beyond their bound. */
export const checkpointsLag = <S>(r: Replica<S>): boolean => r.checkpointing.due.length >= dueMax;

export function noteCheckpointDamage<S>(r: Replica<S>, { checksum }: CheckpointRef): void {
  const c = r.checkpointing;
  if (!c.refs.some((ref) => ref.checksum === checksum)) return;
  r.mark('checkpoint-damaged');
  c.damaged = new Set([...c.damaged, checksum]);
}
