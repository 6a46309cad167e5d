import type { Outcome } from './outcome.ts';
import type { Column, StoredRow } from '../values/value.ts';

// Effects are data: the kernel returns them and the node performs them. Each type states which nodes perform it, and
// whether they do so again when the log is replayed.

/**
 * An entry in the tenant's change log. Runs on every replica and on replay; idempotent by position. Beyond
 * `opChangeBytesMax` in one op, changes are still stored, but only a BroadcastMessage announces them.
 */
export interface WriteToLog {
  readonly type: 'WriteToLog';
  readonly position: number;
  readonly op: number;
  readonly timestamp: number;
  /** The client's session, or 0 for an internal command. */
  readonly session: number;
  readonly tenantId: number;
  readonly table: string;
  /** `expire` means that the row expired. `drop` means that the table was dropped with all its rows. */
  readonly change: 'insert' | 'update' | 'delete' | 'expire' | 'drop';
  /**
   * The row's encoded primary key. `key`, `before` and `after` are getters, so spreading the effect does not copy them.
   */
  readonly key: string;
  /** The table's columns, which say how to read the cells of `before` and `after` (see `showRow`). */
  readonly columns: readonly Column[];
  readonly before: StoredRow | null;
  readonly after: StoredRow | null;
}

/** Writes a checkpoint of the state after this op, unless it exists. Runs on every replica and on replay. */
export interface FlushToDisk {
  readonly type: 'FlushToDisk';
  readonly op: number;
  readonly position: number;
}

/**
 * The target of a DeleteFile, which each replica maps to its own files. Tables and tenants have no files.
 * - `checkpoint/superseded`: every checkpoint but the newest that a quorum has
 * - `log/superseded`: the log that this checkpoint covers
 */
export type LogicalName = 'checkpoint/superseded' | 'log/superseded';

/** Deletes files that are no longer needed. Runs on every replica and on replay; idempotent. */
export interface DeleteFile {
  readonly type: 'DeleteFile';
  readonly name: LogicalName;
}

/**
 * A command's outcome, as the kernel's `applyCommitted` and `applyBatch` return it. A node creates none: it encodes a
 * request's outcomes as one reply, which every replica keeps in the session table and the primary sends.
 */
export interface NotifyClient {
  readonly type: 'NotifyClient';
  readonly session: number;
  readonly outcome: Outcome;
}

/**
 * A notice to one session, or a message to one inbox, sent by the node that the client is connected to. Skipped on
 * replay.
 */
export interface SendMessage {
  readonly type: 'SendMessage';
  /** The tenant that the notice is about. Clients of several tenants can share a session number. */
  readonly tenantId?: number;
  /** 0 for a direct message. */
  readonly session: number;
  /** The recipient of a direct message, who reads it from the change log and so can resume. */
  readonly inbox?: string;
  readonly position: number;
  /** A machine-readable code. */
  readonly notice: Notice;
  /** A human-readable description, or a direct message as JSON. */
  readonly message: string;
}

export type Notice = 'QuotaNearlyUsed' | 'DirectMessage';

/** The changes and messages of one tenant, or its actions that become ready, by tenant id. */
export type Topic = `${'changes' | 'actions'}/${number}`;

/**
 * Wakes a topic's subscribers on each node for an event that has no WriteToLog, such as a published message. Skipped on
 * replay, because subscribers resume from their own position.
 */
export interface BroadcastMessage {
  readonly type: 'BroadcastMessage';
  readonly topic: Topic;
  readonly position: number;
}

/**
 * Asks for a wake-up at `due`. Only the primary arms a real timer; the due time itself is part of the replicated state.
 */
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

/** An alert that the primary reports in its log, metrics and admin API. Skipped on replay. */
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
