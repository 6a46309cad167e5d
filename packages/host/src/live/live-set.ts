import { backoffMs, livePauseMs, nextInTurns, SegmentUnavailable, slowHandlerMs } from '@kimberlite/base';
import type { Account } from '@kimberlite/base/internal';
import { queryRunMsMax } from '@kimberlite/vsr';
import type { LiveCall, LiveRun } from '@kimberlite/wire';
import type { ConnectionId } from '../context/ports.ts';
import { LiveBases } from './live-bases.ts';
import type { LiveMember, LivePorts } from './live-member.ts';
import { LiveRound } from './live-round.ts';

/** The first and the longest delay before a failed call runs again without a change. */
const retryMs = { first: 1_000, max: 30_000 } as const;
/**
 * A call that failed after this long ignores changes for a while, because each further failure would hold up its whole
 * set.
 */
const costlyMs = 50;
/** After such a costly failure, the call ignores changes for this multiple of the time that its run took. */
const restFactor = 10;
/** Stale members that are checked for sharing, each time that a set is queued. */
const sharingCheckedMax = 16;
/** The delay before a set that needs a lost segment tries again. */
const stalledMs = 50;
/** The time to check one member, and the least that a step and a slice of a run count for. */
const checkMs = 0.0002;
const stepMsMin = 0.002;
const sliceMsMin = 0.02;
/** The bytes of results that are sent in a millisecond. A result that another call has made costs little else. */
const sentBytesPerMs = 512_000;

/** The sets of one account share its time. */
export interface LiveSetIdentity extends Account<number, string> {
  readonly connection: ConnectionId;
  /** The client's number for it. Null for the single call of a watch without a set, which is sent no ends of rounds. */
  readonly number: number | null;
  readonly topic: string;
}

/** The live calls of one connection and tenant, which advance together from one position to the next. */
export class LiveSet<State> {
  readonly identity: LiveSetIdentity;
  readonly members = new Set<LiveMember<State>>();
  /** The members that wait for a run. */
  readonly stale = new Set<LiveMember<State>>();
  round: LiveRound<State> | null = null;
  /** The rounds that the client can still take. */
  credit: number;
  private readonly ports: LivePorts<State>;
  private readonly bases = new LiveBases<State>();
  /** No round starts before this position, so results never go back in time. */
  private floor = 0;
  /**
   * `sent` is the position of the last round sent to the client. `wanted` is the position that the client waits for.
   */
  private sent = 0;
  private wanted = 0;
  /** Whether results were sent since the end of the last round. */
  private hasResults = false;
  private hasNewMember = false;
  private pausedUntilMs = 0;
  private stalledUntilMs = 0;

  constructor(identity: LiveSetIdentity, credit: number, ports: LivePorts<State>) {
    this.identity = identity;
    this.credit = credit;
    this.ports = ports;
  }

  add(member: LiveMember<State>): void {
    this.members.add(member);
    this.stale.add(member);
    this.floor = Math.max(this.floor, member.watch.place.through);
    this.hasNewMember = true;
  }

  delete(member: LiveMember<State>): void {
    this.members.delete(member);
    this.stale.delete(member);
    this.bases.delete(member);
    member.call.postpone();
    member.call.close?.();
  }

  /** The client waits for a round at this position or later. */
  want(position: number): void {
    this.wanted = Math.max(this.wanted, position);
    this.floor = Math.max(this.floor, position);
  }

  /** Whether it will take a step without a further change or message. */
  get hasWork(): boolean {
    if (this.members.size === 0 || this.credit <= 0) return false;
    return this.round !== null || this.stale.size > 0 || this.hasResults || this.wanted > this.sent;
  }

  /** The position that the replica must reach before the next step. */
  get neededPosition(): number {
    return this.round === null ? this.floor : 0;
  }

  /**
   * Whether the set can do work now. The pause between rounds does not apply while its client waits for a round or a
   * first result.
   */
  canStep(nowMs: number, position: number): boolean {
    if (nowMs < this.stalledUntilMs) return false;
    if (position < this.neededPosition || this.ports.isCongested(this.identity.connection)) return false;
    if (this.round !== null) return !this.round.awaitsOther(nowMs);
    return this.pausedUntilMs <= nowMs || this.hasNewMember || this.wanted > this.sent;
  }

  /** Members that are likely to run at `position`, if the newest state is at `newest`. */
  upcoming(countMax: number, position: number, newest: number): LiveMember<State>[] {
    return (this.round?.position ?? newest) === position ? nextInTurns([this.stale], countMax) : [];
  }

  /** Whether its next round is likely to share a run with other sets. */
  get isSharing(): boolean {
    let checked = 0;
    for (const { call } of this.stale) {
      if (call.isShared === true) return true;
      if (++checked === sharingCheckedMax) break;
    }
    return false;
  }

  /** Frees the state of an unfinished round. The next one runs the members that this one did not. */
  abandonRound(): void {
    if (this.round === null) return;
    this.round.current()?.call.postpone();
    this.round = null;
    for (const member of this.members) if (member.watch.status === 'stale') this.stale.add(member);
  }

  /** Abandons a round whose client has stopped reading. */
  expireRound(nowMs: number): void {
    if (this.round !== null && nowMs - this.round.steppedMs > queryRunMsMax) this.abandonRound();
  }

  /**
   * Starts or continues a round. Returns the milliseconds, or null if it has to wait for a sweep or for the run of an
   * equal call. `others` gives the calls of other sets that will run on the round's state.
   */
  step(newest: State, nowMs: number, others: (countMax: number) => LiveCall<State>[]): number | null {
    const round = this.roundAt(newest, nowMs);
    round.steppedMs = nowMs;
    if (!round.isChecked) {
      const count = round.check();
      if (count > 0) return stepMsMin + count * checkMs;
      if (this.ports.isStalled(this.identity.topic)) this.stalledUntilMs = nowMs + stalledMs;
      else this.ports.wake(this.identity.topic);
      return null;
    }
    if (round.awaitsOther(nowMs)) return null;
    const member = round.current();
    try {
      const tookMs = member === undefined ? stepMsMin : this.advance(round, member, newest, nowMs, others);
      if (round.current() === undefined) this.end(round, nowMs);
      return tookMs;
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      // Abandon the round, because its lost segment may be gone for good. The next round reads the newest state.
      this.abandonRound();
      this.stalledUntilMs = nowMs + stalledMs;
      return sliceMsMin;
    }
  }

  /** Starts a round unless one is running. */
  roundAt(newest: State, nowMs: number): LiveRound<State> {
    if (this.round !== null) return this.round;
    this.floor = this.ports.position(newest);
    this.hasNewMember = false;
    const isRestValid = this.ports.isSwept(this.identity.topic, this.floor) && !this.bases.isAnyOutdated(newest);
    return (this.round = new LiveRound(newest, this.floor, isRestValid ? this.stale : this.members, nowMs));
  }

  private advance(
    round: LiveRound<State>,
    member: LiveMember<State>,
    newest: State,
    nowMs: number,
    others: (countMax: number) => LiveCall<State>[],
  ): number {
    const waiting = (countMax: number): LiveCall<State>[] => {
      const own = round.following(countMax).map(({ call }) => call);
      return [...own, ...others(countMax - own.length)];
    };
    round.runStartedMs ??= nowMs;
    const slice = member.call.advance({
      state: round.state,
      isNewest: round.state === newest,
      filterBytesMax: this.ports.filterBytesMax(member.watch),
      waiting,
      nowMs,
      exceededMs: nowMs - round.runStartedMs > queryRunMsMax ? queryRunMsMax : undefined,
    });
    round.memoryBytes = slice.memoryBytes;
    round.hadSlowSlice ||= slice.tookMs >= slowHandlerMs;
    if (slice.run !== null) {
      this.finish(round, member, slice.run, nowMs);
      round.next(slice.run.tookMs);
    }
    return Math.max(slice.tookMs, sliceMsMin, (slice.run?.body?.length ?? 0) / sentBytesPerMs);
  }

  /** Sends a member's result if it is new, and starts to look for changes to what it has read. */
  private finish(round: LiveRound<State>, member: LiveMember<State>, run: LiveRun<State>, nowMs: number): void {
    const { watch } = member;
    if (!this.ports.replaceReader(watch, run.reader)) return;
    this.stale.delete(member);
    this.bases.set(member, run.basis);
    member.mustRun = false;
    watch.place = { through: round.position, taken: 0 };
    if (run.body !== null) this.send(watch.number, run.body, round.position);
    const restMs = run.needsRetry && run.tookMs >= costlyMs ? restFactor * run.tookMs : 0;
    const delayMs = Math.max(restMs, backoffMs(retryMs.first, member.failures, { maxMs: retryMs.max }));
    member.failures = run.needsRetry ? member.failures + 1 : 0;
    member.retryAtMs = run.needsRetry ? nowMs + delayMs : Number.POSITIVE_INFINITY;
    member.restUntilMs = nowMs + restMs;
    if (run.needsRetry) this.ports.needReview();
    if (restMs > 0) watch.status = 'resting';
    else this.ports.join(watch);
  }

  private send(watch: number, body: Uint8Array, through: number): void {
    const { connection, number } = this.identity;
    this.hasResults = true;
    if (number === null) this.ports.send(connection, { type: 'changes', watch, through, body });
    else this.ports.send(connection, { type: 'live-result', watch, body });
  }

  /** A round without results is sent only on request, so a client does not learn of changes that it cannot see. */
  private end({ position, longestRunMs }: LiveRound<State>, nowMs: number): void {
    const { connection, number } = this.identity;
    this.round = null;
    if (longestRunMs !== null) this.pausedUntilMs = nowMs + livePauseMs(longestRunMs);
    if (!this.hasResults && this.wanted <= this.sent) return;
    this.hasResults = false;
    this.sent = position;
    this.credit -= 1;
    if (number !== null) this.ports.send(connection, { type: 'live-round', set: number, position });
  }
}
