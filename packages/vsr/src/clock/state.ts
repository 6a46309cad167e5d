/** One measurement of a peer's wall clock against the local monotonic clock. */
export interface ClockSample {
  /** The peer's wall clock minus the local monotonic clock, accurate to `errorUs`. */
  readonly offsetUs: number;
  readonly errorUs: number;
  readonly takenUs: number;
}

/** One replica's estimate of log time. Not replicated: it only affects which timestamps this replica would assign. */
export interface LogTime {
  /** The value of `ClockState.timestamp` that `offsetUs` was derived from. Null before the first clock reading. */
  anchor: number | null;
  /** `anchor` minus the monotonic time at which this replica learned of it, less any slowdown since. */
  offsetUs: number;
  /** The machine's wall clock minus `ClockState.realtime`: a forward jump that is being ignored, or 0. */
  ignoredUs: number;
}

export interface ClockState {
  /** The wall clock, without a forward jump that is being ignored (read-clock.ts). */
  realtime: number;
  /** The greatest timestamp of any prepare seen, including truncated ones. New timestamps must exceed it. */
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
