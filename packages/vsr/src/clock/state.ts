/** One measurement of a peer's wall clock against the own monotonic clock. */
export interface ClockSample {
  /** Peer's wall clock minus own monotonic clock, microseconds; right to within `errorUs`. */
  readonly offsetUs: number;
  readonly errorUs: number;
  readonly takenUs: number;
}

/** One replica's estimate of log time. Not replicated: it only affects which timestamps this replica would assign. */
export interface LogTime {
  /** The value of `Replica.timestamp` that `offsetUs` was derived from. Null before the first clock reading. */
  anchor: number | null;
  /** `anchor` minus the monotonic time at which this replica learned of it, less any slowdown since. */
  offsetUs: number;
  /** The machine's wall clock minus `Replica.realtime`: a forward jump that is being ignored, or 0. */
  ignoredUs: number;
}

export interface ClockState {
  /** The wall clock, without a forward jump that is being ignored (read-clock.ts). */
  realtime: number;
  /** Greatest timestamp of any prepare ever seen here, truncated ones included (pitfall 17). */
  timestamp: number;
  logTime: LogTime;
  samples: Map<number, ClockSample>;
}

export const createLogTime = (): LogTime => ({ anchor: null, offsetUs: 0, ignoredUs: 0 });

export const createClockState = (timestamp: number): ClockState => ({
  realtime: 0,
  timestamp,
  logTime: createLogTime(),
  samples: new Map(),
});

export const cloneClockState = (clock: ClockState): ClockState => ({
  ...clock,
  logTime: { ...clock.logTime },
  samples: new Map(clock.samples),
});
