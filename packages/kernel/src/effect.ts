import type { Outcome } from './outcome.ts';
import type { Column, StoredRow } from './values/value.ts';

// Effects are data. The kernel says what is to be done; the node does it. Which node, and whether again when
// the log is replayed (pitfall 40), is written beside each.

/** A change, as the tenant's change log keeps it (`change-log.ts`). Every replica; again on replay, idempotent by position. */
export interface WriteToLog {
  readonly type: 'WriteToLog';
  readonly position: number;
  readonly op: number;
  readonly timestamp: number;
  /** Of the client that asked; 0: nobody did. */
  readonly session: number;
  readonly tenantId: number;
  readonly table: string;
  /** `expire`: its time had come. `drop`: the table went, with all its rows. */
  readonly change: 'insert' | 'update' | 'delete' | 'expire' | 'drop';
  /** The row's key in state. */
  readonly key: string;
  /** The table's columns, which say how to read the cells of `before` and `after` (see `showRow`). */
  readonly columns: readonly Column[];
  readonly before: StoredRow | null;
  readonly after: StoredRow | null;
}

/**
 * The state as it is after this op becomes durable as a checkpoint. Every replica; again on replay, idempotent by op: one
 * that is there already is not written again.
 */
export interface FlushToDisk {
  readonly type: 'FlushToDisk';
  readonly op: number;
  readonly position: number;
}

/**
 * What a DeleteFile may name. Never a path: each replica knows which of its files stand for it. Tables and tenants have
 * none: all that is kept of them is state.
 *   checkpoint/superseded: every checkpoint but the newest that a quorum has
 *   log/superseded: the log that this newest one covers
 */
export type LogicalName = 'checkpoint/superseded' | 'log/superseded';

/** What this name stands for is no longer needed. Every replica; again on replay, idempotent. */
export interface DeleteFile {
  readonly type: 'DeleteFile';
  readonly name: LogicalName;
}

/** Kept in the session table by every replica, also on replay; sent by the primary. */
export interface NotifyClient {
  readonly type: 'NotifyClient';
  readonly session: number;
  readonly outcome: Outcome;
}

/** Something that a client should know and did not ask for. To one session, by whichever node has it connected. Not on replay. */
export interface SendMessage {
  readonly type: 'SendMessage';
  readonly session: number;
  readonly position: number;
  /** The kind, for programs. */
  readonly notice: Notice;
  /** For people. */
  readonly message: string;
}

export type Notice = 'QuotaNearlyUsed';

/** Whose changes its subscribers want to hear of. */
export type Topic = `changes/${number}`;

/**
 * There is something new under a topic that no WriteToLog tells of. To its subscribers, by whichever node has them
 * connected. Not on replay: they go on from the position that they have come to.
 */
export interface BroadcastMessage {
  readonly type: 'BroadcastMessage';
  readonly topic: Topic;
  readonly position: number;
}

/** Armed by the primary; the timer itself is state. */
export interface SetTimer {
  readonly type: 'SetTimer';
  readonly name: string;
  /** Microseconds since 1970. */
  readonly due: number;
}

export interface CancelTimer {
  readonly type: 'CancelTimer';
  readonly name: string;
}

/** Log line, metric and admin API of the primary. Not on replay. */
export interface TriggerAlert {
  readonly type: 'TriggerAlert';
  readonly alert: string;
  readonly message: string;
}

export type Effect =
  | WriteToLog
  | FlushToDisk
  | DeleteFile
  | SendMessage
  | BroadcastMessage
  | SetTimer
  | CancelTimer
  | NotifyClient
  | TriggerAlert;

export type EffectType = Effect['type'];
