import type { ClusterId, Hasher, PrepareHeader, Quorums, RandomState, ReplicaId, TimeShares } from '@kimberlite/base';
import type { Checkpointing } from './checkpoint/state.ts';
import type { ClockState } from './clock/state.ts';
import type { AuditState, Divergence } from './divergence/state.ts';
import type { ExecutionState } from './execution/state.ts';
import type { FailureDetector } from './failure-detection/state.ts';
import type { LogState } from './log/state.ts';
import type { Members } from './membership/state.ts';
import type { ReplicaMark } from './protocol/coverage.ts';
import type { DurableState } from './protocol/durable-state.ts';
import type { Effect } from './protocol/effect.ts';
import type { Group } from './protocol/group.ts';
import type { StateMachine } from './protocol/state-machine.ts';
import type { Timing } from './protocol/timing.ts';
import type { ReadState } from './reads/state.ts';
import type { RecoveryState } from './recovery/state.ts';
import type { RepairState } from './repair/state.ts';
import type { ReplicationState } from './replication/state.ts';
import type { IntakeState } from './requests/state.ts';
import type { RetransmissionState } from './retransmission/state.ts';
import type { SegmentState } from './segments/state.ts';
import type { SpaceState } from './space/state.ts';
import type { ClientTable } from './sessions/state.ts';
import type { ShutdownState } from './shutdown/state.ts';
import type { StateSyncState } from './state-sync/state.ts';
import type { SuperblockState } from './superblock/state.ts';
import type { Versions } from './upgrade/state.ts';
import type { ViewChangeState } from './view-change/state.ts';

/**
 * One replica's complete state. `step` mutates it. docs/internals/protocol.md defines the terms and rules. `S` and `E` are
 * the state and the effects of its state machine. Only execution handles those effects, so other code omits `E`.
 */
export interface Replica<S, E = unknown> {
  // Configuration. Never changes.
  readonly cluster: ClusterId;
  readonly self: ReplicaId;
  readonly hasher: Hasher;
  readonly machine: StateMachine<S, E>;
  readonly timing: Timing;
  readonly root: PrepareHeader;
  /** Identifies this boot, to distinguish answers to requests from earlier boots. */
  readonly nonce: string;
  /** Receives the marks of protocol/coverage.ts. It does not affect behaviour. */
  readonly mark: (name: ReplicaMark) => void;

  // The protocol variables that all sub-protocols share.
  /**
   * `normal`: the log of `view` is installed and durable. `view-change`: `view` was entered and has not started here.
   * `recovering-head`: the head is uncertain after a boot, so the replica sends no ack, vote, do_view_change or read
   * confirmation.
   */
  status: 'normal' | 'view-change' | 'recovering-head';
  /** The current view. Never decreases, and `durable.view <= view`. */
  view: number;
  /** The latest view whose log was installed. Never decreases, is at most `view`, and equals it in normal status. */
  logView: number;
  /**
   * The highest op in the log. `commit <= head <= commit + P`, where P is `pipelineMax`. It decreases only when a log
   * is installed.
   */
  head: number;
  /** The highest op known to be committed. Never decreases. */
  commit: number;
  /** Highest op the state machine has executed. `applied <= commit`. */
  applied: number;
  /** The op of the newest checkpoint. Never decreases. */
  checkpoint: number;
  /** The members in the epoch of `view`. */
  group: Group;
  /** The last op of the previous epoch, which created `group`. Null for the founding group. */
  boundary: PrepareHeader | null;
  /** The quorum sizes of `group`. */
  quorums: Quorums;
  /** The content of the last completed superblock write. */
  durable: DurableState;
  /** The state machine's state at the applied op. */
  state: S;

  // State owned by one sub-protocol, defined in the state.ts of its folder.
  readonly wal: LogState;
  readonly superblock: SuperblockState;
  readonly replication: ReplicationState;
  readonly intake: IntakeState;
  readonly execution: ExecutionState<S, E>;
  readonly clientTable: ClientTable;
  readonly reading: ReadState<S>;
  readonly detector: FailureDetector;
  readonly viewChange: ViewChangeState;
  readonly repair: RepairState;
  readonly retransmission: RetransmissionState;
  readonly stateSync: StateSyncState<S>;
  readonly audit: AuditState<S>;
  readonly clock: ClockState;
  readonly recovery: RecoveryState;
  readonly shutdown: ShutdownState;
  readonly checkpointing: Checkpointing<S>;
  readonly segments: SegmentState<S>;
  readonly space: SpaceState;
  readonly members: Members;
  readonly versions: Versions;
  divergence: Divergence;
  /** The time that tenants and callers have recently used. The host adds its own work. */
  readonly shares: TimeShares;

  // Bookkeeping of `step`.
  /** The monotonic clock at the start of this step, in microseconds. */
  now: number;
  /** The names of the running timers that `armTimer` has set. Such timers run only while there is work for them. */
  armed: Set<string>;
  random: RandomState;
  /** Effects of the step that is running. */
  out: Effect<E>[];
  /** The monotonic counters at the end of the previous step, for the invariant check. */
  last: { view: number; logView: number; commit: number; checkpoint: number };
}
