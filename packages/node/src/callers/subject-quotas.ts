// A node holds a limited number of HTTP requests and bytes of their bodies, and one user must not take them all. A
// subject with limits may take a quarter of each, and all visitors together half. Each request also counts towards its
// subject's rate.
//
// For example, a user whose slow uploads fill a quarter of the requests gets `QuotaExceeded` for the next one, while
// other users are served.

import type { Share } from '@kimberlite/app-runtime/ports';
import type { Caller } from '@kimberlite/base';
import { CallRates, isLimited, rateMessage, subjectKey, type SubjectLimits, visitorCallBytes } from '@kimberlite/host';
import { type Answer, errorAnswer, notApplied } from '@kimberlite/node-base/answers';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { transferTimeoutMs } from '../network/socket-limits.ts';
import { pressureShare, type Visitors } from '../security/visitors.ts';
import { bodyBytesTotalMax, requestsMax } from './http-limits.ts';

export interface SubjectQuotasOptions {
  readonly subjectLimits: () => SubjectLimits;
  /**
   * How long the replica's own rate limiter would delay this subject's next call. That limiter counts calls over all
   * connections.
   */
  readonly callWaitMs: (caller: Caller) => number;
  readonly visitors: Visitors;
  readonly metrics: NodeMetrics;
}

/** The part of a node's running requests and their bodies that a limited subject may take. */
export const shareMax = 1 / 4;
/** The most running requests and body bytes of all visitors (callers without a token) together. */
export const visitorsMax = { requests: requestsMax / 2, bytes: bodyBytesTotalMax / 2 } as const;
export const subjectMax = { requests: shareMax * requestsMax, bytes: shareMax * bodyBytesTotalMax } as const;
/** The bytes of request bodies that one address may hold once visitors have used `pressureShare` of their capacity. */
export const addressBytesMax = visitorsMax.bytes / 4;
const busyRetryMs = 1_000;

const unlimited: Share = { reserve: () => null, counted: () => {}, end: () => {} };

const tooMany = (message: string, retryAfterMs: number): Answer =>
  errorAnswer({ ...notApplied('QuotaExceeded', message, true), scope: 'rate', retryAfterMs });

const tooBusy = (): Answer =>
  tooMany("this token's subject has too many running requests on this node; wait for some to end", busyRetryMs);

/**
 * Refuses the HTTP requests of a subject that is over its limits. The replica that serves a call counts it too, but
 * that may be another node, and its refusal would only make the request wait.
 */
export class SubjectQuotas {
  private readonly options: SubjectQuotasOptions;
  private readonly rates: CallRates;
  /** What each limited subject with running requests is using. */
  private readonly running = new Map<string, { requests: number; bytes: number }>();
  private readonly allVisitors = { requests: 0, bytes: 0 };

  constructor(options: SubjectQuotasOptions) {
    this.options = options;
    this.rates = new CallRates(options.subjectLimits, () => performance.now() * 1000);
  }

  /** Counts a request as one call, or returns its refusal. */
  admit(caller: Caller | undefined): Answer | null {
    const { subjectLimits, callWaitMs, metrics, visitors } = this.options;
    if (caller === undefined || !isLimited(subjectLimits(), caller)) return null;
    const waitMs = Math.max(this.rates.waitMs(caller), callWaitMs(caller));
    if (waitMs > 0) {
      metrics.count(caller.isVisitor === true ? 'visitor_refusals_total' : 'subject_rate_refusals_total', 1);
      return tooMany(rateMessage(subjectLimits(), caller), waitMs);
    }
    this.rates.charge(caller, 1);
    const requests = this.running.get(subjectKey(caller))?.requests ?? 0;
    if (caller.isVisitor !== true) return requests < subjectMax.requests ? null : tooBusy();
    const all = this.allVisitors.requests;
    if (requests >= visitors.addressMax(all, visitorsMax.requests))
      return this.refuseVisitor(`${caller.subject} has ${requests} running requests (visitorConnections)`);
    return all < visitorsMax.requests ? null : this.refuseVisitor(`this node has ${all} running requests`);
  }

  private refuseVisitor(why: string): Answer {
    this.options.metrics.count('visitor_refusals_total', 1);
    return tooMany(`too many requests without a token: ${why}; try again shortly, or sign in`, busyRetryMs);
  }

  begin(caller: Caller | undefined): Share {
    if (caller === undefined || !isLimited(this.options.subjectLimits(), caller)) return unlimited;
    const key = subjectKey(caller);
    const use = this.running.get(key) ?? { requests: 0, bytes: 0 };
    this.running.set(key, use);
    const all = caller.isVisitor === true ? this.allVisitors : null;
    use.requests += 1;
    if (all !== null) all.requests += 1;
    let ownBytes = 0;
    const slowAtMs = performance.now() + transferTimeoutMs;
    const [held, max] = all === null ? [use, subjectMax] : [all, visitorsMax];
    return {
      reserve: (bytes) => {
        const isPressed = held.requests > pressureShare * max.requests || held.bytes > pressureShare * max.bytes;
        if (isPressed && performance.now() > slowAtMs)
          return tooMany(
            `this node is busy, and the body has taken over ${transferTimeoutMs} ms; send it again`,
            busyRetryMs,
          );
        if (bytes === 0) return null;
        ownBytes += bytes;
        use.bytes += bytes;
        if (all === null) return use.bytes <= subjectMax.bytes ? null : tooBusy();
        all.bytes += bytes;
        this.rates.charge(
          caller,
          Math.floor(ownBytes / visitorCallBytes) - Math.floor((ownBytes - bytes) / visitorCallBytes),
        );
        const bytesMax = (use.bytes <= addressBytesMax ? 1 : pressureShare) * visitorsMax.bytes;
        if (all.bytes <= bytesMax) return null;
        return this.refuseVisitor(
          `their bodies take over ${bytesMax} bytes, of which ${use.bytes} are from ${caller.subject}`,
        );
      },
      counted: (calls) => this.rates.charge(caller, Math.max(0, calls - 1)),
      end: () => {
        use.bytes -= ownBytes;
        if (--use.requests === 0) this.running.delete(key);
        if (all === null) return;
        all.bytes -= ownBytes;
        all.requests -= 1;
      },
    };
  }
}
