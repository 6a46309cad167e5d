// One user must not be able to keep a node busy, but a page that has just opened makes many calls at once. Each subject
// therefore has a rate, and may get up to four seconds ahead of it. Beyond that, its calls are refused for a while.
//
// For example, at 5,000 calls a second an idle subject may make 20,000 at once. It then waits for half a second, and
// may make 2,500 more.

import type { Caller } from '@kimberlite/base';
import { subjectKey } from '@kimberlite/base/internal';
import type { SubjectLimits, VisitorLimits } from '../context/host-options.ts';

/**
 * The limits of one address are enough for an office full of readers. All visitors together get the rate of one
 * subject.
 */
export const visitorLimitsDefault: VisitorLimits = {
  callsPerSecond: 100,
  liveQueries: 1_024,
  callsPerSecondTotal: 5_000,
};

const ofVisitors = ({ visitors = visitorLimitsDefault }: SubjectLimits): VisitorLimits => visitors;

export const limitsOf = (limits: SubjectLimits, { isVisitor }: Caller): SubjectLimits | VisitorLimits =>
  isVisitor === true ? ofVisitors(limits) : limits;

/**
 * Only the `call` role is meant for end users; a backend with another role may need a whole node. At this rate, the
 * 65,536 calls that a client can have pending all start well within their default timeout.
 */
export const subjectLimitsDefault: SubjectLimits = { callsPerSecond: 5_000, liveQueries: 32_768, roles: ['call'] };

/** A subject that was idle may make the calls of this much time at once. */
export const burstUs = 4_000_000;
/**
 * A subject that has used its burst waits this long. With shorter pauses, its resent calls would cost more than its
 * calls.
 */
const pauseUs = 500_000;
/**
 * A soft limit on one address's rate is enforced only under load. Enforcement starts when all visitors together have
 * used half of their burst allowance, and ends when they are back at a quarter.
 */
const pressureUs = { start: burstUs / 2, end: burstUs / 4 } as const;
/**
 * The most subjects whose rate is tracked, which is enough for one per connection. Beyond this, the least recently
 * active subject is forgotten and regains its full burst.
 */
export const ratedSubjectsMax = 16_384;

export const isLimited = (limits: SubjectLimits, { role, subject, isVisitor, internalRole }: Caller): boolean =>
  isVisitor === true || (subject !== null && internalRole === undefined && limits.roles.includes(role));

export const rateMessage = (limits: SubjectLimits, caller?: Caller): string =>
  caller?.isVisitor === true
    ? `calls without a token are limited to ${ofVisitors(limits).callsPerSecond} a second from ${caller.subject} (visitorCallsPerSecond), and ${ofVisitors(limits).callsPerSecondTotal} in all (visitorCallsPerSecondTotal); slow down, or sign in`
    : `this token's subject has passed its limit of ${limits.callsPerSecond} calls a second; slow down, or raise subjectCallsPerSecond on the nodes`;

export const liveQueriesMessage = (limits: SubjectLimits, { isVisitor, subject }: Caller): string =>
  isVisitor === true
    ? `${subject} has reached its limit of ${ofVisitors(limits).liveQueries} live queries without a token; close some, or raise visitorLiveQueries on the nodes`
    : `this token's subject has reached its limit of ${limits.liveQueries} live queries; close some, or raise subjectLiveQueries on the nodes`;

interface Use {
  /** When the calls so far would have ended if they had been made at the allowed rate. */
  paidUs: number;
  pausedUntilUs: number;
}

function spend(use: Use, calls: number, callsPerSecond: number, nowUs: number): void {
  use.paidUs = Math.max(use.paidUs, nowUs) + (calls * 1_000_000) / callsPerSecond;
  if (use.paidUs >= nowUs + burstUs) use.pausedUntilUs = use.paidUs - burstUs + pauseUs;
}

function takeBack(use: Use, calls: number, callsPerSecond: number): void {
  const us = (calls * 1_000_000) / callsPerSecond;
  use.paidUs -= us;
  use.pausedUntilUs -= us;
}

/** Limits each subject's rate of calls. It remembers only the subjects that have not regained their full burst. */
export class CallRates {
  private readonly limits: () => SubjectLimits;
  private readonly nowUs: () => number;
  /** Each subject's recent use of its rate, with the least recently active subject first. */
  private readonly uses = new Map<string, Use>();
  private readonly allVisitors: Use = { paidUs: 0, pausedUntilUs: 0 };

  constructor(limits: () => SubjectLimits, nowUs: () => number) {
    this.limits = limits;
    this.nowUs = nowUs;
  }

  get size(): number {
    return this.uses.size;
  }

  /** How long the subject must wait before its next call; 0 if it need not. */
  waitMs(caller: Caller): number {
    const use = isLimited(this.limits(), caller) ? this.uses.get(subjectKey(caller)) : undefined;
    const ownUs = use === undefined ? 0 : this.pauseEndUs(caller, use);
    const untilUs = Math.max(ownUs, caller.isVisitor === true ? this.allVisitors.pausedUntilUs : 0);
    return untilUs === 0 ? 0 : Math.max(0, Math.ceil((untilUs - this.nowUs()) / 1000));
  }

  /** Counts calls that were admitted. They may overdraw the burst, so a batch of any size can pass. */
  charge(caller: Caller, calls: number): void {
    const limits = this.limits();
    if (!isLimited(limits, caller)) return;
    const [key, nowUs] = [subjectKey(caller), this.nowUs()];
    const use = this.uses.get(key) ?? { paidUs: 0, pausedUntilUs: 0 };
    // Requests from an address that is already paused keep arriving. They do not count towards the total of all
    // visitors, or one address could pause all the others.
    const isShared = caller.isVisitor === true && this.pauseEndUs(caller, use) <= nowUs;
    spend(use, calls, limitsOf(limits, caller).callsPerSecond, nowUs);
    if (isShared) spend(this.allVisitors, calls, ofVisitors(limits).callsPerSecondTotal, nowUs);
    if (isShared && this.isSoft(caller) && this.allVisitors.paidUs < nowUs + pressureUs.start) {
      use.paidUs = Math.min(use.paidUs, nowUs + burstUs);
      use.pausedUntilUs = 0;
    }
    if (!this.uses.delete(key)) this.forgetIdle(nowUs);
    this.uses.set(key, use);
  }

  /** Takes back calls that were counted but did not run. The client will send them again. */
  refund(caller: Caller, calls: number): void {
    const use = this.uses.get(subjectKey(caller));
    if (use === undefined) return;
    takeBack(use, calls, limitsOf(this.limits(), caller).callsPerSecond);
    if (caller.isVisitor === true) takeBack(this.allVisitors, calls, ofVisitors(this.limits()).callsPerSecondTotal);
  }

  private isSoft({ isVisitor }: Caller): boolean {
    return isVisitor === true && ofVisitors(this.limits()).soft?.callsPerSecond === true;
  }

  private pauseEndUs(caller: Caller, { pausedUntilUs }: Use): number {
    return this.isSoft(caller) ? Math.min(pausedUntilUs, this.allVisitors.paidUs - pressureUs.end) : pausedUntilUs;
  }

  private forgetIdle(nowUs: number): void {
    for (const [key, { paidUs }] of this.uses) {
      if (paidUs > nowUs && this.uses.size < ratedSubjectsMax) return;
      this.uses.delete(key);
    }
  }
}
