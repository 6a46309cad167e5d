import type { Checksum, ClientId, ClusterId, Op, Result, SessionNumber, Timestamp } from '@kimberlite/base';

/** One request of a committed op, as the state machine sees it. */
export interface AppliedRequest {
  readonly op: Op;
  readonly timestamp: Timestamp;
  readonly client: ClientId;
  readonly session: SessionNumber;
  /** Of the body. */
  readonly checksum: Checksum;
  readonly body: Uint8Array;
  /** The protocol version in force at this op. Defaults to 1. */
  readonly version?: number;
}

export interface Applied<State> {
  readonly state: State;
  /** What the primary sends to the client. */
  readonly reply: Uint8Array;
  /** What the session table keeps, identical on every replica. Defaults to `reply`. */
  readonly storedReply?: Uint8Array;
  /** Handed on to the host unread, in order. */
  readonly effects: readonly unknown[];
  /** The op it is part of becomes an extra checkpoint op. */
  readonly checkpoint?: true;
  /** Every replica lets go of what the newest checkpoint of a quorum makes superfluous. */
  readonly compact?: true;
  /** `due` may say something else now. */
  readonly dueChanged?: true;
}

/** A command that a state wants applied at a time of its own. */
export interface DueCommand {
  /** Microseconds since 1970: the least timestamp of the op it comes in. */
  readonly atUs: number;
  readonly body: Uint8Array;
}

/** Puts a state together from bytes that come in pieces. Total: what is damaged is an error. */
export interface StateDecoder<State> {
  /**
   * The next bytes. Kept only where they are `given`: nobody else has them then, and the state may go on living in them.
   * After an error every call gives it again.
   */
  readonly push: (bytes: Uint8Array, given?: boolean) => Result<void, string>;
  /** Entries of the state made so far: what costs time. Left out where a piece never takes long. */
  readonly entries?: () => number;
  /** Once all bytes have come: does what is left, up to so many entries. False: there is more. Left out: nothing is left. */
  readonly settle?: (entriesMax: number) => boolean;
  /** Says that all bytes have come, and does what is left; the decoder is of no use afterwards. */
  readonly finish: () => Result<State, string>;
}

/** Looks through a state for damage, a slice a call, and begins again at the end. */
export interface StateAuditor<State> {
  /** The next slice of the state, which may have moved on since the last. Takes about a millisecond at most. */
  readonly next: (state: State) => AuditStep;
}

/** A client's session, as people may see it. */
export interface SessionInfo {
  /** The op that registered it. */
  readonly session: number;
  /** The beginning of the client's id. */
  readonly client: string;
  /** The highest that was executed; 0: none. */
  readonly requestNumber: number;
  readonly lastOp: number;
  /** When that request was executed, in microseconds since 1970; null: its outcome is not kept any more. */
  readonly lastAt: number | null;
  readonly outcomes: number;
  readonly outcomeBytes: number;
}

/** What a replica has beside its state, of which there is no past: a query about it is answered as of now. */
export interface Present<State> {
  readonly state: State;
  readonly sessions: () => Iterable<SessionInfo>;
  /** The latest that it can be now by the clocks of the cluster, in microseconds since 1970. */
  readonly latestUs: () => number;
  /** Hears how many entries were looked at for the answer: that is what takes time. */
  readonly examined: (entries: number) => void;
}

export type AuditStep =
  | { readonly type: 'more' }
  /** All of it has been looked at since the last time this was said. */
  | { readonly type: 'whole' }
  /** What is there is not what was put there. `where` is for people. */
  | { readonly type: 'damaged'; readonly where: string };

/**
 * The replicated state machine, over bytes. Deterministic; total on any body; the old state stays valid and
 * unchanged, so a replica can be cloned and a query answered from an earlier state at no cost.
 */
export interface StateMachine<State> {
  readonly initial: () => State;
  readonly apply: (state: State, request: AppliedRequest) => Applied<State>;
  /** Turns a `storedReply` back into a reply, for a repeated request. Total. Defaults to the same bytes. */
  readonly restoreReply?: (stored: Uint8Array) => Uint8Array;
  /** Read only and total: a bad query is an error inside the answer. */
  readonly query: (state: State, body: Uint8Array, present?: Present<State>) => Uint8Array;
  /** Position of the last command applied. */
  readonly position: (state: State) => number;
  /** Hex digest of the state, maintained incrementally; equal on all replicas at equal ops. */
  readonly stateHash: (state: State) => string;
  /** Canonical bytes of the state, drawn lazily; equal states give equal bytes. */
  readonly encode: (state: State) => Iterable<Uint8Array>;
  /** Gives a state back from what `encode` wrote, in pieces of any size. Total. */
  readonly decoder: () => StateDecoder<State>;
  /**
   * What the state wants next, for `apply`: put into the log by the primary, as a request of `systemClient` without a
   * session, whose reply nobody hears. It may come twice, or when the state has moved on. Null: nothing; left out: never.
   */
  readonly due?: (state: State) => DueCommand | null;
  /** The same of what is left to do whenever no client wants anything. */
  readonly unfinished?: (state: State) => Uint8Array | null;
  /** The same content as the first state of `cluster`, which is to issue positions of its own. Left out: as it is. */
  readonly refounded?: (state: State, cluster?: ClusterId) => State;
  /**
   * A command that must precede all others, as a function of the agreed wall clock in microseconds since 1970. The primary
   * proposes it like those of `due`. Null: the state needs none.
   */
  readonly firstCommand?: (state: State) => ((clockUs: number) => Uint8Array) | null;
  /** The same state to go on from, where the given one is read for a long time to come. Left out: as it is. */
  readonly branch?: (state: State) => State;
  /** Left out: this kind of state has nothing to tell damage by. */
  readonly auditor?: () => StateAuditor<State>;
}
