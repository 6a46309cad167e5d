import { backoffMs, randomFloat, type RandomState } from '@kimberlite/base';
import type { ServerMessage } from '@kimberlite/wire/client';
import type { ClientErrorCode } from './failure.ts';
import { type ClientTiming, tickMs } from './limits.ts';

export type Reply = Extract<ServerMessage, { type: 'reply' }>['reply'];
export type Refusal = Extract<Reply, { type: 'refused' }>['refusal'];

export const diskFullText = 'The disk of the primary is full. Free disk space to resume writes; reads still work.';

/** The cluster's latest refusal, and the pause before the client tries again. */
export class Refusals {
  /** The latest refusal. Null after a success, or after a change of view or connection. */
  last: Refusal | null = null;
  #pausedUntilMs = 0;
  /** Pauses since the last success. */
  #count = 0;
  /** When the current run of `disk-full` refusals began; null if there is none. */
  #diskFullSinceMs: number | null = null;
  /**
   * When the latest `disk-full` refusal arrived. The disk stops counting as full some time after that, because a client
   * that no longer writes would never learn otherwise.
   */
  #diskFullLastMs = 0;
  readonly #timing: ClientTiming;
  readonly #random: RandomState;

  constructor(timing: ClientTiming, random: RandomState) {
    this.#timing = timing;
    this.#random = random;
  }

  isPaused(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }

  /** Whether the refusal may not apply on another node. */
  get isNodeSpecific(): boolean {
    const reason = this.last?.reason;
    return reason !== undefined && reason !== 'overloaded' && reason !== 'window-full' && reason !== 'disk-full';
  }

  isDiskFull(nowMs: number): boolean {
    return this.#diskFullSinceMs !== null && nowMs - this.#diskFullLastMs < 2 * this.#timing.diskFullMs;
  }

  /** The error code of a call that timed out. */
  lateCode(isFull: boolean): ClientErrorCode {
    if (this.last?.reason === 'overloaded') return 'Overloaded';
    return isFull ? 'DiskFull' : 'Timeout';
  }

  succeeded(): void {
    this.#count = 0;
    this.last = null;
  }

  /** A write succeeded, so the disk is not full. */
  wrote(): void {
    this.#diskFullSinceMs = null;
    this.succeeded();
  }

  /** Forgets the refusal after a change of view or connection. */
  startOver(): void {
    this.last = null;
    this.#pausedUntilMs = 0;
  }

  /** Records a refusal. Returns true if the disk has been full for so long that no other replica will take over. */
  diskStaysFull(refusal: Refusal, nowMs: number): boolean {
    if (refusal.reason !== 'disk-full') {
      this.#diskFullSinceMs = null;
      return false;
    }
    const sinceMs = this.isDiskFull(nowMs) ? (this.#diskFullSinceMs ?? nowMs) : nowMs;
    this.#diskFullSinceMs = sinceMs;
    this.#diskFullLastMs = nowMs;
    return nowMs - sinceMs >= this.#timing.diskFullMs;
  }

  pause(refusal: Pick<Refusal, 'reason' | 'retryAfterMs'>, nowMs: number): void {
    // Refusals that arrive together have one cause, and count once.
    if (this.isPaused(nowMs)) return;
    const { pauseMaxMs, unsettledMs } = this.#timing;
    const full = refusal.reason === 'overloaded' || refusal.reason === 'window-full';
    // Retry soon while a replica starts or changes its view, because writes are blocked until it answers.
    const wantedMs = full
      ? backoffMs(refusal.retryAfterMs, this.#count, { doublingsMax: 6 })
      : Math.min(refusal.retryAfterMs, unsettledMs);
    const pauseMs = Math.min(pauseMaxMs, Math.max(tickMs / 2, wantedMs));
    this.#pausedUntilMs = nowMs + pauseMs * (0.75 + randomFloat(this.#random) / 2);
    this.#count++;
  }
}
