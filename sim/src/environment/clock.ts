import type { ClockReading } from '@kimberlite/vsr';
import type { Scheduler } from './scheduler.ts';

/** Virtual time zero as wall clocks show it: 2026-01-01T00:00:00Z. */
export const epochUs = 1_767_225_600_000_000;

/** The error of one machine's clocks. */
export interface ClockError {
  /** Microseconds the wall clock is ahead (or behind, negative). */
  readonly skewUs: number;
  /** Parts per million by which both clocks run fast (or slow, negative). */
  readonly driftPpm: number;
}

export const trueClock: ClockError = { skewUs: 0, driftPpm: 0 };

/**
 * The clocks of one machine. As in a real process, the monotonic clock has an arbitrary origin after each boot, so
 * readings must not be compared across a restart.
 */
export class SimClock {
  private readonly scheduler: Scheduler;
  private error: ClockError = trueClock;
  private monotonicBase = 0;
  private realtimeBase = epochUs;
  private baseAt = 0;
  private blockedUntilUs = 0;

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  boot(monotonicOriginUs: number): void {
    this.blockedUntilUs = 0;
    this.rebase();
    this.monotonicBase = monotonicOriginUs;
  }

  get wrong(): ClockError {
    return this.error;
  }

  /** Changes the error from now on; the wall clock jumps by the change of its skew. */
  setError(error: ClockError): void {
    this.rebase();
    this.realtimeBase += error.skewUs - this.error.skewUs;
    this.error = error;
  }

  /** Advances the time of day, but not the monotonic clock. */
  leap(us: number): void {
    this.realtimeBase += us;
  }

  /**
   * Simulates a blocking call that takes `us`. This machine's clocks advance at once, and stay ahead until the
   * scheduler's time catches up.
   */
  block(us: number): void {
    this.blockedUntilUs = this.nowUs + us;
  }

  get aheadUs(): number {
    return this.nowUs - this.scheduler.nowUs;
  }

  private get nowUs(): number {
    return Math.max(this.scheduler.nowUs, this.blockedUntilUs);
  }

  read(): ClockReading {
    const passed = this.passedUs();
    return {
      monotonicUs: Math.floor(this.monotonicBase + passed),
      realtimeUs: Math.floor(this.realtimeBase + passed),
    };
  }

  /** The virtual time in which this machine's clocks advance by `localUs`. Drift makes its timers early or late. */
  trueDelayUs(localUs: number): number {
    return localUs / (1 + this.error.driftPpm / 1_000_000);
  }

  private passedUs(): number {
    return (this.nowUs - this.baseAt) * (1 + this.error.driftPpm / 1_000_000);
  }

  private rebase(): void {
    const passed = this.passedUs();
    this.monotonicBase += passed;
    this.realtimeBase += passed;
    this.baseAt = this.nowUs;
  }
}
