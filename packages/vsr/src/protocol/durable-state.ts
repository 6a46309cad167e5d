import type { CheckpointRef, Checksum, Op, PrepareHeader, View } from '@kimberlite/base';
import type { Membership } from './group.ts';

/** One op of the log suffix, as stored in the superblock. */
export interface DurableSuffixEntry {
  readonly op: Op;
  /** Null if the id is unknown (blank). */
  readonly id: Checksum | null;
  readonly header: PrepareHeader | null;
}

/** Identifies a checkpoint in messages. Different checksums at the same op mean different states. */
export interface CheckpointMark {
  readonly op: Op;
  readonly checksum: Checksum;
}

/** The replica's part of the superblock. The view, log view, commit number and checkpoint op never decrease. */
export interface DurableState {
  readonly view: View;
  /** The latest view whose log this replica installed. */
  readonly logView: View;
  /** Highest op known committed. */
  readonly commit: Op;
  /** Op of the newest durable checkpoint; 0 for none. */
  readonly checkpoint: Op;
  /**
   * The possibly uncommitted end of the log, recorded when the log was installed or its view was left. Ascending, at
   * most `pipelineMax` + 1 ops.
   */
  readonly suffix: readonly DurableSuffixEntry[];
  /** Durable checkpoints, newest first, at most two; the log reaches back to the last of them. */
  readonly checkpoints: readonly CheckpointRef[];
  /** The newest checkpoint that a replication quorum is known to share. Null if there is none yet. */
  readonly stable: CheckpointMark | null;
  /** Ops between two checkpoints. Fixed at format, the same on all replicas. */
  readonly checkpointInterval: number;
  /** Distinguishes the machines that have had this replica id. It increases with each replacement. */
  readonly incarnation: number;
  /** The replica started with an empty disk and has no checkpoint yet, so it acknowledges and applies nothing. */
  readonly replaced: boolean;
  /** The membership in the epoch of `view`. Null for the founding group. */
  readonly membership: Membership | null;
  /** The op at which the replica diverged, or 0. Its own checkpoints are untrusted while this is nonzero. */
  readonly quarantined: Op;
  /** The protocol version in force before the first op. */
  readonly foundedIn: number;
  /** The newest version that has been in force here. A release that lacks it must not start. Never decreases. */
  readonly versionInForce: number;
}

/** The ids that log recovery needs: the suffix, plus the newest checkpoint's op if that is higher. */
export function wantedIds({ suffix, checkpoints }: DurableState): DurableState['suffix'] {
  const [newest] = checkpoints;
  if (newest === undefined || suffix.some(({ op }) => op >= newest.header.op)) return suffix;
  const { header } = newest;
  return [...suffix, { op: header.op, id: header.id, header }];
}
