import type { TimerRun } from '../application/stage.ts';

/** The columns of `$timers` that tell whether a timer has run. */
export interface TimerState {
  readonly timer: string;
  readonly dueAt: number | null;
  readonly scheduledAt: number;
  readonly runs: number;
  readonly lastRunAt: number | null;
  readonly lastPosition: number | null;
  readonly lastError: string | null;
}

/** When `$timers` was read. `timestamp` is on the cluster's clock, and `at` on that of `performance.now()`. */
export interface Reading {
  readonly position: number;
  readonly timestamp: number;
  readonly at: number;
}

/** The most runs that are kept. A drill ends soon after a violation, so the oldest are dropped. */
const runsMax = 100_000;

/** Derives the timers' runs from successive readings of `$timers`, whose rows tell only of each timer's last run. */
export class TimerRuns {
  readonly all: TimerRun[] = [];
  private rows = new Map<string, TimerState>();
  private last: Reading = { position: 0, timestamp: 0, at: 0 };

  observe(timers: readonly TimerState[], reading: Reading): void {
    const { rows: earlier, last } = this;
    const add = (timer: string, timestamp: number, run: Pick<TimerRun, 'count' | 'position' | 'error'>): void => {
      const at = Math.max(last.at, reading.at - (reading.timestamp - timestamp) / 1000);
      this.all.push({ timer, at, after: last.position, ...run });
    };
    this.rows = new Map(timers.map((row) => [row.timer, row]));
    this.last = reading;
    for (const { timer, dueAt, scheduledAt } of earlier.values()) {
      const now = this.rows.get(timer);
      // A run that cancels its own timer, or sets it again, leaves no record in the row.
      if (dueAt !== null && now?.scheduledAt !== scheduledAt && dueAt <= (now?.scheduledAt ?? reading.timestamp))
        add(timer, dueAt, { count: 0, position: reading.position, error: null });
    }
    for (const { timer, scheduledAt, runs, lastRunAt, lastPosition, lastError } of timers) {
      const before = earlier.get(timer);
      const count = runs - (before?.scheduledAt === scheduledAt ? before.runs : 0);
      if (count > 0 && lastRunAt !== null && lastPosition !== null)
        add(timer, lastRunAt, { count, position: lastPosition, error: lastError });
    }
    if (this.all.length > runsMax) this.all.splice(0, this.all.length - runsMax);
  }
}
