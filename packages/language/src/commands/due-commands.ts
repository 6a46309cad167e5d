// The commands with which an operator manages due work. They need protocol version 6.

interface OfTenant {
  readonly tenantId: number;
  readonly idempotencyId?: string;
}

/** Runs a timer's failed due time again, or ends its wait for a retry. */
export interface RetryTimer extends OfTenant {
  readonly type: 'RetryTimer';
  readonly timer: string;
}

/** Gives up one due time of a timer. A timer without further due times is removed. */
export interface SkipTimer extends OfTenant {
  readonly type: 'SkipTimer';
  readonly timer: string;
  /** The timer's `dueAt` or `failedDueAt`. If it is neither, as after a replacement, the command changes nothing. */
  readonly dueAt: number;
  /** When a repeating timer continues. Without it, such a timer keeps its pending due time. */
  readonly nextAt?: number;
}

/** Holds or releases a tenant's timers and started actions. Its writes and expiries continue. */
export interface HoldWork extends OfTenant {
  readonly type: 'HoldWork';
  readonly held: boolean;
}

/** A timer's failed run, as an export describes it. */
export interface FailedRun {
  readonly dueAt: number;
  /** The timer's `lastError` and `lastErrorPart`. */
  readonly error: string;
  readonly part?: string;
}
