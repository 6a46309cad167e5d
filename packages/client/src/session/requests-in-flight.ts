import { backoffMs, assert, type Hasher, type RequestNumber, requestNumber, sessionWindowMax } from '@kimberlite/base';
import type { Call, QueryInFlight, Request } from './call-records.ts';
import { isLarge } from './crowded-out.ts';
import { bytesInFlightMax, type ClientTiming, queriesInFlightMax, replySharesInFlightMax } from './limits.ts';
import { NumberMap } from './number-map.ts';
import { certainlyNotAdmitted, dropDenied, loseTransmissions, makeRequest, rebuild } from './request.ts';

export const noRequest = requestNumber(0);

/** Requests and queries with a number, in ascending order, and what of them is on the present connection. */
export class RequestsInFlight {
  readonly requests = new NumberMap<Request>();
  readonly queries = new NumberMap<QueryInFlight>();
  /** Something is on no wire: the next pump sends it again, in order. */
  resendWanted = false;
  private readonly timing: ClientTiming;
  private readonly hasher: Hasher;
  private nextNumber = 1;
  private nextQuery = 1;
  /** Queries that commands behind them wait for, and some that are over. */
  private barriers: readonly number[] = [];
  private bytes = 0;
  private replyShares = 0;
  /** The latest request, unless a linearizable query has followed it. */
  private lastIssued: RequestNumber = noRequest;
  /** Requests that were given up, their bytes, and those of the largest, of those that the present connection has said nothing after. */
  private givenUp = { requests: 0, bytes: 0, largest: 0 };
  /** The first of those. */
  private unheardFrom = 0;
  /** When to look again for what was sent long ago; not at every turn, since there may be thousands. */
  private nextLookMs = 0;

  constructor(timing: ClientTiming, hasher: Hasher) {
    this.timing = timing;
    this.hasher = hasher;
  }

  /** The lowest number whose outcome is still wanted. */
  floor(): RequestNumber {
    return this.requests.first()?.number ?? requestNumber(this.nextNumber);
  }

  hasRoom(requestsMax: number): boolean {
    const { givenUp } = this;
    const count = this.requests.size + givenUp.requests;
    if (count === 0) return true;
    if (count >= requestsMax || this.bytes + givenUp.bytes >= bytesInFlightMax) return false;
    if (this.requests.size > 0 && this.replyShares >= replySharesInFlightMax) return false;
    return this.nextNumber < this.floor() + sessionWindowMax;
  }

  hasRoomForQuery(): boolean {
    return this.queries.size < queriesInFlightMax;
  }

  /** A query is under way that commands behind it wait for. */
  isHeldBack(): boolean {
    if (this.barriers.length > 0) this.barriers = this.barriers.filter((number) => this.queries.has(number));
    return this.barriers.length > 0;
  }

  isLastIssued({ number }: Request): boolean {
    return number === this.lastIssued;
  }

  /** A large command is under way. Nothing that is ordered after it may be sent, so that it can be sent again. */
  awaitsLarge(): boolean {
    return (
      this.replyShares > 0 &&
      this.requests.get(this.lastIssued)?.calls.some((call) => isLarge(call) && !call.settled) === true
    );
  }

  addRequest(calls: readonly Call[]): Request {
    const request = makeRequest(requestNumber(this.nextNumber++), calls, this.hasher);
    this.requests.add(request.number, request);
    this.replyShares += request.replyShare;
    this.lastIssued = request.number;
    this.bytes += request.body.length;
    return request;
  }

  addQuery(call: Call): QueryInFlight {
    const last = requestNumber(this.nextNumber - 1);
    // What came before and is settled needs no waiting for.
    const after = this.requests.has(last) ? last : noRequest;
    const number = this.nextQuery++;
    if (call.level.type === 'linearizable') this.lastIssued = noRequest;
    const query = { query: number, call, after, onWire: false, attempts: 0, sentMs: 0, arrivedMs: 0 };
    this.queries.add(number, query);
    // Those that are over are left out here too: a client that never writes asks nowhere else.
    if (call.isBarrier) this.barriers = [...this.barriers.filter((earlier) => this.queries.has(earlier)), number];
    return query;
  }

  forget(request: Request): void {
    assert(this.requests.get(request.number) === request, 'a request is forgotten once');
    this.requests.take(request.number);
    // Starting from zero keeps rounding errors from adding up.
    this.replyShares = this.requests.size === 0 ? 0 : this.replyShares - request.replyShare;
    this.bytes -= request.body.length;
  }

  /** Drops settled calls from a request that certainly was not admitted. */
  refresh(request: Request): void {
    if (!certainlyNotAdmitted(request)) return;
    this.bytes -= request.body.length;
    rebuild(request, this.hasher);
    this.bytes += request.body.length;
  }

  /** Sends the request again without these calls. */
  resendWithout(request: Request, denied: readonly Call[]): void {
    this.bytes -= request.body.length;
    dropDenied(request, new Set(denied), this.hasher);
    this.bytes += request.body.length;
    this.resendWanted = true;
  }

  private hasCallsAfter({ number }: Request): boolean {
    return (
      this.requests.values().some((later) => later.number > number && later.calls.some((call) => !call.settled)) ||
      this.queries.values().some(({ after }) => after >= number)
    );
  }

  /** Numbers at the low end that nobody waits for: the floor passes them, and the primary with it. */
  advance(): void {
    for (let request = this.requests.first(); request !== undefined; request = this.requests.first()) {
      if (request.calls.some((call) => !call.settled)) return;
      if (request.fillsGap && this.hasCallsAfter(request)) return;
      this.forget(request);
      if (request.onWire > 0 && request.number >= this.unheardFrom) {
        this.givenUp.requests += 1;
        this.givenUp.bytes += request.body.length;
        this.givenUp.largest = Math.max(this.givenUp.largest, request.body.length);
      }
      for (const query of this.queries.values()) {
        if (query.after !== request.number) continue;
        query.after = noRequest;
        query.onWire = false;
        this.resendWanted = true;
      }
    }
  }

  /** The present connection has said something: what was given up is no reason to send less there. */
  noteAnswer(): void {
    this.startOver(this.nextNumber);
  }

  private startOver(unheardFrom: number): void {
    this.unheardFrom = unheardFrom;
    this.givenUp = { requests: 0, bytes: 0, largest: 0 };
  }

  /** Whatever was sent on the active connection will not be answered there. */
  loseAll(): void {
    this.startOver(0);
    for (const request of this.requests.values()) loseTransmissions(request);
    for (const query of this.queries.values()) query.onWire = false;
    this.resendWanted = true;
  }

  /** The connection has brought whatever was sent before that time. */
  noteArrived(beforeMs: number, nowMs: number): void {
    for (const items of [this.requests, this.queries]) {
      for (const item of items.values()) if (item.sentMs < beforeMs) item.arrivedMs = Math.min(item.arrivedMs, nowMs);
    }
  }

  /**
   * What has arrived long ago without an answer goes out again. True: something else is late, and may still be on its way. On
   * a slow line a copy would only stand behind it.
   */
  loseLate(nowMs: number): boolean {
    if (nowMs < this.nextLookMs) return false;
    this.nextLookMs = nowMs + this.timing.resendMs / 8;
    const { resendMs, resendMaxMs } = this.timing;
    let isUnderWay = false;
    const due = ({ sentMs, arrivedMs, attempts }: Request | QueryInFlight): boolean => {
      const waitedMs = nowMs - sentMs;
      const patienceMs = backoffMs(resendMs, attempts - 1, { maxMs: resendMaxMs });
      isUnderWay ||= arrivedMs > nowMs && waitedMs > patienceMs / 2;
      // A copy would take as long to arrive: the answer is given that time too.
      return waitedMs > Math.max(patienceMs, 2 * (arrivedMs - sentMs));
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

  /** Bytes of the largest request on the present connection: it is carried also when nobody waits any more. */
  largestSent(): number {
    let { largest } = this.givenUp;
    for (const { onWire, body } of this.requests.values()) if (onWire > 0) largest = Math.max(largest, body.length);
    return largest;
  }

  /** One that any replica may answer. */
  hasWeakQuery(): boolean {
    for (const { call } of this.queries.values()) if (call.level.type !== 'linearizable') return true;
    return false;
  }

  oldestSentMs(): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const request of this.requests.values()) if (request.onWire > 0) oldest = Math.min(oldest, request.sentMs);
    for (const query of this.queries.values()) if (query.onWire) oldest = Math.min(oldest, query.sentMs);
    return oldest;
  }

  /** Everything on no wire, in the order of issue: queries between the requests they belong between. */
  unsent(): readonly (Request | QueryInFlight)[] {
    const queries = this.queries.values().filter((query) => !query.onWire);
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
    queriesBelow(Number.POSITIVE_INFINITY);
    return unsent;
  }

  /** The session is gone, and its numbers with it. */
  clear(): void {
    this.requests.clear();
    this.queries.clear();
    this.replyShares = 0;
    this.bytes = 0;
    this.startOver(0);
    this.nextNumber = 1;
    this.resendWanted = false;
  }
}
