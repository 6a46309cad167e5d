import { clockOffsetUs } from './clock/agreement.ts';
import { isPrimary, isVoter, primaryOf } from './core/role.ts';
import type { Quarantine, QuarantineCause } from './divergence/state.ts';
import type { Replica } from './replica.ts';

export interface ReplicaStatus {
  readonly status: 'normal' | 'view-change' | 'recovering' | 'recovering-head' | 'quarantined';
  /** Null while the replica is not in normal status. */
  readonly role: 'primary' | 'backup' | 'standby' | null;
  /** The durable view, and its primary. */
  readonly view: number;
  readonly primary: number;
  readonly op: number;
  readonly commit: number;
  readonly applied: number;
  readonly checkpoint: number;
  /** Position of the last command applied. */
  readonly position: number;
  /** The hex hash of the state at `stateHashOp`, which is the applied op, or 0 while a checkpoint is loading. */
  readonly stateHash: string;
  readonly stateHashOp: number;
  /** The newest protocol version that this replica knows to be in force. */
  readonly versionInForce: number;
  /** The newest protocol version that this release supports. */
  readonly versionNewest: number;
  /** The state machine has background work, which runs while the primary is idle. */
  readonly hasUnfinishedWork: boolean;
  /** The local wall clock minus the agreed time, in microseconds. Null without clock agreement. */
  readonly clockOffsetUs: number | null;
  /** Null while the replica's state is trusted. */
  readonly divergence: DivergenceStatus | null;
}

/** Why a replica is quarantined, and the progress of its rebuild. */
export interface DivergenceStatus {
  /**
   * `no-majority`: no majority agrees on a state, so the replica has stopped serving. `restart`: it diverged before
   * this boot.
   */
  readonly cause: QuarantineCause | 'no-majority';
  /** The op at which the state differs, or the applied op when corruption was found. */
  readonly op: number;
  /** The local hash at `op`, a description of the corrupt data, or empty. */
  readonly own: string;
  /** The majority's hash at `op`. Empty if there is none to compare with. */
  readonly majority: string;
  /**
   * The stage of the rebuild. Two values need an operator: `standing-still` means that no majority agrees on a state,
   * and `diverged-again` that the rebuilt state diverged identically.
   */
  readonly progress: 'standing-still' | 'diverged-again' | 'fetching-checkpoint' | 'reading-checkpoint' | 'replaying';
  /** The quarantine ends when this op has been applied again. */
  readonly untilOp: number;
}

function progressOf<S>(r: Replica<S>, { isLasting }: Quarantine): DivergenceStatus['progress'] {
  if (isLasting) return 'diverged-again';
  if (r.stateSync.syncing !== null) return 'fetching-checkpoint';
  return r.execution.stateLoaded ? 'replaying' : 'reading-checkpoint';
}

function divergenceStatus<S>(r: Replica<S>): DivergenceStatus | null {
  const { quarantine, dispute } = r.divergence;
  if (quarantine !== null) {
    const { cause, op, own, majority, until } = quarantine;
    return { cause, op, own, majority: majority ?? '', progress: progressOf(r, quarantine), untilOp: until };
  }
  if (dispute === null) return null;
  const { op, own } = dispute;
  return { cause: 'no-majority', op, own, majority: '', progress: 'standing-still', untilOp: r.applied };
}

/**
 * Summarizes the replica for `kimberlite status`. `quarantined` overrides any other status. `recovering` means normal,
 * but still loading a state or replaying the log.
 */
export function replicaStatus<S>(r: Replica<S>): ReplicaStatus {
  const behind = !r.execution.stateLoaded || r.stateSync.syncing !== null || r.applied < r.execution.replayUntil;
  const replaying = r.status === 'normal' && behind;
  const divergence = divergenceStatus(r);
  return {
    status: divergence !== null ? 'quarantined' : replaying ? 'recovering' : r.status,
    role: r.status !== 'normal' ? null : isPrimary(r) ? 'primary' : isVoter(r) ? 'backup' : 'standby',
    view: r.durable.view,
    primary: primaryOf(r, r.durable.view),
    op: r.head,
    commit: r.commit,
    applied: r.applied,
    checkpoint: r.durable.checkpoint,
    position: r.machine.position(r.state),
    stateHash: r.machine.stateHash(r.state),
    // After a boot, `state` is the initial state until the checkpoint is loaded.
    stateHashOp: r.execution.stateLoaded ? r.applied : 0,
    // Report the higher version: during replay, the superblock may record an upgrade that has not been applied again
    // yet.
    versionInForce: Math.max(r.versions.inForce, r.durable.versionInForce),
    versionNewest: r.versions.range.newest,
    hasUnfinishedWork: (r.machine.unfinished?.(r.state) ?? null) !== null,
    clockOffsetUs: clockOffsetUs(r),
    divergence,
  };
}
