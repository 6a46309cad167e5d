import type { CheckpointRef, Checksum, Op, Prepare, ReplicaId } from '@kimberlite/base';
import type { ClientQuery, ClientRequest } from './client-messages.ts';
import type { MemberChange } from './group.ts';
import type { Message } from './message.ts';

/** Each replica has at most one timer of a name; setting it again replaces it. */
export type TimerName =
  | 'heartbeat'
  | 'heartbeat-timeout'
  | 'prepare'
  | 'read-round'
  | 'answer'
  | 'abdicate'
  | 'view-change'
  | 'do-view-change'
  | 'request-start-view'
  | 'repair'
  | 'ping'
  | 'sync'
  | 'checkpoint'
  | 'adopt'
  | 'search'
  | 'segments'
  | 'audit'
  | 'go-on'
  | 'due'
  | 'rest'
  | 'stop';

/** The clocks as the host read them just before the event. */
export interface ClockReading {
  /** Microseconds from an arbitrary origin. Never decreases. */
  readonly monotonicUs: number;
  /** The machine's wall clock in microseconds since 1970. It may jump. */
  readonly realtimeUs: number;
}

/**
 * Whether waiting may free more disk space. `freeing`: it may. `settled`: it probably will not. `exhausted`: no space
 * has been freed for some time.
 */
export type SpaceOutlook = 'freeing' | 'settled' | 'exhausted';

/** What the host knows about the space for checkpoints. */
export interface SpaceReport {
  /** The checkpoint bytes that the voters' disks can store. */
  readonly limitBytes: number;
  readonly outlook: SpaceOutlook;
  /** The local disk is so full that the log must not keep what a checkpoint covers. */
  readonly isLogInTheWay: boolean;
}

/** An input to `step`. */
export type Event =
  /** The first event after a boot. */
  | { readonly type: 'start' }
  /** A peer's message. `incarnation` is the sender's, and defaults to 0. */
  | { readonly type: 'message'; readonly message: Message; readonly incarnation?: number }
  /** The requests of one event-loop iteration. They are admitted in order, then batched as far as the limits allow. */
  | { readonly type: 'client-requests'; readonly requests: readonly ClientRequest[] }
  /** The queries of one event-loop iteration. They share a confirmation round. */
  | { readonly type: 'client-queries'; readonly queries: readonly ClientQuery[] }
  | { readonly type: 'timer'; readonly timer: TimerName }
  /** The prepare is on stable storage. */
  | { readonly type: 'log-written'; readonly op: Op; readonly id: Checksum }
  /** The superblock write with this sequence number is on stable storage. */
  | { readonly type: 'superblock-written'; readonly sequence: number }
  /** `prepare` is null if the slot holds no intact prepare with that id. */
  | { readonly type: 'prepare-read'; readonly op: Op; readonly id: Checksum; readonly prepare: Prepare | null }
  /** `ref` is null if the disk was full or a segment was lost. No partial file remains. */
  | { readonly type: 'checkpoint-written'; readonly op: Op; readonly ref: CheckpointRef | null }
  /** `bytes` is null if the part is missing or damaged. `to` echoes the effect. */
  | {
      readonly type: 'checkpoint-part-read';
      readonly ref: CheckpointRef;
      readonly part: number;
      readonly to: ReplicaId | null;
      readonly bytes: Uint8Array | null;
    }
  /** `missing` lists the parts to fetch. It is null if the manifest is wrong or the disk is full. */
  | {
      readonly type: 'checkpoint-receiving';
      readonly checksum: Checksum;
      readonly missing: readonly number[] | null;
    }
  /** `stored` is false if the part does not match the manifest or the disk is full. */
  | {
      readonly type: 'checkpoint-part-stored';
      readonly checksum: Checksum;
      readonly part: number;
      readonly stored: boolean;
    }
  /** The scrubber found this prepare damaged, so the log no longer holds it. */
  | { readonly type: 'damage-found'; readonly op: Op; readonly id: Checksum }
  /** The scrubber found a damaged part in this checkpoint. */
  | { readonly type: 'checkpoint-damaged'; readonly ref: CheckpointRef }
  /**
   * The next segments that are missing locally, including any from the previous answer that are still missing.
   * `missing` is empty once every segment below the root is stored.
   */
  | { readonly type: 'missing-segments-listed'; readonly walk: number; readonly missing: readonly Checksum[] }
  /** `stored` is false if the disk is full. */
  | { readonly type: 'segments-stored'; readonly names: readonly Checksum[]; readonly stored: boolean }
  /** A reader of the current state, or of an older one, has found this segment missing or damaged. */
  | { readonly type: 'segment-lost'; readonly name: Checksum }
  /** The scrubber found that this checkpoint lacks a segment. */
  | { readonly type: 'segments-damaged'; readonly ref: CheckpointRef; readonly root: Checksum }
  /**
   * Asks the replica to check that all its segments exist, because the disk may have lost some that no read has needed
   * yet.
   */
  | { readonly type: 'check-segments' }
  /** Log writes have started or stopped waiting for disk space. */
  | { readonly type: 'disk-full'; readonly full: boolean }
  /** The disk has begun or ceased to lack the space for what peers in state sync need. */
  | { readonly type: 'disk-short'; readonly isShort: boolean }
  /** The operator guarantees that the replica's machine is permanently gone. Answered by `member-replaced`. */
  | { readonly type: 'replace-member'; readonly replica: number; readonly ticket: number }
  /** The operator requests a membership change. Answered by `members-changed`. */
  | {
      readonly type: 'change-members';
      readonly change: MemberChange;
      readonly ticket: number;
      readonly dryRun: boolean;
    }
  /** The host proposes a command like those of `StateMachine.due`. A replica that is not serving ignores it. */
  | { readonly type: 'system-command'; readonly body: Uint8Array }
  /** Asks a serving primary to make every replica take a checkpoint. It may be dropped. */
  | { readonly type: 'checkpoint-wanted' }
  /** A restart would replay too much, so the cluster should take a checkpoint. A backup asks its primary. */
  | { readonly type: 'shorten-replay' }
  | ({ readonly type: 'checkpoint-space' } & SpaceReport)
  /**
   * A client's authorization has ended. Its requests that arrived out of order and wait for an earlier one must be
   * dropped.
   */
  | { readonly type: 'client-left'; readonly client: ClientRequest['client'] }
  /** A client no longer wants the answers to these queries, or to any if `queries` is omitted. */
  | { readonly type: 'queries-cancelled'; readonly client: ClientQuery['client']; readonly queries?: readonly number[] }
  /** A peer's process appears to have ended. The report may be false, late or repeated. */
  | { readonly type: 'peer-down'; readonly replica: ReplicaId }
  /** The operator wants another replica to be the primary. */
  | { readonly type: 'transfer' }
  /** The operator wants this replica to stop: refuse new work and, as primary, hand over first. */
  | { readonly type: 'stop' };
