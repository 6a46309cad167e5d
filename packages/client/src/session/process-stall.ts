/**
 * Measures time in which this process was stalled, as by a long computation or a suspended host. It could not receive
 * then, so that time does not count as a node's silence.
 */
export class StallDetector {
  readonly #usualMs: number;
  #seenMs = 0;

  /** `usualMs` is the longest normal gap between two calls of `lostMs`. */
  constructor(usualMs: number) {
    this.#usualMs = usualMs;
  }

  /** Returns the time stalled since the previous call. */
  lostMs(nowMs: number): number {
    const lostMs = nowMs - this.#seenMs - this.#usualMs;
    this.#seenMs = nowMs;
    return Math.max(0, lostMs);
  }
}
