// Every replica must apply a committed op, and again after a restart. An op that exhausts the memory or the disk would
// therefore stop the whole cluster, and admission is the last place to prevent that.
//
// The primary estimates what each new request adds, and reserves that much until it is applied. A request that would
// not fit even alone gets an error. One that is only crowded out by reservations is told to retry.
//
// For example, with 10 MiB left of which 8 MiB are reserved, a write of 4 MiB must retry, one of 12 MiB fails, and one
// that adds nothing passes.

import type { RequestGrowth } from '@kimberlite/adapter';
import { type ClientId, requestQueueMax, SegmentUnavailable } from '@kimberlite/base';
import {
  type ClientRequest,
  isNewRequest,
  type Refusal,
  type Replica,
  type RequestId,
  requestStage,
  settledView,
} from '@kimberlite/vsr';
import type { Meter } from './meter.ts';

/**
 * The number of reservations or refused requests at which the guard cleans up its record of them. It is more than a
 * primary can have queued.
 */
const entriesMax = 4 * requestQueueMax;
/** When a client should retry. A garbage collection or a full pipeline takes at least this long to finish. */
const retryAfterMs = 10;

type Verdict = Pick<Refusal, 'reason' | 'message' | 'heap'>;
const later: Verdict = { reason: 'overloaded' };

/** Refuses growth at the primary, before consensus, when a member could run out of what the meter measures. */
export class GrowthGuard<State> {
  private readonly meter: Meter<State>;
  /** Admitted requests, which the meter does not show until they are applied. May still list applied ones. */
  private reservations: (RequestId & { readonly bytes: number })[] = [];
  private reservedBytes = 0;
  /** Each client's earliest request that the guard refused and has not admitted since. */
  private readonly gaps = new Map<ClientId, RequestId>();

  constructor(meter: Meter<State>) {
    this.meter = meter;
  }

  /** Returns the requests that may go on to the replica, and calls `refuse` for the rest. */
  filter(
    replica: Replica<State>,
    requests: readonly ClientRequest[],
    refuse: (request: ClientRequest, refusal: Refusal) => void,
  ): readonly ClientRequest[] {
    const usedBytes = this.meter.read(replica);
    if (this.meter.ceilingBytes === Number.POSITIVE_INFINITY) {
      this.gaps.clear();
      return requests;
    }
    this.releaseApplied(replica, usedBytes);
    return requests.filter((request) => {
      // Always pass on a resent request that the replica already has: a refusal would hide its outcome.
      if (request.number === 0 || !isNewRequest(replica, request)) return true;
      const verdict = this.decideOrWait(replica, request, usedBytes);
      if (verdict === null) return true;
      this.noteGap(request);
      refuse(request, { retryAfterMs, ...settledView(replica), ...verdict });
      return false;
    });
  }

  /**
   * Like `decide`, but asks the client to retry if estimating the growth needs rows in a lost segment. The replica
   * fetches that segment meanwhile.
   */
  private decideOrWait(replica: Replica<State>, request: ClientRequest, usedBytes: number): Verdict | null {
    try {
      return this.decide(replica, request, usedBytes);
    } catch (error) {
      if (error instanceof SegmentUnavailable) return later;
      throw error;
    }
  }

  /** Reserves space for the request and returns null, or returns why it is refused. */
  private decide(replica: Replica<State>, request: ClientRequest, usedBytes: number): Verdict | null {
    const { meter } = this;
    const growth = meter.growth(replica.state, request);
    const bytes = growth.bytes.reduce((total, each) => total + each, 0);
    const { ceilingBytes } = meter;
    const fits = usedBytes + bytes <= ceilingBytes;
    if (bytes > 0 && (meter.isFull || !fits)) {
      // Refuse for good only on a measurement that excludes garbage. While that measurement is under way, ask the
      // client to retry.
      const liveBytes = meter.measured(replica);
      if (liveBytes === null) return later;
      const verdict = this.refuseExcess(growth, liveBytes, ceilingBytes);
      if (verdict !== null) return verdict;
      if (!fits) meter.collect?.(replica);
    }
    if (this.followsGap(request) || (bytes > 0 && usedBytes + this.reservedBytes + bytes > ceilingBytes)) return later;
    const { client, session, number } = request;
    if (bytes > 0) this.reservations.push({ client, session, number, bytes });
    this.reservedBytes += bytes;
    this.gaps.delete(client);
    return null;
  }

  /** Names the commands that do not fit, so that the client can send the others again. */
  private refuseExcess(growth: RequestGrowth, usedBytes: number, ceilingBytes: number): Verdict | null {
    const { meter } = this;
    const commands: number[] = [];
    let freeBytes = ceilingBytes - usedBytes;
    let neededBytes = 0;
    for (const [index, bytes] of growth.bytes.entries()) {
      if (bytes === 0 || (bytes <= freeBytes && (!meter.isFull || growth.keepsSize(index)))) freeBytes -= bytes;
      else {
        commands.push(index);
        neededBytes += bytes;
      }
    }
    if (commands.length === 0) return null;
    const limitBytes = Math.floor(meter.isFull ? meter.fullBytes : ceilingBytes);
    const message = meter.describeShortage(neededBytes);
    return { reason: meter.reason, message, heap: { commands, usedBytes, neededBytes, limitBytes } };
  }

  /**
   * Drops the reservations of applied requests. It scans them only once they take half of the free space, so that a
   * node with plenty rarely does.
   */
  private releaseApplied(replica: Replica<State>, usedBytes: number): void {
    const freeBytes = this.meter.ceilingBytes - usedBytes;
    if (2 * this.reservedBytes < freeBytes && this.reservations.length < entriesMax && this.gaps.size === 0) return;
    this.reservedBytes = 0;
    this.reservations = this.reservations.filter((reservation) => {
      const stage = requestStage(replica, reservation);
      // Count only requests in flight. One that waits for an earlier request of its session could otherwise reserve the
      // space which that request needs.
      if (stage === 'in-flight') this.reservedBytes += reservation.bytes;
      return stage !== null;
    });
  }

  private noteGap(request: ClientRequest): void {
    if (this.followsGap(request)) return;
    if (this.gaps.size >= entriesMax) this.gaps.clear();
    const { client, session, number } = request;
    this.gaps.set(client, { client, session, number });
  }

  /**
   * Whether an earlier request of this session was refused and is still open. The replica would make this request wait
   * for that one, which the client may never send again.
   */
  private followsGap({ client, session, number, floor }: ClientRequest): boolean {
    const gap = this.gaps.get(client);
    return gap !== undefined && gap.session === session && floor <= gap.number && gap.number < number;
  }
}
