/** Gives handlers a clock and a time limit. The simulator has its own implementation, which uses no real time. */
export interface Sandbox {
  /** A monotonic clock. */
  readonly nowMs: () => number;
  /** The clock by which tokens are issued. Without it, log time stands in. */
  readonly wallMs?: () => number;
  /**
   * Runs `work`, and terminates it after `timeoutMs` without running its `catch` and `finally` blocks. `stalled` means
   * that it was terminated although the process was not computing for most of that time.
   */
  readonly run: (work: () => void, timeoutMs: number) => 'done' | 'timed-out' | 'stalled';
  /**
   * The CPU time since the latest `run` began. If this is absent, a `stalled` run counts as having used no CPU time,
   * and a `timed-out` one as having exceeded every limit.
   */
  readonly cpuMs?: () => number;
}

/** The host's reads of segments. */
export interface SegmentReads {
  /** The time of all reads so far. */
  readonly readUs: number;
  /**
   * From `limitReads` until `unlimitReads`, a segment read does no other work, such as sending heartbeats, so it is
   * safe to terminate.
   */
  limitReads(): void;
  unlimitReads(): void;
}

/** One run of a handler. A call that meets a conflict or a failover has several. */
export interface FunctionRun {
  readonly name: string;
  readonly kind: 'mutation' | 'query' | 'action' | 'route';
  readonly tenantId: number;
  /**
   * `refused` means that the input or the caller's role kept the handler from running, or that there was no space
   * for its writes.
   */
  readonly outcome: 'ok' | 'rejected' | 'refused' | 'failed';
  /** What had no space for its writes, if it was refused for that reason. */
  readonly full?: 'disk' | 'heap';
  readonly tookMs: number;
  /** Set if it failed. `site` is the frame of the application's code that threw, or else the function's definition. */
  readonly error?: {
    readonly message: string;
    readonly site: string;
    readonly stack?: string | undefined;
    /** Set if the kernel rejected a write. The caller then receives that rejection. */
    readonly rejectedWrite?: true;
  };
}
