import type { ClusterId, Hasher, PrepareHeader, Quorums, RandomState, ReplicaId } from '@kimberlite/base';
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
import type { ClientTable } from './sessions/state.ts';
import type { ShutdownState } from './shutdown/state.ts';
import type { StateSyncState } from './state-sync/state.ts';
import type { SuperblockState } from './superblock/state.ts';
import type { Versions } from './upgrade/state.ts';
import type { ViewChangeState } from './view-change/state.ts';

export interface Replica<S> {
  // Configuration. Never changes.
  readonly cluster: ClusterId;
  readonly self: ReplicaId;
  readonly hasher: Hasher;
  readonly machine: StateMachine<S>;
  readonly timing: Timing;
  readonly root: PrepareHeader;
  /** Drawn at this boot; an answer to an earlier boot's question does not carry it. */
  readonly nonce: string;
  /** Hears which of the branches in coverage.ts are taken. No part of the state. */
  readonly mark: (name: ReplicaMark) => void;

  // The protocol variables that all sub-protocols share.
  /**
   * normal: the log is that of `view`, both durable. view-change: `view` was joined, its log not yet installed.
   * recovering-head: after a boot, unsure of the own head: no ack, vote, do_view_change or confirmation.
   */
  status: 'normal' | 'view-change' | 'recovering-head';
  /** Never goes back. `durable.view <= view`. */
  view: number;
  /** `logView <= view`; equal in status normal. Never goes back. */
  logView: number;
  /** Highest op of the log. `commit <= head <= commit + P`. Shrinks only when a new log view is installed. */
  head: number;
  /** Highest op known committed. Never goes back. */
  commit: number;
  /** Highest op the state machine has executed. `applied <= commit`. */
  applied: number;
  /** Op of the newest checkpoint. Never goes back. */
  checkpoint: number;
  /** Who the cluster is, in the epoch of `view`. */
  group: Group;
  /** The op that made the group, the last of the epoch before. Null: founded. */
  boundary: PrepareHeader | null;
  /** Of the group. */
  quorums: Quorums;
  /** What the superblock holds for certain. */
  durable: DurableState;
  state: S;

  // State owned by one sub-protocol, defined in the state.ts of its folder.
  readonly wal: LogState;
  readonly superblock: SuperblockState;
  readonly replication: ReplicationState;
  readonly intake: IntakeState;
  readonly execution: ExecutionState;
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
  readonly members: Members;
  readonly versions: Versions;
  /** What all say of their states, and whether this one is still believed. */
  divergence: Divergence;

  // Bookkeeping of `step`.
  now: number;
  /** Timers that are armed only while there is something to do. */
  armed: Set<string>;
  random: RandomState;
  /** Effects of the step that is running. */
  out: Effect[];
  /** The numbers that never go back, as they were when the last step ended. */
  last: { view: number; logView: number; commit: number; checkpoint: number };
}
