import {
  type ClientId,
  commandsPerRequestMax,
  type Hasher,
  type ReplicaId,
  requestBodyBytesMax,
  requestNumber,
  sessionNumber,
} from '@kimberlite/base';
import {
  batchOverheadBytes,
  chainCommand,
  compactItemBytesMax,
  decodeOutcomes,
  decodeQueryAnswer,
  joinCommands,
} from '@kimberlite/wire/client';
import { isFinal, verdictOf, withOutcome } from '../call-outcome.ts';
import { mayRepeat } from '../crowded-out.ts';
import { type CallFailure, failure } from '../failure.ts';
import type { Refusal, Reply } from '../refusals.ts';
import { rejection } from '../rejection.ts';
import type { CallResult, Level } from '../session-types.ts';
import type { Delivery, Sender } from './delivery.ts';

export interface Call {
  readonly packed: Uint8Array;
  readonly isMutation: boolean;
  readonly deadlineMs: number;
  /** Replaces the usual decoder of a query's answer. */
  readonly decode?: typeof decodeQueryAnswer | undefined;
  /** Null once the call has ended. */
  settle: ((result: CallResult) => void) | null;
}

/** A session in the replicas' table. One flight at a time uses it, so it has at most one request in flight. */
export interface Session {
  readonly client: ClientId;
  /** The session number that the cluster has assigned, or 0 until the session is registered. */
  number: number;
  lastRequest: number;
}

const isPending = ({ settle }: Call): boolean => settle !== null;

function end(call: Call, result: CallResult): void {
  call.settle?.(result);
  call.settle = null;
}

/**
 * A unit of work that a node sends to a replica on a caller's behalf, and retries until it ends: one query, or commands
 * of one sender that run in order. Flights are independent of each other.
 */
export class Flight {
  readonly sender: Sender;
  /** The query's consistency level, or null for a flight of commands. */
  readonly level: Level | null;
  /** The session that it is sent in. A query's session is never registered with the cluster. */
  session: Session;
  calls: Call[] = [];
  /** The current transmission. */
  sent: { readonly to: ReplicaId; readonly cancel: () => void } | null = null;
  /** When to give up the current transmission or, if there is none, to make the next. */
  dueMs = Number.POSITIVE_INFINITY;
  /** Transmissions in a row without progress, and why the last made none. */
  misses = 0;
  obstacle: Refusal | string | null = null;
  /** Whether the next transmission goes to this node's replica, whatever its role. */
  readsHere: boolean;
  /**
   * The current request, kept for as long as the cluster may have admitted it. It must be resent with the same number
   * and body.
   */
  private request: { readonly calls: Call[]; readonly message: Delivery['message']; wasLost: boolean } | null = null;
  private callsMax: number = commandsPerRequestMax;

  constructor(sender: Sender, level: Flight['level'], session: Session) {
    this.sender = sender;
    this.level = level;
    this.readsHere = level?.type === 'linearizable';
    this.session = session;
  }

  /** The message to send next, or null if all calls have ended. */
  next(hasher: Hasher): Delivery['message'] | null {
    const [first] = (this.calls = this.calls.filter(isPending));
    if (first === undefined) return null;
    if (this.request !== null) return this.request.message;
    const { level } = this;
    const session = sessionNumber(this.session.number);
    if (level !== null)
      return { type: 'query', query: { session, query: 1, after: requestNumber(0), level, body: first.packed } };
    const calls = session === 0 ? [] : this.fitting();
    const packed = calls.map((call) => (call.isMutation ? chainCommand(call.packed) : call.packed));
    const body = session === 0 ? new Uint8Array(0) : joinCommands(packed);
    // Setting the floor to the request's own number abandons all earlier requests, so the primary does not wait for one
    // that it has refused.
    const number = requestNumber(session === 0 ? 0 : ++this.session.lastRequest);
    const request = { session, number, floor: number, checksum: hasher(body), body };
    if (session !== 0) this.request = { calls, message: { type: 'request', request }, wasLost: false };
    return { type: 'request', request };
  }

  private fitting(): Call[] {
    let bytes = batchOverheadBytes;
    return this.calls.slice(0, this.callsMax).filter(({ packed }, i) => {
      // Add one byte for chaining the command to the one before it.
      bytes += compactItemBytesMax(packed) + 1;
      return i === 0 || bytes <= requestBodyBytesMax;
    });
  }

  /** Records that a transmission will get no reply, although the cluster may have admitted it. */
  lost(): void {
    if (this.request !== null) this.request.wasLost = true;
  }

  /** The transmission was not admitted. An earlier one still may have been. */
  notAdmitted(): void {
    if (this.request?.wasLost === false) this.request = null;
  }

  /** Fails these calls with `problem`. The outcome becomes `unknown` for those that the cluster may have admitted. */
  fail(calls: readonly Call[], problem: CallFailure): void {
    const sent = new Set(this.request?.calls);
    for (const call of calls) end(call, { type: 'failure', failure: withOutcome(problem, sent.has(call)) });
  }

  /** Gives up the request whose outcomes cannot be learned. */
  abandon(problem: CallFailure): void {
    this.fail(this.request?.calls ?? [], problem);
    this.request = null;
  }

  get mayHaveRun(): boolean {
    return this.request !== null;
  }

  /**
   * Handles a refusal. If it is final, fails the calls that it concerns and returns true; the remaining calls can then
   * be sent at once.
   */
  refused(refusal: Refusal): boolean {
    const calls = this.request?.calls ?? this.calls;
    this.notAdmitted();
    if (!isFinal(refusal)) return false;
    const { failed, problem } = verdictOf(refusal, calls, this.mayHaveRun);
    for (const call of failed) end(call, { type: 'failure', failure: problem });
    this.request = null;
    return true;
  }

  answered({ body, op, staleForUs = null }: Extract<Reply, { type: 'answer' }>): void {
    const answer = (this.calls[0]?.decode ?? decodeQueryAnswer)(body);
    if (!answer.ok)
      this.fail(
        this.calls,
        failure('ProtocolError', 'not-applied', `cannot decode the result: ${answer.error.message}`),
      );
    else if (!answer.value.ok) this.fail(this.calls, rejection(answer.value.error));
    else for (const call of this.calls) end(call, { type: 'answer', answer: answer.value.value, op, staleForUs });
  }

  /**
   * Settles the calls from a reply's outcomes. Calls at the end that did not fit into their op stay pending, to be
   * resent. That keeps their order, because no later call has taken effect.
   */
  committed(body: Uint8Array): void {
    const calls = this.request?.calls ?? [];
    const outcomes = decodeOutcomes(body);
    if (!outcomes.ok || outcomes.value.length !== calls.length)
      return this.abandon(failure('ProtocolError', 'unknown', 'cannot decode the reply'));
    this.request = null;
    const count = outcomes.value.findLastIndex((outcome, i) => !mayRepeat(calls[i] as Call, outcome)) + 1;
    for (const [i, outcome] of outcomes.value.slice(0, count).entries()) {
      const call = calls[i] as Call;
      if (outcome.ok) end(call, { type: 'outcome', outcome });
      else end(call, { type: 'failure', failure: rejection(outcome.error, outcome.position) });
    }
    this.callsMax = Math.min(count + 1 + (count >> 1), commandsPerRequestMax);
  }
}
