/**
 * Time in which the process stood still (a long computation, a laptop's lid). Nobody here could listen then, so whoever is
 * waited for has not been silent.
 */
export class StallDetector {
  private readonly usualMs: number;
  private seenMs = 0;

  /** `usualMs`: how far apart two calls may be with nothing wrong. */
  constructor(usualMs: number) {
    this.usualMs = usualMs;
  }

  /** Since the last call. */
  lostMs(nowMs: number): number {
    const lostMs = nowMs - this.seenMs - this.usualMs;
    this.seenMs = nowMs;
    return Math.max(0, lostMs);
  }
}
