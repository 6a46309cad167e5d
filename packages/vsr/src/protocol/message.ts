import type { CheckpointRef, Checksum, Op, Prepare, PrepareHeader, ReplicaId, Timestamp, View } from '@kimberlite/base';
import type { CheckpointMark } from './durable-state.ts';
import type { Membership } from './group.ts';
import type { LogSummary } from './log-summary.ts';

// Messages between replicas. `view` is always the sender's durable view, except in repair messages,
// which carry none: a prepare is asked for and accepted by (op, id) alone.

/** A replica's state hashes after an op. Taken at multiples of `stateHashInterval` and when idle. */
export interface StateReport {
  readonly op: Op;
  /** The state machine's hash. */
  readonly hash: string;
  /** The hash of a sample of sessions. Every replica picks the same sample. */
  readonly sessions: Checksum;
}

/** One op of the log suffix in a do_view_change. */
export interface SuffixMark {
  readonly op: Op;
  /** Null if the id is unknown (blank). */
  readonly id: Checksum | null;
  /** The header with that id, where the sender has it. */
  readonly header: PrepareHeader | null;
  /** The prepare with this id is durable here, or about to be. */
  readonly present: boolean;
  /** Promises that no ack of this prepare from the sender counts, or can still be sent, in an earlier view. */
  readonly nack: boolean;
}

interface Envelope {
  readonly from: ReplicaId;
  readonly view: View;
}

interface Summarized {
  /** Describes the sender's log, so that the receiver can detect an old copy of a disk. Since protocol version 6. */
  readonly summary?: LogSummary;
}

export interface PrepareMessage extends Envelope {
  readonly type: 'prepare';
  readonly commit: Op;
  /** The latest read confirmation round that the primary has started. */
  readonly round: number;
  readonly prepare: Prepare;
}

export interface PrepareOkMessage extends Envelope {
  readonly type: 'prepare-ok';
  readonly op: Op;
  readonly id: Checksum;
  readonly round: number;
  readonly checkpoint: Op;
  readonly report: StateReport | null;
  /** Set by the host, from protocol version 2: clients watch this backup, so it should learn of the commit at once. */
  readonly wantsCommit?: true;
}

export interface HeartbeatMessage extends Envelope {
  readonly type: 'heartbeat';
  /** Increases with each heartbeat in the view, so that backups can recognize duplicates. */
  readonly number: number;
  readonly commit: Op;
  readonly round: number;
  readonly report: StateReport | null;
  /** The newest checkpoint that the primary knows a replication quorum to share. */
  readonly stable: CheckpointMark | null;
  /** The primary's log starts after this op. */
  readonly trimmed: Op;
  /** Present if the primary needs no answer. Since protocol version 2. */
  readonly isQuiet?: true;
  /** Never sent. The receiving host sets it to make the backup wait for a later message's commit number. */
  readonly defersCommit?: true;
}

export interface HeartbeatOkMessage extends Envelope {
  readonly type: 'heartbeat-ok';
  readonly number: number;
  readonly round: number;
  readonly commit: Op;
  /** The sender's applied op, or 0 while it cannot ack because of state sync, divergence or a full disk. */
  readonly applied: Op;
  /** The newest durable checkpoint. Null if there is none, it is unreadable, or another is being fetched. */
  readonly checkpoint: CheckpointMark | null;
  readonly report: StateReport | null;
  /** The newest protocol version that the sender supports. */
  readonly newest: number;
  /** Added and read by hosts, on connections of protocol version 2. Replicas ignore it. */
  readonly vitals?: Vitals;
}

/** What a replica reports about itself for health checks and admission control. */
export interface Vitals {
  /** The members with which the sender completed a round trip recently. */
  readonly contacts: readonly number[];
  readonly isCaughtUp: boolean;
  /** 0 if unknown. */
  readonly heapLimitBytes: number;
  /** The memory of the sender's container or machine. 0 if unknown. */
  readonly memoryLimitBytes: number;
  /** From protocol version 4: the free disk space that new data may take, if it is known. */
  readonly diskSpareBytes?: number | undefined;
  /** The sender's disk space for further checkpoints. Sent from protocol version 5, together with `diskSpareBytes`. */
  readonly checkpointSpace?: CheckpointSpace | undefined;
}

/** What a replica's disk can store of further checkpoints. */
export interface CheckpointSpace {
  /** The op that the replica had applied. */
  readonly op: number;
  /** The disk space that remains for checkpointing the changes of ops after `op`. */
  readonly bytes: number;
  /** Whether the replica was writing a checkpoint or reclaiming space, either of which may raise `bytes`. */
  readonly isFreeing: boolean;
}

/** A backup asks which op its waiting linearizable reads must include. Since protocol version 5. */
export interface RequestReadIndexMessage extends Envelope {
  readonly type: 'request-read-index';
  /** Identifies the sender's boot. */
  readonly nonce: string;
  /** The request covers the reads that the sender has numbered below this. It never decreases within a boot. */
  readonly number: number;
}

/** The primary's reply, once its view is confirmed. It echoes `nonce` and `number`. */
export interface ReadIndexMessage extends Envelope {
  readonly type: 'read-index';
  readonly nonce: string;
  readonly number: number;
  /** The op that the reads must include. It exceeds `commit` while inherited ops are uncommitted. */
  readonly op: Op;
  readonly commit: Op;
  readonly head: Op;
  /** The primary's `StateMachine.codeId`. */
  readonly codeId: string;
}

/** Samples a peer's clock and carries the sender's state reports, in any view and status. */
export interface PingMessage extends Summarized {
  readonly type: 'ping';
  readonly from: ReplicaId;
  /** The sender's monotonic clock, microseconds. */
  readonly sentAtUs: number;
  /** The sender's recent state hashes, descending by op; at most `reportsMax`. */
  readonly reports: readonly StateReport[];
  /** The newest durable checkpoint. Null if there is none or it is untrusted. */
  readonly checkpoint: CheckpointMark | null;
}

export interface PongMessage {
  readonly type: 'pong';
  readonly from: ReplicaId;
  /** Echo of the ping's `sentAtUs`. */
  readonly sentAtUs: number;
  /** The answering replica's wall clock, microseconds since 1970. */
  readonly realtimeUs: number;
  /**
   * The sender's health and resource limits, as in `heartbeat-ok`. Every member receives pongs, so a new primary knows
   * all memory limits from its first request on.
   */
  readonly vitals?: Vitals;
}

/** A vote to leave `view`, which is durable on the sender. */
export interface StartViewChangeMessage extends Envelope {
  readonly type: 'start-view-change';
}

export interface DoViewChangeMessage extends Envelope, Summarized {
  readonly type: 'do-view-change';
  readonly logView: View;
  readonly commit: Op;
  readonly checkpoint: Op;
  readonly head: Op;
  /** The greatest timestamp of any prepare the sender has seen, truncated ones included. */
  readonly timestamp: Timestamp;
  /** Ascending by op, without gaps, ending at `head`. */
  readonly suffix: readonly SuffixMark[];
}

export interface StartViewMessage extends Envelope, Summarized {
  readonly type: 'start-view';
  /** Linked headers of the log suffix, ascending to the head. Empty only for an empty log. */
  readonly suffix: readonly PrepareHeader[];
  readonly commit: Op;
  readonly checkpoint: Op;
  /** Echo of a request-start-view's nonce; empty in a broadcast. */
  readonly nonce: string;
}

export interface RequestStartViewMessage extends Envelope {
  readonly type: 'request-start-view';
  /** Identifies the sender's boot. */
  readonly nonce: string;
}

/** Requests headers from `high` down to `low`. The sender already trusts `highId`. */
export interface RequestHeadersMessage {
  readonly type: 'request-headers';
  readonly from: ReplicaId;
  readonly low: Op;
  readonly high: Op;
  readonly highId: Checksum;
}

/** Descending by op, each linked to the next by its parent. */
export interface HeadersMessage {
  readonly type: 'headers';
  readonly from: ReplicaId;
  readonly headers: readonly PrepareHeader[];
}

export interface RequestPrepareMessage {
  readonly type: 'request-prepare';
  readonly from: ReplicaId;
  readonly op: Op;
  readonly id: Checksum;
}

/** The answer to request-prepare. Unlike `prepare`, it belongs to no view. */
export interface RepairPrepareMessage {
  readonly type: 'repair-prepare';
  readonly from: ReplicaId;
  readonly prepare: Prepare;
}

/** Asks a peer which checkpoints it has. */
export interface RequestCheckpointMessage {
  readonly type: 'request-checkpoint';
  readonly from: ReplicaId;
}

/** Asks the primary to commit a checkpoint after `op`, because the sender is about to stop. Since protocol version 7. */
export interface RequestNewCheckpointMessage {
  readonly type: 'request-new-checkpoint';
  readonly from: ReplicaId;
  readonly op: Op;
}

export interface CheckpointOffer {
  readonly ref: CheckpointRef;
  /** The sender knows that a replication quorum had this one. */
  readonly stable: boolean;
}

export interface CheckpointOfferMessage {
  readonly type: 'checkpoint-offer';
  readonly from: ReplicaId;
  /** The sender's durable checkpoints that have no known damage, newest first. */
  readonly offers: readonly CheckpointOffer[];
}

/** Requests one part. The index after the last part selects the manifest. */
export interface RequestCheckpointPartMessage {
  readonly type: 'request-checkpoint-part';
  readonly from: ReplicaId;
  readonly checksum: Checksum;
  readonly part: number;
}

export interface CheckpointPartMessage {
  readonly type: 'checkpoint-part';
  readonly from: ReplicaId;
  readonly checksum: Checksum;
  readonly part: number;
  /** Null if the part is missing or damaged. */
  readonly bytes: Uint8Array | null;
}

/** Asks for at most `segmentsPerMessageMax` segments, of any checkpoint. Since protocol version 4. */
export interface RequestSegmentsMessage {
  readonly type: 'request-segments';
  readonly from: ReplicaId;
  readonly names: readonly Checksum[];
}

/** Answers the first names of a request, in order: at least one, and as many as fit. */
export interface SegmentsMessage {
  readonly type: 'segments';
  readonly from: ReplicaId;
  readonly segments: readonly Uint8Array[];
  /** The names that the sender has no intact segment for. */
  readonly lacking: readonly Checksum[];
}

/** Notifies the receiver that its epoch has ended. Carries the current group and the committed op that created it. */
export interface NewEpochMessage extends Summarized {
  readonly type: 'new-epoch';
  readonly from: ReplicaId;
  readonly membership: Membership;
}

export type Message =
  | PrepareMessage
  | PrepareOkMessage
  | HeartbeatMessage
  | HeartbeatOkMessage
  | RequestReadIndexMessage
  | ReadIndexMessage
  | PingMessage
  | PongMessage
  | StartViewChangeMessage
  | DoViewChangeMessage
  | StartViewMessage
  | RequestStartViewMessage
  | RequestHeadersMessage
  | HeadersMessage
  | RequestPrepareMessage
  | RepairPrepareMessage
  | RequestCheckpointMessage
  | RequestNewCheckpointMessage
  | CheckpointOfferMessage
  | RequestCheckpointPartMessage
  | CheckpointPartMessage
  | RequestSegmentsMessage
  | SegmentsMessage
  | NewEpochMessage;

export type MessageType = Message['type'];
