import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '@kimberlite/base/internal';
import type { ChannelSubscription } from '@kimberlite/client';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import type { ChannelEvent } from '../channel.ts';
import type { ChannelCheck } from '../record.ts';
import type { ChannelHistory } from './channel-history.ts';
import { type Drill, isPassing, show } from './context.ts';
import type { Numbered } from './message-feed.ts';

/** The most positions at which one check runs the guard, which bounds the added load. It prefers the latest. */
const guardRunsMax = 1024;
/** The errors after which the SDK does not continue a subscription. */
const finalCodes = ['Closed', 'FunctionRejected', 'InvalidCommand', 'PermissionDenied', 'Unauthenticated'];
const endPollMs = 50;

export interface Source {
  readonly user: number;
  readonly name: string;
  readonly input: unknown;
  readonly subscription: ChannelSubscription;
  readonly history: ChannelHistory;
}

const compare = (a: Omit<Numbered, 'text'>, b: Numbered): number => a.position - b.position || a.index - b.index;

/** Whether a received message has this stored JSON. What a client has sent to an inbox is plain JSON, without tags. */
function isSame(stored: string, received: string): boolean {
  if (stored === received || encodeValue(JSON.parse(stored)) === received) return true;
  try {
    return encodeValue(decodeValue(stored)) === received;
  } catch {
    return false;
  }
}

const titleOf = ({ position, text }: Numbered): string => `${show(JSON.parse(text))} of position ${position}`;

/**
 * One user's subscription. What it receives is compared with what has committed, and with the guard's verdict at each
 * message's position.
 */
export class FollowedChannel {
  readonly subscription: ChannelSubscription;
  /** Whether the subscription has ended, and all that it received has been judged. */
  isJudged = false;
  private readonly drill: Pick<Drill, 'now' | 'record'>;
  private readonly source: Source;
  /** The messages that are yet to be judged, in the order of their arrival. */
  private readonly received: Numbered[] = [];
  /** The latest judged message, or else the earliest possible start. */
  private last: Omit<Numbered, 'text'>;
  /** The subscriber must receive every message after this position. Its exact start is unknown, but no later. */
  private owedAfter = Number.POSITIVE_INFINITY;
  /** The gaps that have explained a missing message. */
  private usedGaps = 0;
  private gaps = 0;
  private endCode: string | null = null;
  /** A position after the guard's refusal, once there is one. */
  private refusedBy: number | undefined;
  private readonly stopListening: () => void;

  constructor(drill: FollowedChannel['drill'], source: Source) {
    const { subscription, history } = source;
    this.drill = drill;
    this.source = source;
    this.subscription = subscription;
    this.last = { position: history.after, index: Number.POSITIVE_INFINITY };
    this.stopListening = subscription.onMessage((message, { id, position }) =>
      this.received.push({ position, index: Number(id.split('-')[1]), text: encodeValue(message) }),
    );
    subscription.subscribe(() => this.onChange());
  }

  get hasEnded(): boolean {
    return this.endCode !== null;
  }

  /** The guard has allowed the subscriber, whose subscription started at this position or before. */
  startedBy(position: number): void {
    this.owedAfter = Math.min(this.owedAfter, position);
    this.record({ type: 'subscribed' });
  }

  /** Judges what has arrived. If the cluster does not answer, the next call does. */
  async check(): Promise<void> {
    const { committed } = this.source.history;
    if (this.isJudged) return;
    if (committed.error !== null) return this.giveUp(committed.error);
    try {
      await this.judgeReceived();
      if (!this.isJudged && this.hasEnded && this.received.length === 0 && (await this.judgeRefusal())) this.finish();
    } catch (error) {
      if (!isPassing(error)) this.giveUp(errorMessage(error));
    }
  }

  /** Waits until the subscriber has every message up to `position`, or has been refused, and records if it has not. */
  async checkEnd(position: number, deadline: number): Promise<void> {
    const { history } = this.source;
    for (;;) {
      await this.check();
      const isRead = !this.hasEnded && history.committed.through >= position;
      const isAllowed = isRead && !this.isJudged ? await this.isAllowedAt(position) : undefined;
      if (this.isJudged) return;
      const [missing] = this.owed(position);
      const isJudgedThrough = this.received.every((message) => message.position > position);
      const isComplete = missing === undefined || this.gaps > this.usedGaps;
      if (isAllowed === true && isComplete && isJudgedThrough) return this.finish();
      if (this.drill.now() < deadline) await sleep(endPollMs);
      else if (isAllowed === false)
        return this.failAccess('removal', `it has not ended, although its guard refuses it at position ${position}`);
      else if (isAllowed === undefined || missing === undefined) return this.giveUp('its history was not read in time');
      else return this.failAccess('completeness', `it never received ${titleOf(missing)}`);
    }
  }

  /** Undefined if the cluster does not answer. If the guard cannot be run, the subscriber counts as allowed. */
  private isAllowedAt(position: number): Promise<boolean | undefined> {
    return this.refusals([position]).then(
      (refused) => refused.length === 0,
      () => undefined,
    );
  }

  /**
   * The positions at which the guard refuses the subscriber. A guard that cannot read earlier rows, such as a
   * projection's, gives none, so that the other checks continue.
   */
  private async refusals(positions: readonly number[]): Promise<number[]> {
    try {
      const allowed = await this.source.history.allows(positions);
      return positions.filter((_, index) => allowed[index] === false);
    } catch (error) {
      if (isPassing(error)) throw error;
      this.record({ type: 'unchecked', checks: ['removal'], reason: errorMessage(error) });
      return [];
    }
  }

  private onChange(): void {
    const { gaps, error } = this.subscription.getSnapshot();
    for (; this.gaps < gaps; this.gaps++) this.record({ type: 'gap' });
    if (this.hasEnded || error === undefined || !finalCodes.includes(error.code)) return;
    this.endCode = error.code;
    if (error.code === 'FunctionRejected' && Number.isFinite(this.owedAfter)) this.record({ type: 'removed' });
  }

  /** The committed messages up to a position that the subscriber must receive, and that have not been judged. */
  private owed(through: number): Numbered[] {
    const { messages } = this.source.history.committed;
    return messages.filter(({ position }) => position > this.owedAfter && position <= through);
  }

  private async judgeReceived(): Promise<void> {
    const { history } = this.source;
    const waiting = this.received.findIndex(({ position }) => position > history.committed.through);
    const due = this.received.slice(0, waiting < 0 ? undefined : waiting);
    if (due.length === 0) return;
    const all = [...new Set(due.map(({ position }) => position))];
    const positions = all.slice(-guardRunsMax);
    const [refusedAt] = await this.refusals(positions);
    if (all.length > positions.length)
      this.record({ type: 'unchecked', checks: ['removal'], reason: 'its messages came too fast' });
    this.received.splice(0, due.length);
    this.record({ type: 'received', count: due.length });
    this.judgeSequence(due);
    const leaked = due.find(({ position }) => position === refusedAt);
    if (leaked !== undefined)
      await this.failAccess('removal', `it received ${titleOf(leaked)}, at which its guard refuses it`);
  }

  private judgeSequence(due: readonly Numbered[]): void {
    const { messages } = this.source.history.committed;
    let next = 0;
    for (const message of due) {
      if (compare(this.last, message) >= 0) {
        this.fail('order', `it received ${titleOf(message)} again or too late, at position ${this.last.position}`);
        continue;
      }
      const start = next;
      while (next < messages.length && compare(message, messages[next] as Numbered) > 0) next++;
      this.judgeSkipped(messages.slice(start, next), due);
      const match = messages[next];
      const isCommitted = match !== undefined && compare(message, match) === 0;
      if (isCommitted) next++;
      if (!isCommitted || !isSame(match.text, message.text))
        this.fail('order', `it received ${titleOf(message)}, which is not the message that committed in that place`);
      this.last = message;
      this.owedAfter = Math.min(this.owedAfter, message.position - 1);
    }
    messages.splice(0, next);
  }

  private judgeSkipped(skipped: readonly Numbered[], due: readonly Numbered[]): void {
    // A message that arrives later fails the order check instead.
    const missing = skipped.find(
      (each) => each.position > this.owedAfter && !due.some((other) => compare(other, each) === 0),
    );
    if (missing === undefined) return;
    if (this.gaps > this.usedGaps) this.usedGaps++;
    else this.fail('completeness', `it skipped ${titleOf(missing)}`);
  }

  /**
   * A refused subscriber must have every message before its removal. So the guard must refuse it somewhere between its
   * last message and the next. Returns false until that message is known.
   */
  private async judgeRefusal(): Promise<boolean> {
    const { history } = this.source;
    if (this.endCode !== 'FunctionRejected') return true;
    this.refusedBy ??= await history.position();
    if (history.committed.through < this.refusedBy) return false;
    const [missing] = this.owed(this.refusedBy);
    if (missing === undefined || this.gaps > this.usedGaps) return true;
    if ((await history.allows([missing.position])).includes(false)) return true;
    // The user may have been removed and added again.
    const length = missing.position - this.last.position;
    const earlier = Array.from({ length: Math.min(length, guardRunsMax) }, (_, i) => missing.position - 1 - i);
    if ((await history.allows(earlier)).includes(false)) return true;
    if (length > earlier.length)
      this.record({ type: 'unchecked', checks: ['completeness'], reason: 'the removal of a subscriber was not found' });
    else
      await this.failAccess(
        'completeness',
        `it was refused without ${titleOf(missing)}, which came before any removal`,
      );
    return true;
  }

  /** Fails a check that rests on the guard's verdicts, unless those were for outdated claims. Ends the checks. */
  private async failAccess(check: ChannelCheck, detail: string): Promise<void> {
    if (await this.source.history.hasOtherClaims()) return this.giveUp("the claims of a subscriber's token changed");
    this.fail(check, detail);
    this.finish();
  }

  private fail(check: ChannelCheck, detail: string): void {
    const { name, input, user } = this.source;
    const problem = `the subscription to ${name}(${show(input)}) of user ${user} fails the ${check} check: ${detail}`;
    this.record({ type: 'violation', check, problem });
  }

  private giveUp(reason: string): void {
    this.record({ type: 'unchecked', checks: ['order', 'completeness', 'removal'], reason });
    this.finish();
  }

  private finish(): void {
    this.isJudged = true;
    this.stopListening();
    this.source.history.committed.close();
  }

  private record(event: ChannelEvent): void {
    this.drill.record({ type: 'channel', name: this.source.name, event });
  }
}
