// A client dials other nodes when the primary seems to be failing, which is called an alarm here. But a busy primary
// looks the same, and a TLS handshake costs far more than a call, so many searching clients would keep the cluster
// overloaded.
//
// A client therefore searches more slowly after false alarms or slow handshakes. For example, after two false alarms it
// waits for half of `deadLinkMs` before it dials, and gives each connection four times as long.

import { backoffMs } from '@kimberlite/base';
import type { ClientTiming } from './limits.ts';
import type { MeasuredLink } from './measured-link.ts';

/** Signs of a busy cluster are forgotten after this long. */
const keptMs = 60_000;
/** Handshakes that may time out before the timeout doubles. A few can be due to unreachable addresses. */
const freeTimeouts = 2;
/** The round trips that opening a connection takes: one each for TCP, TLS, the WebSocket upgrade and the hello. */
const handshakeRoundTrips = 4;
/** A slow handshake extends the time allowed for later ones, to at most this long. */
const handshakeMsMax = 10_000;

/** Slows a client's search for the primary while the cluster is busy. */
export class DialPacing {
  /** Handshakes that have timed out since the primary last served or changed. */
  timeouts = 0;
  readonly #timing: ClientTiming;
  /** How often the client has suspected the primary of failing, and the same primary then went on serving. */
  #falseAlarms = 0;
  /** When the client began to suspect the primary of failing, or null if it does not. */
  #alarmMs: number | null = null;
  /** How much longer the latest handshake took than its round trips explain. A high value means a busy node. */
  #handshakeMs = 0;
  /** When the latest alarm or handshake ended. */
  #latestMs = 0;

  constructor(timing: ClientTiming) {
    this.#timing = timing;
  }

  welcomed({ dialledMs, roundTripMs }: MeasuredLink, nowMs: number): void {
    this.#handshakeMs = nowMs - dialledMs - handshakeRoundTrips * roundTripMs;
    this.#latestMs = nowMs;
  }

  /**
   * Records that the client no longer suspects the primary of failing. The suspicion `wasJustified` if the primary or
   * the connection to it has changed.
   */
  endAlarm(nowMs: number, wasJustified: boolean): void {
    if (this.#alarmMs !== null) {
      this.#falseAlarms += 1;
      this.#latestMs = nowMs;
    }
    if (wasJustified) this.#falseAlarms = 0;
    else this.timeouts = 0;
    this.#alarmMs = null;
  }

  /**
   * Records that the primary seems to be failing, and returns whether to dial another node yet. The dial is delayed
   * after a slow handshake or two false alarms. A single false alarm may only have been a stall.
   */
  raiseAlarm(nowMs: number): boolean {
    if (nowMs - this.#latestMs > keptMs) this.#falseAlarms = this.#handshakeMs = 0;
    this.#alarmMs ??= nowMs;
    const isBusy = this.#falseAlarms > 1 || this.#handshakeMs > this.#timing.greetingTimeoutMs / 2;
    return !isBusy || nowMs - this.#alarmMs >= this.#timing.deadLinkMs / 2;
  }

  /** Extends the time that a connection gets before the next one is dialled. */
  extendedMs(usualMs: number): number {
    const doublings = Math.max(this.#falseAlarms, this.timeouts - freeTimeouts);
    return Math.max(
      backoffMs(usualMs, doublings, { doublingsMax: 2 }),
      Math.min(4 * this.#handshakeMs, handshakeMsMax),
    );
  }
}
