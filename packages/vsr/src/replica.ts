import type {
  Checksum,
  ClientId,
  ClusterId,
  Hasher,
  Prepare,
  PrepareHeader,
  RandomState,
  RecoveredLog,
  ReplicaId,
} from '@kimberlite/base';
import type { Answering } from './answers.ts';
import type { Checkpointing } from './checkpoint.ts';
import type { ClientRequest } from './client.ts';
import type { ClockSample } from './clock.ts';
import type { ReplicaMark } from './coverage.ts';
import type { Divergence } from './divergence.ts';
import type { Due } from './due.ts';
import type { DurableState, DurableSuffixEntry } from './durable-state.ts';
import type { Effect } from './effect.ts';
import type { Group } from './group.ts';
import type { Answered, Sent } from './lines.ts';
import type { LogEntry, Slot } from './log-entries.ts';
import type { LogTime } from './log-time.ts';
import type { Members } from './members.ts';
import type { Mending } from './mend.ts';
import type { DoViewChangeMessage, PrepareMessage, StateReport } from './message.ts';
import type { Admission } from './pipeline.ts';
import type { Quorums, ReplicaSet } from './quorum.ts';
import type { PositionQuery, WaitingQuery } from './reads.ts';
import type { Asking, Fetch, HeaderWalk, LogRead } from './repair.ts';
import type { SessionLimits } from './session-eviction.ts';
import type { SessionEntry } from './sessions.ts';
import type { Loading } from './state-load.ts';
import type { StateAuditor, StateMachine } from './state-machine.ts';
import type { Syncing } from './state-sync.ts';
import type { Timing } from './timeouts.ts';
import type { Versions } from './version.ts';
import type { Vote } from './votes.ts';

export interface Replica<S> {
  // What it was made with. Never changes.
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

  /**
   * normal: the log is that of `view`, both durable. view-change: `view` was joined, its log not yet installed.
   * recovering-head: after a boot, unsure of the own head: no ack, vote, do_view_change or confirmation.
   */
  status: 'normal' | 'view-change' | 'recovering-head';
  /** Never goes back. `durable.view <= view`. */
  view: number;
  /** Who the cluster is, in the epoch of `view`. */
  group: Group;
  /** The op that made the group, the last of the epoch before. Null: founded. */
  boundary: PrepareHeader | null;
  /** Of the group. */
  quorums: Quorums;
  /** `logView <= view`; equal in status normal. Never goes back. */
  logView: number;
  /** Highest op of the log. `commit <= head <= commit + P`. Shrinks only when a new log view is installed. */
  head: number;
  /** Highest op known committed. Never goes back. */
  commit: number;
  /** Highest op the state machine has executed. `applied <= commit`. */
  applied: number;
  /** Id and timestamp of the applied op: the next one must link to it. */
  appliedId: Checksum;
  appliedTimestamp: number;
  /** Op of the newest checkpoint. Never goes back. */
  checkpoint: number;
  readonly checkpointing: Checkpointing<S>;
  /** Of a settled log, as it was installed; of an unsettled one, frozen when the log view was left (pitfall 52). */
  suffix: readonly DurableSuffixEntry[];

  /** What the superblock holds for certain. */
  durable: DurableState;
  flushing: { readonly sequence: number; readonly state: DurableState } | null;
  flushSequence: number;
  /** The superblock must be written again when the write in flight is done. */
  flushWanted: boolean;

  /** Entries of `logLow..head`, without those not known yet. None above `head`; 0 is the root. */
  log: Map<number, LogEntry>;
  /**
   * Everything below was applied and is durable, and no longer in memory; of a replica that goes back to an earlier
   * state, what it has read again, and the slots that turned out damaged.
   */
  logLow: number;
  /** Hash links lead from the head down to here without a gap; entries below and above `applied` are not trusted. */
  linkedLow: number;
  slots: Map<number, Slot>;
  /** Whole prepares in memory. The id is that of the log's entry. */
  bodies: Map<number, Prepare>;
  /** Ops whose body waits for its write: the log view is not durable yet, or an older write is in flight. */
  unwritten: Set<number>;
  /** Prepares of the current view that arrived before their predecessors. At most 2P. */
  stash: Map<number, PrepareMessage>;
  /** Greatest timestamp of any prepare ever seen here, truncated ones included (pitfall 17). */
  timestamp: number;

  // Primary, normal. Cleared when a view is entered (pitfall 12).
  /** Replicas whose ack of this view counts for the op; self only after the own write (pitfall 20). */
  acks: Map<number, ReplicaSet>;
  /** When each uncommitted op was sent, and to whom again. */
  sent: Map<number, Sent>;
  /** Head of the own start_view. */
  inherited: number;
  /** The in-flight index is built: requests may be admitted (pitfall 56). */
  serving: boolean;
  queue: ClientRequest[];
  /** Requests in the queue and waiting for predecessors, and their bytes. */
  queuedCount: number;
  queuedBytes: number;
  /** By `client/session`; session 0 for a registration. */
  admissions: Map<string, Admission>;
  due: Due;
  heartbeatNumber: number;
  /** When each replica was last heard in this view, by id; 0: not yet. */
  heardUs: number[];
  /** Since when something has waited for backups; null: nothing does (pitfall 61). */
  waitingSinceUs: number | null;
  /** Gave up: sends neither heartbeats nor retransmissions until a quorum is heard (pitfall 31). */
  silent: boolean;
  /** The applied op as a heartbeat last saw it, and since when (Table B, row 5). */
  progress: { readonly applied: number; readonly atUs: number };
  /** Timers that are armed only while there is something to do. */
  armed: Set<string>;

  /** An op that is committed and not durable here, and since when; null: none was seen. */
  diskLag: { readonly op: number; readonly atUs: number } | null;

  /** Writes to the log wait for room on the disk. */
  diskFull: boolean;

  // Read confirmation (Table F), primary.
  nextRound: number;
  startedRound: number;
  /** The round the latest query waits for. */
  wantedRound: number;
  confirmedRound: number;
  /** Latest round echoed, by replica. */
  rounds: number[];
  queries: Map<number, WaitingQuery<S>>;
  querySequence: number;
  /** Queries by the request they come after, `client/session/number`. */
  queriesAfter: Map<string, number[]>;
  /** Queries whose request is applied but whose needed op is not. */
  queriesBehind: Set<number>;
  positionQueries: Map<number, PositionQuery>;
  answering: Answering<S>;

  // Backup.
  /** Greatest heartbeat number seen in this view. */
  heartbeatSeen: number;
  /** Greatest round seen in this view. */
  roundSeen: number;
  /** When a primary was last heard; null: not since the boot. */
  primaryHeardUs: number | null;
  /** When this backup last had applied all that its primary said was committed; null: not since the boot. */
  caughtUpUs: number | null;
  /** When the heartbeat timeout was to fire: a late one says that this replica slept, not that the primary did. */
  heartbeatDueUs: number;
  /** Decaying maximum of the gaps between heartbeats, microseconds. */
  heartbeatGapUs: number;
  /** The view whose primary is being asked for start_view. */
  askingView: number | null;
  askingAttempts: number;

  // View change.
  /** This replica wants to leave `view`. */
  voted: boolean;
  votes: Map<number, Vote>;
  /** Latest do_view_change of this view per replica, own included (pitfall 11). */
  dvcs: Map<number, DoViewChangeMessage>;
  /**
   * collecting: waits for do_view_changes, or for start_view. installing: the superblock write of a new log view
   * is in flight, no slot may change. fetching: new primary, bodies missing. Meaningful in status view-change.
   */
  phase: 'collecting' | 'installing' | 'fetching';
  viewChangeAttempts: number;
  /** What the view-change timer was last set to. */
  viewChangeDelayMs: number;
  /** Something arrived since the view-change timer was set. */
  viewChangeProgress: boolean;

  // Repair.
  /** Applied ops, from `logLow` on, whose slots were found damaged. */
  damaged: Set<number>;
  fetches: Map<number, Fetch>;
  headerFetch: (Asking & { readonly high: number }) | null;
  /** Decides when something is sent again. */
  answered: Answered;
  /** By peer: when each prepare that it was asked for, and has not given, was asked for. */
  owed: number[][];
  /** Requests in a row that each peer left unanswered, by id. */
  misses: number[];
  reads: Map<string, LogRead>;
  walks: Map<number, HeaderWalk>;

  /** What a scrub found, and peers are asked for. */
  mending: Mending;

  readonly members: Members;
  readonly versions: Versions;

  // State machine.
  /** False while the checkpoint that `applied` belongs to is being read or fetched: nothing is applied or served. */
  stateLoaded: boolean;
  loading: Loading<S> | null;
  syncing: Syncing<S> | null;
  state: S;
  sessions: Map<ClientId, SessionEntry>;
  /** The limits of `sessions` from protocol version 2. */
  readonly sessionLimits: SessionLimits;
  /** Bytes of the outcomes in `sessions`. At most `sessionTableBytesMax` between two requests. */
  outcomeBytes: number;
  /** Ops up to here were committed before this boot. */
  replayUntil: number;
  /** The newest of the own ones. */
  report: StateReport | null;
  /** What all say of their states, and whether this one is still believed. */
  divergence: Divergence;
  /** Looks for damage to the state in memory, a little at a time. Null: the state machine cannot tell. No part of the state. */
  auditor: StateAuditor<S> | null;
  /** How many sessions this round has audited, in table order. Null: the state's turn. */
  auditCursor: number | null;

  // Clock.
  now: number;
  /** The wall clock, without a forward jump that is being ignored (read-clock.ts). */
  realtime: number;
  logTime: LogTime;
  samples: Map<number, ClockSample>;

  random: RandomState;
  recovered: RecoveredLog;
  /** Highest op found by the boot's recovery. */
  readonly foundHead: number;
  stopping: boolean;
  stopped: boolean;
  /** When a stopping primary leaves even without having handed over. */
  stopDeadlineUs: number;
  /** Effects of the step that is running. */
  out: Effect[];
  /** The numbers that never go back, as they were when the last step ended. */
  last: { view: number; logView: number; commit: number; checkpoint: number };
}
