import type {
  CheckpointRef,
  Checksum,
  ClientId,
  Op,
  Prepare,
  PrepareHeader,
  ReplicaId,
  Segment,
  SegmentSteps,
  Timestamp,
} from '@kimberlite/base';
import type { ClientReply } from './client-messages.ts';
import type { DurableState } from './durable-state.ts';
import type { TimerName } from './event.ts';
import type { Membership } from './group.ts';
import type { Message } from './message.ts';

/**
 * An action that a step asks the host to perform. The host need not preserve the order of a step's effects. `E` is the
 * type of the state machine's own effects, which `apply-effects` carries.
 */
export type Effect<E = unknown> =
  | { readonly type: 'send-message'; readonly to: ReplicaId; readonly message: Message }
  /** Sends one message to several replicas. */
  | { readonly type: 'broadcast'; readonly to: readonly ReplicaId[]; readonly message: Message }
  | { readonly type: 'set-timer'; readonly timer: TimerName; readonly delayMs: number }
  | { readonly type: 'cancel-timer'; readonly timer: TimerName }
  /** Answered by `log-written` once the prepare is on stable storage. */
  | { readonly type: 'write-to-log'; readonly prepare: Prepare }
  /** Writes the superblock, one write at a time. Answered by `superblock-written`. */
  | { readonly type: 'flush-to-disk'; readonly sequence: number; readonly state: DurableState }
  /**
   * Writes and syncs a checkpoint, pulling content at the disk's pace. One at a time; answered by `checkpoint-written`.
   */
  | {
      readonly type: 'write-checkpoint';
      readonly header: PrepareHeader;
      readonly content: Iterator<Uint8Array>;
      /**
       * The checkpoint's new segments, which must be durable before `content` is read. If the iterator throws
       * `SegmentUnavailable`, the write fails.
       */
      readonly segments?: SegmentSteps<void>;
    }
  /**
   * Keeps the segments of these roots, besides those of checkpoint files. It replaces the previous list. Not answered.
   */
  | { readonly type: 'hold-segments'; readonly roots: readonly Checksum[]; readonly fetching?: Checksum }
  /**
   * Starts or continues listing the segments below `root` that are missing locally. Answered by
   * `missing-segments-listed`.
   */
  | {
      readonly type: 'list-missing-segments';
      readonly walk: number;
      readonly root: Checksum;
      readonly countMax: number;
    }
  /** Stores fetched segments durably. Answered by `segments-stored`. */
  | { readonly type: 'store-segments'; readonly segments: readonly Segment[] }
  /** Reads segments and sends them to a peer as a `segments` message. Not answered. */
  | { readonly type: 'send-segments'; readonly to: ReplicaId; readonly names: readonly Checksum[] }
  /**
   * Reads a part of a local checkpoint. The index after the last part selects the manifest. Answered by
   * `checkpoint-part-read`, which echoes `to`: a peer, or null for this replica.
   */
  | {
      readonly type: 'read-checkpoint-part';
      readonly ref: CheckpointRef;
      readonly part: number;
      readonly to: ReplicaId | null;
    }
  /** Allocates space for a checkpoint fetched from peers. Answered by `checkpoint-receiving`. */
  | { readonly type: 'receive-checkpoint'; readonly ref: CheckpointRef; readonly manifest: Uint8Array }
  /** Answered by `checkpoint-part-stored`. */
  | {
      readonly type: 'store-checkpoint-part';
      readonly ref: CheckpointRef;
      readonly part: number;
      readonly bytes: Uint8Array;
    }
  /** Allows deleting the log below `op` and all checkpoints except `keep`. Not answered. */
  | { readonly type: 'trim-log'; readonly op: Op; readonly keep: readonly CheckpointRef[] }
  /** Answered by `prepare-read`. */
  | { readonly type: 'read-from-log'; readonly op: Op; readonly id: Checksum }
  | { readonly type: 'notify-client'; readonly client: ClientId; readonly reply: ClientReply }
  /**
   * The state machine's effects. `primary` is false on backups. `replay` is true for ops that are applied again.
   */
  | {
      readonly type: 'apply-effects';
      readonly op: Op;
      readonly timestamp: Timestamp;
      readonly primary: boolean;
      readonly replay: boolean;
      readonly effects: readonly E[];
    }
  /** The result of `replace-member`. */
  | {
      readonly type: 'member-replaced';
      readonly ticket: number;
      readonly result:
        | {
            readonly ok: true;
            readonly incarnation: number;
            readonly view: number;
            readonly membership: Membership | null;
          }
        | { readonly ok: false; readonly reason: string };
    }
  /** The result of `change-members`, with the membership of the next epoch. */
  | {
      readonly type: 'members-changed';
      readonly ticket: number;
      readonly result:
        | { readonly ok: true; readonly membership: Membership }
        /**
         * `again` is true if nothing changed and a retry may succeed. If it is absent, the change may have committed or
         * may still commit.
         */
        | { readonly ok: false; readonly reason: string; readonly again?: boolean };
    }
  /** The host must connect to this group from now on. */
  | { readonly type: 'group-changed'; readonly membership: Membership }
  /** This replica was removed, and the new group no longer needs its data. `stopped` follows. */
  | { readonly type: 'removed' }
  /** The replica has stopped, after any hand-over. This is always its last effect. */
  | { readonly type: 'stopped' };

/** Removes the messages to peers from index `start` on, and returns them in order. */
export function takeMessages<E>(effects: Effect<E>[], start: number): Effect<E>[] {
  const messages: Effect<E>[] = [];
  for (const effect of effects.splice(start))
    (effect.type === 'send-message' || effect.type === 'broadcast' ? messages : effects).push(effect);
  return messages;
}
