import type {
  Caller,
  Checksum,
  ClientId,
  Op,
  ReplicaId,
  RequestNumber,
  SessionNumber,
  Timestamp,
  View,
} from '@kimberlite/base';

// Messages between a replica and its clients. The protocol treats their bodies as opaque.

/** Registers a session when `session` and `number` are 0 and the body is empty. */
export interface ClientRequest {
  readonly client: ClientId;
  readonly session: SessionNumber;
  readonly number: RequestNumber;
  /** The lowest request number whose outcome the client may still ask for. */
  readonly floor: RequestNumber;
  /** The body's checksum. It distinguishes a retry from a different request with the same number. */
  readonly checksum: Checksum;
  /**
   * The encoded commands. In the log, the primary may have replaced them with the result of `StateMachine.expand`.
   * `checksum` is still that of the client's body.
   */
  readonly body: Uint8Array;
  /** The holder of the connection's token, for `StateMachine.expand`. It is neither sent nor logged. */
  readonly caller?: Caller | undefined;
  /** Replaces `caller` for the commands that have a token of their own, by the command's index. */
  readonly callers?: ReadonlyMap<number, Caller> | undefined;
  /**
   * An encoded description of the caller, from `StateMachine.describeSender`. The primary adds it, and the log keeps
   * it.
   */
  readonly sender?: Uint8Array | undefined;
}

/**
 * `linearizable`: the primary confirms its view with a quorum; a backup answers only a query without a session.
 * `at-least`: any replica answers once it has applied the position. `local`: any replica answers at once and reports
 * its staleness.
 */
export type ReadLevel =
  | { readonly type: 'linearizable' }
  | { readonly type: 'at-least'; readonly position: number }
  | { readonly type: 'local' };

export interface ClientQuery {
  readonly client: ClientId;
  readonly session: SessionNumber;
  /** The client's own number for this query; the answer carries it. */
  readonly query: number;
  /** The query takes effect after this request of its session and before any later one. 0 if there is none. */
  readonly after: RequestNumber;
  readonly level: ReadLevel;
  readonly body: Uint8Array;
  /** The holder of the connection's token. It is not sent. */
  readonly caller?: Caller | undefined;
}

/**
 * Why a transmission was refused. It was not admitted, though another transmission of the same request may have been.
 */
export type RefusalReason =
  | 'not-primary'
  | 'view-change'
  | 'recovering'
  | 'overloaded'
  | 'window-full'
  | 'clock-unsynchronized'
  | 'quarantined'
  | 'stopping'
  | 'unavailable'
  /** The primary's disk is full. Queries are still answered. */
  | 'disk-full'
  /** Some commands of the request would exhaust a replica's heap or memory. Since protocol version 2. */
  | 'heap-full'
  /** The caller's token does not allow it. Since protocol version 2. */
  | 'denied'
  | 'invalid';

export interface Refusal {
  readonly reason: RefusalReason;
  readonly retryAfterMs: number;
  /** Durable log view of the refusing replica, and its primary: where to try next. */
  readonly view: View;
  readonly primary: ReplicaId;
  /** What was wrong, for reason `invalid` and with `heap`. */
  readonly message?: string;
  /** For reason `invalid`: the index of the request's first invalid command. */
  readonly command?: number;
  /** For reason `denied`: the indexes of the request's commands that `message` applies to. */
  readonly denied?: readonly number[];
  /** For reason `denied`: the error's code, unless it is `PermissionDenied`. Since protocol version 4. */
  readonly code?: 'Unauthenticated' | 'Overloaded';
  /**
   * Set for `heap-full` or `disk-full` if only commands that add data are refused. It holds the indexes of the commands
   * that do not fit, and the bytes that they need together.
   */
  readonly heap?: {
    readonly commands: readonly number[];
    readonly usedBytes: number;
    readonly neededBytes: number;
    readonly limitBytes: number;
  };
}

export type ClientReply =
  | { readonly type: 'registered'; readonly session: SessionNumber }
  | {
      readonly type: 'outcome';
      readonly session: SessionNumber;
      readonly number: RequestNumber;
      readonly op: Op;
      readonly timestamp: Timestamp;
      readonly body: Uint8Array;
    }
  | {
      readonly type: 'refused';
      readonly session: SessionNumber;
      readonly number: RequestNumber;
      readonly refusal: Refusal;
    }
  /** The session is gone; requests in flight have an unknown outcome. */
  | { readonly type: 'evicted'; readonly session: SessionNumber }
  /** The number was used before with another body: a client error. */
  | { readonly type: 'mismatch'; readonly session: SessionNumber; readonly number: RequestNumber }
  | {
      readonly type: 'answer';
      readonly query: number;
      /** The op whose state was read, and that op's timestamp. */
      readonly op: Op;
      readonly timestamp: Timestamp;
      readonly body: Uint8Array;
      /** For level `local`: microseconds since the replica last had all known commits applied. Null if it never had. */
      readonly staleForUs?: number | null;
    }
  | { readonly type: 'query-refused'; readonly query: number; readonly refusal: Refusal };
