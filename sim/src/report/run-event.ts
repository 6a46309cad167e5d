import type { FailureKind } from '../checkers/checker.ts';
import type { Power } from '../environment/machine.ts';

/** A replica or client: one lane of the sequence diagram. */
export type Party =
  { readonly type: 'replica'; readonly index: number } | { readonly type: 'client'; readonly index: number };

/** Message categories, which the page uses for filters and colours. */
export const messageFamilies = [
  'prepare',
  'ack',
  'heartbeat',
  'clock',
  'view-change',
  'repair',
  'request',
  'query',
  'reply',
  'session',
  'damaged',
] as const;
export type MessageFamily = (typeof messageFamilies)[number];

/** A readable summary of one frame, decoded from the bytes that were sent. */
export interface MessageSummary {
  readonly family: MessageFamily;
  readonly type: string;
  readonly op: number | null;
  readonly view: number | null;
  /** The remaining fields, in one line. */
  readonly detail: string;
}

/** A replica's state after it has handled an input. */
export interface ReplicaSummary {
  readonly status: string;
  readonly isPrimary: boolean;
  readonly view: number;
  readonly logView: number;
  readonly head: number;
  readonly commit: number;
  readonly applied: number;
  readonly checkpoint: number;
  /** The view and log view in the replica's superblock. */
  readonly durableView: number;
  readonly durableLogView: number;
  readonly stateHash: string;
}

export interface CallSummary {
  readonly id: number;
  readonly type: string;
  readonly table: string;
  readonly key: number;
  readonly marker: string;
}

/** One command that a state machine executed. */
export interface ExecutedCommand {
  readonly text: string;
  readonly marker: string | null;
  /** False for a rejection and for a replay: neither changed anything. */
  readonly tookEffect: boolean;
}

interface At {
  readonly atUs: number;
}

/** An event that is an input to a replica. `after` is the resulting state, or null if the summary did not change. */
interface Turn {
  readonly after: ReplicaSummary | null;
}

export type DiskCall =
  | 'list'
  | 'create'
  | 'size'
  | 'read'
  | 'write'
  | 'append'
  | 'write-durable'
  | 'sync'
  | 'sync-directory'
  | 'rename'
  | 'remove'
  | 'free';

/** Whether the call makes data durable. */
export const isDurable = (call: DiskCall): boolean =>
  call === 'sync' || call === 'sync-directory' || call === 'write-durable';

export type RunEvent = At &
  (
    | {
        readonly kind: 'sent';
        /** Identifies this transmission. Its `received` events have the same id. */
        readonly id: number;
        readonly from: Party;
        readonly to: Party;
        readonly message: MessageSummary;
        readonly bytes: number;
        /** The arrivals so far: 0 if it is lost or in flight, 2 or more if it was duplicated. */
        readonly arrivals: number;
      }
    | ({
        readonly kind: 'received';
        /** Null if the sending was not recorded, as for a frame that was altered in transit. */
        readonly id: number | null;
        readonly from: Party;
        readonly to: Party;
        readonly message: MessageSummary;
        /** Counts the arrivals of this transmission: 1 for the first, and more for duplicates. */
        readonly copy: number;
      } & Turn)
    | {
        readonly kind: 'connection';
        readonly client: number;
        readonly replica: number;
        readonly connection: number;
        readonly what: 'dialled' | 'opened' | 'refused' | 'closed';
      }
    | {
        readonly kind: 'disk-started';
        readonly replica: number;
        readonly call: DiskCall;
        readonly file: string;
        readonly detail: string;
      }
    | ({
        readonly kind: 'disk-done';
        readonly replica: number;
        readonly call: DiskCall;
        readonly file: string;
        readonly detail: string;
        /** Null on success. */
        readonly error: string | null;
      } & Turn)
    | ({ readonly kind: 'timer'; readonly replica: number; readonly timer: string } & Turn)
    /** A state change that no event above explains, such as startup or deferred work. */
    | ({ readonly kind: 'turn'; readonly replica: number } & Turn)
    | { readonly kind: 'power'; readonly replica: number; readonly power: Power | 'opened' }
    | {
        readonly kind: 'executed';
        readonly replica: number;
        readonly op: number;
        readonly position: number;
        readonly commands: readonly ExecutedCommand[];
      }
    | { readonly kind: 'called'; readonly client: number; readonly call: CallSummary }
    | { readonly kind: 'returned'; readonly client: number; readonly call: CallSummary; readonly result: string }
    | {
        readonly kind: 'fault';
        readonly text: string;
        readonly forUs: number | null;
        readonly replicas: readonly number[];
      }
    | { readonly kind: 'journal'; readonly replica: number; readonly text: string }
    | { readonly kind: 'note'; readonly text: string }
    | { readonly kind: 'failure'; readonly checker: FailureKind; readonly message: string }
  );

export type RunEventKind = RunEvent['kind'];
