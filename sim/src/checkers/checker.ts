import {
  type Checksum,
  type ClusterId,
  formatView,
  type Hasher,
  type PrepareHeader,
  type VersionRange,
} from '@kimberlite/base';
import type { Effect as KernelEffect, KernelState } from '@kimberlite/kernel';
import type { LogMark } from '@kimberlite/log';
import type { Applied, AppliedRequest, Effect, Membership, Message, Replica, ReplicaMark } from '@kimberlite/vsr';
import type { ClientMessage, ServerMessage } from '@kimberlite/wire';
import type { SegmentArchive } from '../environment/segment-archive.ts';
import type { StoredPacks } from '../environment/stored-packs.ts';
import type { DocumentRead } from '../workloads/documents.ts';
import type { Flips } from '../nemesis/memory-flips.ts';
import type { Call, History } from '../clients/history.ts';
import type { LiveEvent } from '../clients/live-client.ts';
import type { SettledCall } from '../clients/sdk-client.ts';
import type { ChannelEvent } from '../clients/subscriber.ts';
import type { ReceivedBatch } from '../clients/watcher.ts';
import type { GatewayCall } from '../workloads/gateway-calls.ts';
import type { ProgramCall } from '../workloads/program-calls.ts';
import type { ProjectCall } from '../workloads/project-calls.ts';
import type { StockCall } from '../workloads/stock.ts';
import type { HeaderClaim, DurableStorage, LogFileRecord } from './durable-bytes.ts';

/** A failure's `kind` is a checker's name, or one of the further kinds in `failureKinds`. */
const checkerNames = [
  'one-prepare-per-view',
  'identity',
  'commit-quorum',
  'agreement',
  'state-hash',
  'sessions',
  'nothing-lost',
  'exactly-once',
  'idempotency',
  'replies',
  'timestamps',
  'expiry',
  'linearizability',
  'transactions',
  'log-order',
  'stale-read',
  'read-confirmation',
  'issue-order',
  'call-order',
  'honest-outcomes',
  'persistence',
  'nacks',
  'never-back',
  'orderly-views',
  'epochs',
  'replacement',
  'old-copies',
  'log-trim',
  'pipeline-bound',
  'effects',
  'replay',
  'replay-bound',
  'key-window',
  'performance',
  'divergence',
  'watch',
  'projections',
  'erasure',
  'jobs',
  'topics',
  'timers',
  'writes',
  'queries',
  'at-least',
  'references',
  'checks',
  'alterations',
  'serializability',
  'relations',
  'live-queries',
  'channels',
  'segments',
  'cache',
  'actions',
  'tickets',
  'releases',
  'sign-outs',
  'moves',
  'callers',
] as const;
export type CheckerName = (typeof checkerNames)[number];

export const failureKinds = [
  ...checkerNames,
  'liveness',
  'hollow',
  'fatal',
  'replica',
  'nondeterminism',
  /** The run was stopped before it reached a verdict. */
  'undecided',
] as const;
export type FailureKind = (typeof failureKinds)[number];

export interface Failure {
  readonly kind: FailureKind;
  readonly message: string;
  readonly atUs: number;
}

export type MessageType = Message['type'];

export type Fail = (kind: FailureKind, message: string) => void;

/** One request that a replica's state machine executed. */
export interface Execution {
  readonly replica: number;
  readonly request: AppliedRequest;
  readonly applied: Applied<KernelState, KernelEffect>;
}

/** A superblock, decoded from its bytes. */
export interface SuperblockView {
  readonly view: number;
  readonly logView: number;
  readonly commit: number;
  readonly checkpoint: number;
  readonly suffix: readonly { readonly op: number; readonly id: Checksum | null }[];
  /** The incarnation of the replica that wrote it. */
  readonly incarnation: number;
  /** Durable checkpoints, newest first. */
  readonly checkpoints: readonly CheckpointView[];
  /** The replica group and the op that created it, or null if the cluster was never reconfigured. */
  readonly membership: Membership | null;
}

/** A checkpoint as a superblock names it. */
export interface CheckpointView {
  readonly op: number;
  readonly contentBytes: number;
  /** The checksum of its manifest. */
  readonly checksum: Checksum;
}

export type ApplyEffects = Extract<Effect, { readonly type: 'apply-effects' }>;

/** The end of a run, after the faults have stopped and the cluster has converged and become idle. */
export interface Ending {
  readonly history: History;
  /** The healthy replicas. Empty if all have stopped because the faults exceeded what the protocol tolerates. */
  readonly replicas: readonly Replica<KernelState>[];
}

/** What a checker may inspect: the disks and the time, but not a replica's memory. */
export interface World {
  /** The number of founding replicas. */
  readonly nodes: number;
  readonly cluster: ClusterId;
  readonly hasher: Hasher;
  /** The protocol versions of the newest release in the run. No log uses a later one. */
  readonly versions: VersionRange;
  readonly nowUs: () => number;
  readonly storage: (replica: number) => DurableStorage;
  readonly packs: (replica: number) => StoredPacks;
  readonly archive: SegmentArchive;
  /** The latest superblock of which every copy was synced, read off the replica's disk. */
  readonly superblock: (replica: number) => SuperblockView;
  /** The replicas whose memory was corrupted and has not recovered. What they execute is not checked. */
  readonly flips: Flips;
}

export interface Awaited {
  readonly client: number;
  readonly problem: string;
}

/** A line from a replica's logger. */
export interface LogLine {
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Checks one aspect of a run. Each hook is called for every event of its kind at every replica. */
export interface Checker {
  readonly name: CheckerName;
  /** A process starts from its disk. */
  readonly booted?: (replica: number) => void;
  /** The process has ended. Later events belong to another boot. */
  readonly down?: (replica: number) => void;
  /**
   * The replica's disk was lost with everything that it had acknowledged. A replacement replica takes over with an
   * empty disk.
   */
  readonly wiped?: (replica: number) => void;
  /** The replica's disk was replaced by an older copy. `world.superblock` now returns the superblock of that copy. */
  readonly rolledBack?: (replica: number) => void;
  /** A message to other replicas is about to be sent. Called for the types in `sentTypes`, or for all by default. */
  readonly sent?: (replica: number, message: Message) => void;
  readonly sentTypes?: readonly MessageType[];
  /** The replica has received a message. Called for the types in `heardTypes`, or for all by default. */
  readonly heard?: (replica: number, message: Message) => void;
  readonly heardTypes?: readonly MessageType[];
  /** A prepare is being written to a log file and is not yet synced. The record's bytes may be retained. */
  readonly recorded?: (replica: number, record: LogFileRecord) => void;
  /** A header record is being written, not yet synced. */
  readonly headerRecorded?: (replica: number, claim: HeaderClaim) => void;
  /** A copy of a superblock is being written, not yet synced. */
  readonly superblockWritten?: (replica: number, superblock: SuperblockView) => void;
  /** Every copy of a superblock is synced; `world.superblock` has it. */
  readonly superblockSynced?: (replica: number, superblock: SuperblockView) => void;
  /** A file other than the superblock was synced successfully. */
  readonly synced?: (replica: number, file: string) => void;
  /** A file is about to be removed. */
  readonly removed?: (replica: number, file: string) => void;
  readonly executed?: (execution: Execution) => void;
  /**
   * The replica has loaded a state from a checkpoint, or the initial state, and has not yet executed anything on it.
   */
  readonly restored?: (replica: number, state: KernelState) => void;
  /** The replica has emitted the effects of one op. */
  readonly handedOn?: (replica: number, effects: ApplyEffects) => void;
  /** The replica has received a frame from a client. */
  readonly asked?: (replica: number, connection: number, messages: readonly ClientMessage[]) => void;
  /** A frame to a client is about to be sent. */
  readonly told?: (replica: number, connection: number, messages: readonly ServerMessage[]) => void;
  /** Replaces `told` for a replica with corrupted memory, whose frames to clients are dropped. */
  readonly muted?: (replica: number, messages: readonly ServerMessage[]) => void;
  readonly journaled?: (replica: number, line: LogLine) => void;
  /** The replica has reached a coverage mark. */
  readonly marked?: (replica: number, name: ReplicaMark | LogMark) => void;
  readonly returned?: (call: Call) => void;
  /** An SDK client has learnt the position of a call of any workload. */
  readonly callSettled?: (call: SettledCall) => void;
  /** A client has received the answer to a call about the stock table. */
  readonly stockAnswered?: (call: StockCall) => void;
  /** A call to a function, or a transaction that reads, has ended. */
  readonly programEnded?: (call: ProgramCall) => void;
  readonly gatewayCallEnded?: (call: GatewayCall) => void;
  /** A client has received the answer to a call about the related tables. */
  readonly projectAnswered?: (call: ProjectCall) => void;
  /** A client has received the answer to a query of the documents. */
  readonly documentsRead?: (read: DocumentRead) => void;
  /** A watcher has received a batch of changes, which may be empty. */
  readonly watched?: (batch: ReceivedBatch) => void;
  readonly liveEvent?: (client: number, event: LiveEvent) => void;
  readonly channelEvent?: (client: number, event: ChannelEvent) => void;
  /**
   * What clients have yet to receive from a cluster that has converged. The run waits for it, and fails if it does not
   * come.
   */
  readonly awaited?: () => readonly Awaited[];
  readonly ended?: (ending: Ending) => void;
}

export const describeHeader = ({ op, view, id }: PrepareHeader): string =>
  `op ${op} ${formatView(view)} id ${id.slice(0, 8)}`;
