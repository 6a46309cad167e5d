import { backoffMs, randomFloat, type RandomState } from '@kimberlite/base';
import type { ServerMessage } from '@kimberlite/wire/client';
import type { ClientErrorCode } from './failure.ts';
import { type ClientTiming, tickMs } from './limits.ts';

export type Reply = Extract<ServerMessage, { type: 'reply' }>['reply'];
export type Refusal = Extract<Reply, { type: 'refused' }>['refusal'];

export const diskFullText = 'The disk of the primary is full. Free disk space to resume writes; reads still work.';

/** What the cluster refuses and why, and for how long it is left alone after that. */
export class Refusals {
  /** Null: whatever came last went well, or another primary is asked now. */
  last: Refusal | null = null;
  private pausedUntilMs = 0;
  /** Since something last went well. */
  private count = 0;
  /** Since when requests have been refused for want of space; null: they are not. */
  private diskFullSinceMs: number | null = null;
  /** When that was heard last: a client that has stopped writing hears no more of it. */
  private diskFullHeardMs = 0;
  private readonly timing: ClientTiming;
  private readonly random: RandomState;

  constructor(timing: ClientTiming, random: RandomState) {
    this.timing = timing;
    this.random = random;
  }

  isPaused(nowMs: number): boolean {
    return nowMs < this.pausedUntilMs;
  }

  /** The node refuses for a reason that another one may not have. */
  get castDoubt(): boolean {
    const reason = this.last?.reason;
    return reason !== undefined && reason !== 'overloaded' && reason !== 'window-full' && reason !== 'disk-full';
  }

  isDiskFull(nowMs: number): boolean {
    return this.diskFullSinceMs !== null && nowMs - this.diskFullHeardMs < 2 * this.timing.diskFullMs;
  }

  /** What a call fails with that ran out of time. */
  lateCode(isFull: boolean): ClientErrorCode {
    if (this.last?.reason === 'overloaded') return 'Overloaded';
    return isFull ? 'DiskFull' : 'Timeout';
  }

  wentWell(): void {
    this.count = 0;
    this.last = null;
  }

  /** Something was written: there is room on the disk. */
  wrote(): void {
    this.diskFullSinceMs = null;
    this.wentWell();
  }

  /** Another view, or another connection: what was refused before says nothing of it. */
  startOver(): void {
    this.last = null;
    this.pausedUntilMs = 0;
  }

  /** A request was refused. True: for want of space, and for so long that no other replica will take over. */
  diskStaysFull(refusal: Refusal, nowMs: number): boolean {
    if (refusal.reason !== 'disk-full') {
      this.diskFullSinceMs = null;
      return false;
    }
    const sinceMs = this.isDiskFull(nowMs) ? (this.diskFullSinceMs ?? nowMs) : nowMs;
    this.diskFullSinceMs = sinceMs;
    this.diskFullHeardMs = nowMs;
    return nowMs - sinceMs >= this.timing.diskFullMs;
  }

  pause(refusal: Refusal, nowMs: number): void {
    // One turn's refusals count once: they come together and say the same.
    if (this.isPaused(nowMs)) return;
    const { pauseMaxMs, unsettledMs } = this.timing;
    const full = refusal.reason === 'overloaded' || refusal.reason === 'window-full';
    // A replica that is on its way somewhere is asked again soon: writes stand still until it answers.
    const wantedMs = full
      ? backoffMs(refusal.retryAfterMs, this.count, { doublingsMax: 6 })
      : Math.min(refusal.retryAfterMs, unsettledMs);
    const pauseMs = Math.min(pauseMaxMs, Math.max(tickMs / 2, wantedMs));
    this.pausedUntilMs = nowMs + pauseMs * (0.75 + randomFloat(this.random) / 2);
    this.count++;
  }
}
