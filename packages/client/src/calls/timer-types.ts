import type { WriteResult } from './call-types.ts';

/** When a timer is due, by the cluster's clock. Give `at` or `afterMs` for one run, and `everyMs` to repeat. */
export interface Timing {
  /** The first due time: a Date, an ISO 8601 time or microseconds since 1970. A time in the past is due at once. */
  readonly at?: Date | string | number;
  /** The first due time in milliseconds from the commit. @default `everyMs` */
  readonly afterMs?: number;
  /** The interval in milliseconds, at least 10. Due times that an outage covers result in a single run. */
  readonly everyMs?: number;
  /** Keeps a pending timer of this name instead of replacing it. @default false */
  readonly ifNotExists?: boolean;
}

/** When a timer calls its mutation: as for any timer, or on a cron schedule. */
export interface CallTiming extends Timing {
  /**
   * A schedule such as `'0 3 * * MON'`, in place of `at`, `afterMs` and `everyMs`. A sixth field in front gives
   * seconds.
   */
  readonly cron?: string;
  /**
   * The IANA time zone of `cron`, such as `'Europe/Berlin'`.
   * @default 'UTC'
   */
  readonly timeZone?: string;
}

/** The result of `Tenant.schedule`. */
export interface ScheduleResult extends WriteResult {
  /** When the timer is next due, in microseconds since 1970. */
  readonly dueAt: number;
  /** Whether `ifNotExists` kept a pending timer. */
  readonly skipped: boolean;
}

/** The result of `Tenant.cancel`. */
export interface CancelResult extends WriteResult {
  /** Whether the timer was pending. False if it had already run, or never existed. */
  readonly cancelled: boolean;
}
