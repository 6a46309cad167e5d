import { type CheckpointRef, type PrepareHeader, type RecoveredLog, replicasMax } from '@kimberlite/base';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { Replica } from '../replica.ts';
import type { CheckpointContent, CheckpointSchedule } from './content.ts';
import { type ErasureMarks, type ErasurePoint, noErasure } from '../protocol/erasure-marks.ts';

/** A checkpoint waiting to be written: the immutable state and a copy of the sessions. */
export interface Capture<S> extends CheckpointContent<S> {
  readonly header: PrepareHeader;
  /** The values that these fields had in `SegmentState` when the checkpoint was captured. */
  readonly generation: number;
  readonly appliedBytes: number;
}

/** What a replica keeps for a peer, from the start of that peer's state sync until it has caught up. */
export interface Hold {
  readonly peer: number;
  /** The checkpoints that the peer may be fetching. Empty once it has installed one. */
  readonly refs: readonly CheckpointRef[];
  /** The log after this op is kept. */
  readonly op: number;
  /** The op of the peer's latest state report, which changes while it applies ops. */
  readonly reportedOp: number;
  /** When the peer last fetched or applied something. */
  readonly atUs: number;
}

export interface Checkpointing<S> {
  /** Ops between two regular checkpoints of a small state (see `schedule.ts`). Never changes. */
  readonly interval: number;
  schedule: CheckpointSchedule;
  /** The op of the latest checkpoint that this boot has captured, regular or extra, or 0. */
  capturedOp: number;
  /**
   * About how long replaying the ops after `capturedOp` would take. It is local: for a state without segments, the host
   * adds the times that it measures.
   */
  uncapturedUs: number;
  /** The view in which this primary last proposed a checkpoint to shorten a replay, and its head at that time. */
  shortening: { readonly view: number; readonly head: number } | null;
  /** Ops of applied regular checkpoints that are not known to be stable, ascending. At most `dueMax`. */
  due: readonly number[];
  /** The next capture to write. A newer capture replaces it. */
  waiting: Capture<S> | null;
  writing: Capture<S> | null;
  /** The write in flight comes from a diverged state, so its result will be deleted. */
  isDiscarded: boolean;
  /**
   * A written checkpoint whose op is not yet durable locally. It waits, because the log must never end below a
   * checkpoint that the superblock names.
   */
  written: CheckpointRef | null;
  /** Durable checkpoints that the superblock names or is about to name, newest first. At most `checkpointsKept`. */
  refs: readonly CheckpointRef[];
  /** Checksums of kept checkpoints that are unreadable or may come from a diverged state. */
  damaged: ReadonlySet<string>;
  /** The newest checkpoint recorded as shared by a replication quorum. */
  stable: CheckpointMark | null;
  /** The highest checkpoint op that a quorum is known to have. It can be ahead of `stable`. */
  coveredTo: number;
  /** Regular checkpoints passed since `stable` last changed. */
  passedSinceStable: number;
  /**
   * The stage of a requested compaction. `wanted`: waiting for the newest checkpoint to be stable. `naming`: waiting
   * until the superblock names only that checkpoint, and no syncing peer needs the log before it.
   */
  compaction: 'none' | 'wanted' | 'naming';
  /** The last applied op that requested a compaction. */
  compactedAt: number;
  erasure: ErasureMarks;
  /**
   * The latest requested erasure for which this replica has released its log and checkpoints. The host completes it.
   */
  erasable: ErasurePoint;
  /** The view and newest checkpoint op at which a sole voter last proposed a second checkpoint for an erasure. */
  spareRequest: { readonly view: number; readonly after: number } | null;
  /** Each replica's latest checkpoint reports, newest first. */
  reported: readonly (readonly CheckpointMark[])[];
  /** The checkpoints and log that are kept for peers in state sync, at most one entry for each peer. */
  holds: readonly Hold[];
  /** The disk is low on space, so nothing extra is kept for peers in state sync. */
  isDiskShort: boolean;
  /** The local log starts after this op. Earlier ops may be deleted. */
  trimmed: number;
  /** The primary's `trimmed`, from its last heartbeat. */
  primaryTrimmed: number;
  /** The highest corrupt op of a replica without peers, or 0. Checkpoints below it cannot be used for recovery. */
  rotten: number;
}

/** The primary stops preparing when this many regular checkpoints lack a quorum. This bounds every log. */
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
    capturedOp: 0,
    uncapturedUs: 0,
    shortening: null,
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
    compactedAt: 0,
    erasure: noErasure,
    erasable: noErasure.requested,
    spareRequest: null,
    holds: [],
    isDiskShort: false,
    reported: Array.from({ length: replicasMax }, () => []),
    // The log's start normally follows from the kept and stable checkpoints. A fetched checkpoint may not be recorded
    // as stable, so also use `missingTo`, the highest op up to the checkpoint for which recovery found no record.
    trimmed: isWhole ? 0 : Math.max(lowestKept(refs, stable), missingTo),
    primaryTrimmed: 0,
    rotten: 0,
  };
}

export const cloneCheckpointing = <S>(checkpointing: Checkpointing<S>): Checkpointing<S> => ({ ...checkpointing });

export const markOfRef = (ref: CheckpointRef): CheckpointMark => ({ op: ref.header.op, checksum: ref.checksum });

/** The checkpoint to report to the primary. Null if it is damaged, or during state sync or quarantine. */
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

/** Removes a replica from checkpoint quorums, because its copies no longer count. */
export function forgetReported<S>(r: Replica<S>, replica: number): void {
  const c = r.checkpointing;
  c.reported = c.reported.map((marks, i) => (i === replica ? [] : marks));
}

export function setStable<S>(c: Checkpointing<S>, mark: CheckpointMark): void {
  c.stable = mark;
  c.passedSinceStable = 0;
  forgetDue(c, mark);
}

/** Records that a quorum has this checkpoint, so earlier ones no longer block prepares. */
export function forgetDue<S>(c: Checkpointing<S>, { op }: CheckpointMark): void {
  c.coveredTo = Math.max(c.coveredTo, op);
  c.due = c.due.filter((due) => due > op);
}

/** The op that the log must reach back to: that of the oldest kept checkpoint or the stable one, whichever is lower. */
export function lowestKept(refs: readonly CheckpointRef[], stable: CheckpointMark | null): number {
  const oldest = refs.at(-1)?.header.op ?? 0;
  return Math.min(oldest, stable?.op ?? 0);
}

/** Whether prepares must wait for a checkpoint quorum to keep the logs within their bound. */
export const checkpointsLag = <S>(r: Replica<S>): boolean => r.checkpointing.due.length >= dueMax;

export function noteCheckpointDamage<S>(r: Replica<S>, { checksum }: CheckpointRef): void {
  const c = r.checkpointing;
  if (!c.refs.some((ref) => ref.checksum === checksum)) return;
  r.mark('checkpoint-damaged');
  c.damaged = new Set([...c.damaged, checksum]);
}
