import {
  assert,
  type ClusterId,
  epochOf,
  type Hasher,
  ownVersions,
  type RecoveredLog,
  replicaId,
  type ReplicaId,
  replicasMax,
  rootHeader,
  seedRandom,
  TimeShares,
  type VersionRange,
} from '@kimberlite/base';
import { createCheckpointing } from './checkpoint/state.ts';
import { createClockState } from './clock/state.ts';
import { createAuditState, createDivergence } from './divergence/state.ts';
import type { StateMark } from './divergence/state-marks.ts';
import { createExecutionState } from './execution/state.ts';
import { createFailureDetector } from './failure-detection/state.ts';
import { createLogState } from './log/state.ts';
import { createMembers } from './membership/state.ts';
import type { ReplicaMark } from './protocol/coverage.ts';
import type { DurableState } from './protocol/durable-state.ts';
import { foundingGroup, quorumsOfGroup } from './protocol/group.ts';
import type { LogHistory } from './protocol/log-summary.ts';
import type { ReplicaSegments } from './protocol/segmented-states.ts';
import type { StateMachine } from './protocol/state-machine.ts';
import { defaultTiming, type Timing } from './protocol/timing.ts';
import { whyNotSpoken } from './protocol/version.ts';
import { createReadState } from './reads/state.ts';
import { createRecoveryState } from './recovery/state.ts';
import { createRepairState } from './repair/state.ts';
import type { Replica } from './replica.ts';
import { createReplicationState } from './replication/state.ts';
import { createIntakeState } from './requests/state.ts';
import { createRetransmissionState } from './retransmission/state.ts';
import { createSpaceState } from './space/state.ts';
import { createSegmentState } from './segments/state.ts';
import { largeSessionTable, type SessionLimits } from './sessions/eviction.ts';
import { createClientTable } from './sessions/state.ts';
import { createShutdownState } from './shutdown/state.ts';
import { createStateSyncState } from './state-sync/state.ts';
import { createSuperblockState } from './superblock/state.ts';
import { createVersions } from './upgrade/state.ts';
import { createViewChangeState } from './view-change/state.ts';

export interface ReplicaOptions<S, E = unknown> {
  readonly cluster: ClusterId;
  readonly replica: ReplicaId;
  /** The number of replicas that the cluster was founded with. */
  readonly replicaCount: number;
  readonly hasher: Hasher;
  /** Seeds timer jitter. Must differ between replicas. */
  readonly seed: number;
  /** Identifies this boot. Must differ between boots. */
  readonly nonce: string;
  readonly stateMachine: StateMachine<S, E>;
  /**
   * Lets the state be stored in segments on disk. If absent, each checkpoint holds the whole state. Either all replicas
   * of a cluster have this option, or none.
   */
  readonly segments?: ReplicaSegments<S> | undefined;
  /** The state read from the superblock. */
  readonly durable: DurableState;
  /** The result of log recovery. */
  readonly recovered: RecoveredLog;
  /** The last saved value of `recovery.history`. */
  readonly history?: LogHistory | undefined;
  /** States that the replay of the log must reproduce. Otherwise `step` throws a `ReplayMismatch`. */
  readonly stateMarks?: readonly StateMark[] | undefined;
  /** Overrides the limits of the session table, so that a simulation can fill it. Must be equal on all replicas. */
  readonly sessionLimits?: SessionLimits | undefined;
  /**
   * Overrides for individual timeouts.
   * @default defaultTiming
   */
  readonly timing?: Partial<Timing>;
  /**
   * The protocol versions that this replica supports.
   * @default the versions of this release
   */
  readonly versions?: VersionRange;
  /**
   * Called with a name when the replica takes a notable code path, so that tests can check which paths they reach.
   * @default a function that does nothing
   */
  readonly mark?: (name: ReplicaMark) => void;
}

const ignoreMark = (): void => {};

/** Builds the initial state from the superblock. The `start` event then loads the log. */
export function createReplica<S, E>(options: ReplicaOptions<S, E>): Replica<S, E> {
  const { durable, recovered, hasher, cluster, replicaCount } = options;
  const group = durable.membership?.group ?? foundingGroup(replicaCount);
  assert(epochOf(durable.view) === group.epoch, 'the view belongs to the epoch of the group');
  assert(
    options.replica < (durable.membership === null ? replicaCount : replicasMax),
    'the replica id is within the size of the cluster',
  );
  const unspoken = whyNotSpoken(options.versions ?? ownVersions, durable.versionInForce);
  if (unspoken !== null) throw new Error(unspoken);
  const root = rootHeader(cluster, hasher);
  const { checkpoints, stable, checkpointInterval: interval } = durable;
  // Execution resumes from the newest checkpoint. The log reaches back to the oldest.
  const from = checkpoints[0]?.header ?? root;
  const base = checkpoints.at(-1)?.header ?? root;
  return {
    cluster,
    self: replicaId(options.replica),
    hasher,
    machine: options.stateMachine,
    timing: { ...defaultTiming, ...options.timing },
    root,
    nonce: options.nonce,
    mark: options.mark ?? ignoreMark,
    status: 'recovering-head',
    view: durable.view,
    logView: durable.logView,
    head: base.op,
    commit: base.op,
    applied: from.op,
    checkpoint: durable.checkpoint,
    group,
    boundary: durable.membership?.boundary ?? null,
    quorums: quorumsOfGroup(group),
    durable,
    state: options.stateMachine.initial(),
    wal: createLogState(base),
    superblock: createSuperblockState(),
    replication: createReplicationState(),
    intake: createIntakeState(),
    space: createSpaceState(),
    execution: createExecutionState(from, durable),
    clientTable: createClientTable(options.sessionLimits ?? largeSessionTable),
    reading: createReadState(),
    detector: createFailureDetector(),
    viewChange: createViewChangeState(durable.suffix),
    repair: createRepairState(),
    retransmission: createRetransmissionState(),
    stateSync: createStateSyncState(),
    audit: createAuditState(options.stateMachine, options.stateMarks ?? []),
    clock: createClockState(from.timestamp),
    recovery: createRecoveryState(recovered, durable.logView, options.history),
    shutdown: createShutdownState(),
    checkpointing: createCheckpointing({ interval, refs: checkpoints, stable, recovered }),
    segments: createSegmentState(options.segments ?? null),
    members: createMembers(durable.incarnation, group.epoch),
    versions: createVersions(options.versions ?? ownVersions, durable.foundedIn),
    divergence: createDivergence(durable.quarantined),
    shares: new TimeShares(),
    now: 0,
    armed: new Set(),
    random: seedRandom(options.seed),
    out: [],
    last: { view: durable.view, logView: durable.logView, commit: 0, checkpoint: durable.checkpoint },
  };
}
