import type { Database } from '@kimberlite/client';

/** Who holds a token for the application's tenant. */
export interface Holder {
  readonly subject: string;
  /** @default 'call' */
  readonly role?: 'call' | 'read' | 'write' | 'admin';
  readonly claims?: Readonly<Record<string, unknown>>;
}

/**
 * The module that a running cluster serves. It serves all tenants, so a drill uses it as it is, and deploys nothing.
 */
export interface ServedModule {
  /** The id of the release, or the hash of a configured module. */
  readonly release: string;
  /** Lines for the operator, which name what could reach outside the cluster, and with which secrets. */
  readonly reach: readonly string[];
  /** Whether it has an action or a route. Other functions cannot use the network. */
  readonly canReachOutside: boolean;
  /** The cluster's signing key. Undefined if the operator has only a token. */
  readonly signingKey: string | undefined;
  /** The audience that the cluster's tokens must name. */
  readonly audience: string | undefined;
  /** Whether the cluster refuses callers without a token in a new tenant. */
  readonly refusesVisitors: boolean;
  /**
   * The `Host` header to send with the users' requests. Set it if the application expects a host name other than the
   * endpoints'.
   */
  readonly host?: string | undefined;
  /** Whether the nodes verify the signatures of tokens. */
  readonly verifiesTokens: boolean;
  /** Gives a tenant the module's tables and cron jobs. Rejects if a deploy has replaced the module. */
  install(client: Database, tenantId: number): Promise<void>;
}

/** The application of a drill, as the command has found it. */
export interface DrillProject {
  /** Where `kimberlite deploy` runs for a scratch cluster. */
  readonly directory: string;
  /** The arguments of `kimberlite deploy`, such as the module and `--include`. */
  readonly deployArguments: readonly string[];
  /** The module that is already deployed. It is set only when the drill uses an existing cluster. */
  readonly served?: ServedModule;
  /**
   * Signs a token. If `key` is undefined it generates a key, because a cluster without authentication accepts any
   * signature.
   */
  sign(key: string | undefined, grant: Holder & { readonly tenantId: number; readonly audience?: string }): string;
}

/** A tenant in which an application is ready for users. */
export interface ApplicationStage {
  readonly tenantId: number;
  readonly release: string;
  /**
   * Whether the drill created the cluster. Only then does it set the workload's environment variables and force actions
   * to run again.
   */
  readonly isScratch: boolean;
  /** The WebSocket URL of each current node. With `http` in place of `ws`, each also serves the routes and the site. */
  readonly endpoints: readonly string[];
  /** An admin's token, and the CA. */
  readonly access: {
    readonly token?: (() => string) | undefined;
    readonly tls?: { readonly ca?: () => string } | undefined;
  };
  /** Every HTTP request must have these headers, or it would reach the tenant of real users. */
  readonly headers: Readonly<Record<string, string>>;
  /** Returns the token that a user sends before signing in. Undefined if the tenant accepts callers without a token. */
  readonly visitorToken: (() => string) | undefined;
  /** Signs a token for `holder`. Rejects with advice if the drill has no signing key. */
  token(holder: Holder): Promise<string>;
  /** Waits for the timers and started actions that are due. Call it after the users have stopped. */
  settle(): Promise<void>;
  /** What became of the timers and started actions. It is complete after `settle`, and still answers after `close`. */
  work(): WorkRecord;
  /** Deletes the tenant of a running cluster, because its timers and actions would go on. Never rejects. */
  close(): Promise<void>;
}

/** The runs of one action, or the timers whose names differ only in an id. */
export interface WorkTotals {
  readonly kind: 'action' | 'timer';
  readonly name: string;
  readonly finished: number;
  /**
   * Whether `finished` may be too low. On a running cluster, an action that starts and succeeds between two polls
   * leaves no trace.
   */
  readonly isLowerBound: boolean;
  readonly failed: number;
  /** Overdue, or still retrying, when the drill stopped waiting. */
  readonly stuck: number;
  /** How many disappeared before finishing, although the application's code never cancels work. */
  readonly lost: number;
  /** How many disappeared before finishing, in an application whose code can cancel work. */
  readonly cancelled: number;
  /** Not due until after the drill. */
  readonly later: number;
  /** The attempts that the drill forced. */
  readonly repeats: number;
}

/** An attempt that the drill ended as a failover would, so that the action ran again. */
export interface ForcedRepeat {
  /** On the clock of `performance.now()`. */
  readonly at: number;
  readonly name: string;
  readonly runId: string;
  /** The beginning of the input's JSON. */
  readonly input: string;
  readonly attempt: number;
  /**
   * The mutation that the attempt was about to call. Null if it had succeeded, and only the record of that was lost.
   */
  readonly before: string | null;
}

/** The runs of one timer between two readings of `$timers`. */
export interface TimerRun {
  readonly timer: string;
  /** When the last one ran, on the clock of `performance.now()`. */
  readonly at: number;
  /** 0 if the timer was due, but was cancelled or set again, so that its runs are unknown. */
  readonly count: number;
  /** The runs are after this position. */
  readonly after: number;
  /** The position of the last run, or that of the reading if `count` is 0. */
  readonly position: number;
  /** The error code of the last run. */
  readonly error: string | null;
}

export interface WorkRecord {
  readonly totals: readonly WorkTotals[];
  /** In the order in which they were seen. */
  readonly timerRuns: readonly TimerRun[];
  /** The first few thousand repeats that the drill forced. */
  readonly repeats: readonly ForcedRepeat[];
  /** Each names failed, stuck or lost work, and fails the drill. */
  readonly problems: readonly string[];
  /** Possible causes, which fail nothing, such as a request that a repeat sent again without its idempotency key. */
  readonly leads: readonly string[];
}
