import type { Checksum, RequestNumber } from '@kimberlite/base';
import type { MeasuredLink } from './measured-link.ts';
import type { CallId, Level, SessionInput } from './session-types.ts';

// A call and the request or query that carries it refer to each other.
//
// Every record that lives as long as a call is an instance of a class. After one burst of calls, V8 would allocate a
// literal's objects in the old generation, where they keep each later call's result alive until a full collection.

export const linearizable: Level = { type: 'linearizable' };

/** One call of the SDK: a command or a query, until it is settled. */
export class Call {
  declare readonly id: CallId;
  /** The tenant by which the call is routed if that tenant has moved to another cluster, or 0 for none. */
  declare readonly tenantId: number;
  declare type: 'command' | 'query';
  declare packed: Uint8Array;
  /**
   * Whether the call may yet turn out to be a query. Until that is decided, it holds its place in the queue and is not
   * sent.
   */
  declare isUndecided: boolean;
  /** Whether it calls a mutation. Such a command is chained to the one before it, and resent until it has run. */
  declare readonly isMutation: boolean;
  declare readonly level: Level;
  declare readonly deadlineMs: number;
  /** No later command is sent until this call is answered. */
  declare readonly isBarrier: boolean;
  /** Whether this non-linearizable read must use the session's main connection, even if another replica is nearer. */
  declare readonly isPinned: boolean;
  /** The `replyShare` for rows of an ordinary size. */
  declare readonly ordinaryShare: number;
  /** Identifies the table whose rows it returns. */
  declare readonly returnsFrom: string | undefined;
  /**
   * The fraction of a request's limit on returned rows to reserve for the call. Batching scales it by what its table
   * has returned before.
   */
  declare replyShare: number;
  /** The request or query that carries it; null while it is in the queue. */
  at: Request | QueryInFlight | null = null;
  settled = false;
  /** How often it was answered with `TenantMoved`. */
  parkings = 0;

  constructor(input: Extract<SessionInput, { type: 'command' | 'query' }>, deadlineMs: number) {
    const isQuery = input.type === 'query';
    this.id = input.call;
    this.tenantId = input.tenantId ?? 0;
    this.type = input.type;
    this.packed = input.packed;
    this.isUndecided = !isQuery && input.isUndecided === true;
    this.isMutation = !isQuery && input.isMutation === true;
    this.level = isQuery ? input.level : linearizable;
    this.deadlineMs = deadlineMs;
    this.isBarrier = isQuery && input.isBarrier === true;
    this.isPinned = isQuery && input.isPinned === true;
    this.ordinaryShare = isQuery ? 0 : (input.replyShare ?? 0);
    this.returnsFrom = isQuery ? undefined : input.returnsFrom;
    this.replyShare = this.ordinaryShare;
  }

  /** The same call for another queue. The requests and queues that held this one still see it as settled. */
  copy(): Call {
    const copy = new Call({ ...(this as Call), call: this.id, replyShare: this.ordinaryShare }, this.deadlineMs);
    copy.parkings = this.parkings;
    return copy;
  }
}

/**
 * A numbered batch of commands. Its calls are `not-applied` only if every transmission was refused, so transmissions
 * are counted.
 */
export interface Request {
  readonly number: RequestNumber;
  /** The calls in the body, in order, settled ones included. */
  calls: readonly Call[];
  /** The sum of the original calls' `replyShare`. */
  readonly replyShare: number;
  body: Uint8Array;
  checksum: Checksum;
  /** Transmissions on the active connection that have not been refused. */
  onWire: number;
  /**
   * Transmissions that may have been admitted and are no longer awaited: the connection or view changed, or they timed
   * out.
   */
  lost: number;
  /** All transmissions. The resend delay grows with them. */
  attempts: number;
  sentMs: number;
  /** When the client learned that the latest transmission had arrived; infinity until then. */
  arrivedMs: number;
  /**
   * `connection` carried the last transmission. `lostElsewhere` counts the transmissions in `lost` that were made on
   * earlier connections.
   */
  connection: number;
  lostElsewhere: number;
  /**
   * The calls of this request's earlier bodies, from before denied calls were removed. The cluster may have admitted
   * one of those bodies instead of the current one.
   */
  earlierBodies?: readonly (readonly Call[])[];
  /**
   * Set after the request was denied, which leaves its number unused. The primary holds back later requests until it
   * gets this number, so the request must be resent even if no calls are left in it.
   */
  fillsGap: boolean;
  /** The highest op that the client had seen when it made the request. */
  seenOp: number;
}

/** A query that was taken from the queue. */
export class QueryInFlight {
  declare readonly query: number;
  declare readonly call: Call;
  /** The query runs after this request and before any later one; 0 if it need not wait. */
  declare after: RequestNumber;
  /** The highest op that the client had seen when it first sent the query. */
  declare readonly seenOp: number;
  /** Whether it has been sent on the active link, and its answer is awaited there. */
  onWire = false;
  /** The link to a nearer or less busy replica on which it is awaited instead. */
  near: MeasuredLink | null = null;
  attempts = 0;
  sentMs = 0;
  /** See {@link Request.arrivedMs}. */
  arrivedMs = 0;

  constructor(query: number, call: Call, after: RequestNumber, seenOp: number) {
    this.query = query;
    this.call = call;
    this.after = after;
    this.seenOp = seenOp;
  }
}
