import { backoffMs, assert, type RequestNumber, requestNumber, sessionWindowMax } from '@kimberlite/base';
import { type Call, QueryInFlight, type Request } from './call-records.ts';
import { isLarge } from './crowded-out.ts';
import { bytesInFlightMax, type ClientTiming, queriesInFlightMax, replySharesInFlightMax } from './limits.ts';
import { NumberMap } from './number-map.ts';
import { certainlyNotAdmitted, dropDenied, loseTransmissions, makeRequest, rebuild, type Sealer } from './request.ts';

/** The average reply time is forgotten once no reply has arrived for this many times `deadLinkMs`. */
const keptPauses = 10;
/**
 * A fraction of `silenceMs`. It limits how far one slow reply can raise the usual reply time, and how much of that time
 * is remembered after a pause.
 */
const slowShare = 0.7;

export const noRequest = requestNumber(0);

/** The numbered requests and queries, in ascending order, and which of them are on the active connection. */
export class RequestsInFlight {
  readonly requests = new NumberMap<Request>();
  readonly queries = new NumberMap<QueryInFlight>();
  /**
   * Whether some request or query is not on the active connection. The session's next round of sending resends those in
   * order.
   */
  resendWanted = false;
  /**
   * The round trip of the active link. It is a lower bound on the expected reply time, even after the average has been
   * forgotten.
   */
  roundTripMs = 0;
  /**
   * Whether any request has called a mutation. Only then can the cluster halt a request, that is, reply without having
   * run all of its calls.
   */
  mayHalt = false;
  /** The highest op that an outcome or answer has reflected. */
  seenOp = 0;
  readonly #timing: ClientTiming;
  readonly #sealer: Sealer;
  #nextNumber = 1;
  #nextQuery = 1;
  /** The queries that later commands wait for. Some may already be finished. */
  #barriers: readonly number[] = [];
  #bytes = 0;
  #replyShares = 0;
  /** The latest request, unless a linearizable query has followed it. */
  #lastIssued: RequestNumber = noRequest;
  /** Abandoned requests sent since the active connection last replied. They count towards its limits. */
  #givenUp = { requests: 0, bytes: 0, largest: 0 };
  /** The lowest request number that can count towards `#givenUp`. */
  #unansweredFrom = 0;
  /** When to check for overdue requests next. There may be thousands, so not every step does. */
  #nextCheckMs = 0;
  /** A moving average of the time until a reply, and when the latest one arrived. */
  #usualMs = 0;
  #repliedMs = 0;

  constructor(timing: ClientTiming, sealer: Sealer) {
    this.#timing = timing;
    this.#sealer = sealer;
  }

  /** The lowest request number whose outcome is still wanted. */
  floor(): RequestNumber {
    return this.requests.first()?.number ?? requestNumber(this.#nextNumber);
  }

  hasCapacity(requestsMax: number): boolean {
    const givenUp = this.#givenUp;
    const count = this.requests.size + givenUp.requests;
    if (count === 0) return true;
    if (count >= requestsMax || this.#bytes + givenUp.bytes >= bytesInFlightMax) return false;
    if (this.requests.size > 0 && this.#replyShares >= replySharesInFlightMax) return false;
    return this.#nextNumber < this.floor() + sessionWindowMax;
  }

  hasQueryCapacity(): boolean {
    return this.queries.size < queriesInFlightMax;
  }

  /** Whether later commands must wait for a query in flight. */
  isHeldBack(): boolean {
    if (this.#barriers.length > 0) this.#barriers = this.#barriers.filter((number) => this.queries.has(number));
    return this.#barriers.length > 0;
  }

  isLastIssued({ number }: Request): boolean {
    return number === this.#lastIssued;
  }

  /** Whether a large command is in flight. Nothing ordered after it may be sent, so that it can be resent. */
  awaitsLarge(): boolean {
    return (
      this.#replyShares > 0 &&
      this.requests.get(this.#lastIssued)?.calls.some((call) => isLarge(call) && !call.settled) === true
    );
  }

  addRequest(calls: readonly Call[]): Request {
    const request = makeRequest(requestNumber(this.#nextNumber++), calls, this.#sealer);
    request.seenOp = this.seenOp;
    this.requests.add(request.number, request);
    this.#replyShares += request.replyShare;
    this.#lastIssued = request.number;
    this.mayHalt ||= calls.some((call) => call.isMutation);
    this.#bytes += request.body.length;
    return request;
  }

  addQuery(call: Call): QueryInFlight {
    const last = requestNumber(this.#nextNumber - 1);
    // A query need not wait for a settled request.
    const after = this.requests.has(last) ? last : noRequest;
    const number = this.#nextQuery++;
    if (call.level.type === 'linearizable') this.#lastIssued = noRequest;
    const query = new QueryInFlight(number, call, after, this.seenOp);
    this.queries.add(number, query);
    // Remove finished queries from the list here too, because a client that never writes does not call `isHeldBack`,
    // which normally does that.
    if (call.isBarrier) this.#barriers = [...this.#barriers.filter((earlier) => this.queries.has(earlier)), number];
    return query;
  }

  forget(request: Request): void {
    assert(this.requests.get(request.number) === request, 'the request is pending');
    this.requests.take(request.number);
    // Reset the sum to zero when no request is left, so that rounding errors do not add up.
    this.#replyShares = this.requests.size === 0 ? 0 : this.#replyShares - request.replyShare;
    this.#bytes -= request.body.length;
  }

  /** Drops settled calls from a request that certainly was not admitted. */
  refresh(request: Request): void {
    if (!certainlyNotAdmitted(request)) return;
    this.#bytes -= request.body.length;
    rebuild(request, this.#sealer);
    this.#bytes += request.body.length;
  }

  /** Sends the request again without these calls. */
  resendWithout(request: Request, denied: readonly Call[]): void {
    this.#bytes -= request.body.length;
    dropDenied(request, new Set(denied), this.#sealer);
    this.#bytes += request.body.length;
    this.resendWanted = true;
  }

  #hasCallsAfter({ number }: Request): boolean {
    return (
      this.requests.values().some((later) => later.number > number && later.calls.some((call) => !call.settled)) ||
      this.queries.values().some(({ after }) => after >= number)
    );
  }

  /**
   * Forgets the oldest requests once all their calls are settled. That raises `floor()`, which tells the primary not to
   * wait for their numbers.
   */
  advance(): void {
    for (let request = this.requests.first(); request !== undefined; request = this.requests.first()) {
      if (request.calls.some((call) => !call.settled)) return;
      if (request.fillsGap && this.#hasCallsAfter(request)) return;
      this.forget(request);
      if (request.onWire > 0 && request.number >= this.#unansweredFrom) {
        this.#givenUp.requests += 1;
        this.#givenUp.bytes += request.body.length;
        this.#givenUp.largest = Math.max(this.#givenUp.largest, request.body.length);
      }
      for (const query of this.queries.values()) {
        if (query.after !== request.number) continue;
        query.after = noRequest;
        query.onWire = false;
        this.resendWanted = true;
      }
    }
  }

  /** The active connection replied, so abandoned requests no longer count towards its limits. */
  noteAnswer(): void {
    this.#startOver(this.#nextNumber);
  }

  /** Records the op that an outcome or answer reflects. */
  noteOp(op: number): void {
    if (op > this.seenOp) this.seenOp = op;
  }

  /** Records how long a reply took. A resent call is ignored, because it is unknown which transmission was answered. */
  noteReply({ attempts, sentMs }: Request | QueryInFlight, nowMs: number): void {
    if (attempts > 1) return;
    const usualMs = this.#recentUsualMs(nowMs);
    // The cap keeps one slow query or stall from extending any timeout.
    const tookMs = Math.min(nowMs - sentMs, 2 * usualMs + slowShare * this.#timing.silenceMs);
    this.#usualMs = usualMs + (tookMs - usualMs) / 4;
    this.#repliedMs = nowMs;
  }

  /**
   * The average reply time. After a short idle period it is capped, and only after a long one is it forgotten. If it
   * were forgotten at once, the first replies of each burst would seem overdue, and many clients would send status
   * requests.
   */
  #recentUsualMs(nowMs: number): number {
    const pauses = (nowMs - this.#repliedMs) / this.#timing.deadLinkMs;
    if (pauses <= 1) return this.#usualMs;
    return pauses > keptPauses ? 0 : Math.min(this.#usualMs, slowShare * this.#timing.silenceMs);
  }

  /**
   * Extends a timeout while replies are slow. Otherwise the clients of a busy or distant cluster would add to its load
   * with status requests, copies and new connections.
   */
  adaptedMs(timeoutMs: number, nowMs: number): number {
    const usualMs = Math.max(this.#recentUsualMs(nowMs), this.roundTripMs);
    return Math.max(timeoutMs, Math.min(4 * usualMs, this.#timing.deadLinkMs / 2));
  }

  #startOver(unansweredFrom: number): void {
    this.#unansweredFrom = unansweredFrom;
    if (this.#givenUp.requests > 0) this.#givenUp = { requests: 0, bytes: 0, largest: 0 };
  }

  /** Marks everything in flight as lost and due for resending, because the active connection will not answer it. */
  loseAll(): void {
    this.#startOver(0);
    for (const request of this.requests.values()) loseTransmissions(request);
    for (const query of this.queries.values()) query.onWire = false;
    this.resendWanted = true;
  }

  /** Records that everything sent before `beforeMs` has arrived. */
  noteArrived(beforeMs: number, nowMs: number): void {
    for (const items of [this.requests, this.queries]) {
      for (const item of items.values()) if (item.sentMs < beforeMs) item.arrivedMs = Math.min(item.arrivedMs, nowMs);
    }
  }

  /**
   * Marks for resending whatever arrived long ago and is unanswered. Returns true if something overdue may still be in
   * transit. That is not resent, because on a slow network the copy would only queue after it.
   */
  loseLate(nowMs: number): boolean {
    if (nowMs < this.#nextCheckMs) return false;
    this.#nextCheckMs = nowMs + this.#timing.resendMs / 8;
    const { resendMaxMs } = this.#timing;
    const resendMs = this.adaptedMs(this.#timing.resendMs, nowMs);
    let isUnderWay = false;
    const due = ({ sentMs, arrivedMs, attempts }: Request | QueryInFlight): boolean => {
      const waitedMs = nowMs - sentMs;
      const timeoutMs = backoffMs(resendMs, attempts - 1, { maxMs: resendMaxMs });
      isUnderWay ||= arrivedMs > nowMs && waitedMs > timeoutMs / 2;
      // Wait at least twice the upload's duration before resending, because a copy would take as long to arrive.
      return waitedMs > Math.max(timeoutMs, 2 * (arrivedMs - sentMs));
    };
    for (const request of this.requests.values()) {
      if (request.onWire === 0 || !due(request)) continue;
      loseTransmissions(request);
      this.resendWanted = true;
    }
    for (const query of this.queries.values()) {
      if (!query.onWire || !due(query)) continue;
      query.onWire = false;
      this.resendWanted = true;
    }
    return isUnderWay;
  }

  /**
   * Bytes of the largest request on the active connection, including abandoned ones, which are still being uploaded.
   */
  largestSent(): number {
    let { largest } = this.#givenUp;
    for (const { onWire, body } of this.requests.values()) if (onWire > 0) largest = Math.max(largest, body.length);
    return largest;
  }

  /** Whether a query in flight can be answered by any replica. */
  hasWeakQuery(): boolean {
    for (const { call } of this.queries.values()) if (call.level.type !== 'linearizable') return true;
    return false;
  }

  oldestSentMs(): number {
    let oldest = Infinity;
    for (const request of this.requests.values()) if (request.onWire > 0) oldest = Math.min(oldest, request.sentMs);
    for (const query of this.queries.values()) if (query.onWire) oldest = Math.min(oldest, query.sentMs);
    return oldest;
  }

  /** The requests and queries that are not on the active connection, in the order issued. */
  unsent(): readonly (Request | QueryInFlight)[] {
    const queries = this.queries.values().filter((query) => !query.onWire && query.near === null);
    const unsent: (Request | QueryInFlight)[] = [];
    let at = 0;
    const queriesBelow = (number: number): void => {
      for (let query = queries[at]; query !== undefined && query.after < number; query = queries[++at])
        unsent.push(query);
    };
    for (const request of this.requests.values()) {
      if (request.onWire > 0) continue;
      queriesBelow(request.number);
      unsent.push(request);
    }
    queriesBelow(Infinity);
    return unsent;
  }

  /** Forgets everything after an eviction. The next session numbers its requests from 1. */
  clear(): void {
    this.requests.clear();
    this.queries.clear();
    this.#replyShares = 0;
    this.#bytes = 0;
    this.#startOver(0);
    this.#nextNumber = 1;
    this.resendWanted = false;
  }
}
