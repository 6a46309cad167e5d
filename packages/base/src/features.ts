/**
 * The version that introduced each feature. A feature stays off until its version is in force, so that different
 * releases derive equal states and checkpoints from equal logs. A feature of a connection follows the version that
 * the connection negotiated. Commands, their members and column types give their versions in the kernel's definitions.
 */
export const features = {
  /** Checkpoints record the version in force (content form 3). */
  'version-in-checkpoints': 2,
  /** Stored replies and remembered rejections depend on neither error messages nor the MessagePack library. */
  'stable-replies': 2,
  /** The session table has a place for every client that a node can admit. */
  'large-session-table': 2,
  /** A restored cluster takes its first position from the clock, and a Query in the log refuses lost positions. */
  'fresh-positions': 2,
  /** A checkpoint and a compaction remove deleted data from stored replies and files (form 4 of a checkpoint). */
  erasure: 2,
  /** A request body may be compact, and its reply then a run of outcomes. */
  'compact-requests': 2,
  /** An idle primary sends heartbeats less often, and most of them need no answer. */
  'quiet-heartbeats': 2,
  /** The interval between regular checkpoints grows with the state. */
  'scaled-checkpoints': 2,
  /** A replica votes at once against a primary that is reported down, and a stopping primary after its last commit. */
  'early-votes': 2,
  /** The heartbeat timeout returns to its minimum with time, however many heartbeats arrive. */
  'weighted-heartbeats': 2,
  /** Queries have JSON paths, more operators and aggregates, SQL nulls, and cursors that continue in a snapshot. */
  'rich-queries': 2,
  /** The cluster can generate a column, so an inserted row may be empty. */
  'generated-columns': 2,
  /** Tenants have more quotas and may keep more history, and `$tenants` shows how much they keep. */
  'tenant-limits': 2,
  /** Timers, which `$timers` lists. */
  timers: 2,
  /** A client can watch a topic or an inbox. */
  subscriptions: 2,
  /** Revoked tokens, which `$revocations` lists. */
  revocations: 2,
  /** A cluster can run an application's own state machine. */
  machines: 2,
  /** Nodes forward connections, and take operator actions on the client port. */
  forwarding: 2,
  /** A connection packs calls and their replies without MessagePack. */
  'call-frames': 2,
  /** A client can cancel a query. */
  'cancel-query': 2,
  /** Replicas report their vitals to each other. */
  vitals: 2,
  /** A backup can ask the primary to announce commits at once. */
  'announced-commits': 2,
  /** Tenants take turns at due work, and one cannot use up an op's limits for another. */
  'fair-shares': 3,
  /** ClaimKey takes an idempotency key for a list of commands. */
  'claimed-keys': 3,
  /** A chained command is rejected if the one before it met a shared limit, so that both can be sent again in order. */
  'chained-commands': 3,
  /** The default retention grows with the load and the data, and the primary reclaims history when memory is short. */
  'elastic-history': 3,
  /** Any data command may be sent as a shape and packed values, and a run of outcomes may then hold transactions. */
  'shaped-calls': 3,
  /** The primary may log other bodies than it was sent, and a scheduled command may share its op with requests. */
  'expanded-requests': 3,
  /** Functions, and transactions that read. */
  functions: 3,
  /** References and checks. An update may repeat its row's key. */
  constraints: 3,
  /** Queries follow references, and have `some`, `none` and long lists. */
  relations: 3,
  /** A change log records how far trimming has reached into each table, topic and inbox. */
  'trimmed-channels': 3,
  /** One message reports the progress of many watches. */
  'watch-progress': 3,
  /** A chained call that must run again halts its request and those that its client has sent after it. */
  'halted-requests': 4,
  /** A timer whose mutation is missing or was terminated is retried. */
  'timer-retries': 4,
  /** The run of a cron timer counts the due times that it has missed. */
  'cron-missed': 4,
  /** Started actions, which `$actions` lists. */
  actions: 4,
  /** Tables remember replaced settings, and calls may carry `types`. */
  definitions: 4,
  /** Reads by key, timers' calls, a transaction's reads and all members of a query have shapes. */
  'all-shapes': 4,
  /** `ignoreCase` follows a frozen Unicode table. */
  'full-folding': 4,
  /** The log describes a request's sender, whose rights then limit cascades and replays. */
  'logged-senders': 4,
  /** A mutation is logged as its changes behind a guard, and may run while the op before it replicates. */
  'logged-runs': 4,
  /** Visitors, whose sessions are evicted first; a token per call; and input errors that list their fields. */
  callers: 4,
  /** A uuid column can be searched with any text. */
  'uuid-search': 4,
  /** Text indexes, and queries with `search`. */
  'text-search': 4,
  /** Queries have computed columns, counts, `offset` and changing UTC offsets, and an UpdateWhere has `assign`. */
  'computed-columns': 4,
  /** A connection's live queries advance together in rounds. */
  'live-rounds': 4,
  /** A refusal gives the index of its invalid command, and a premature command's rejection gives `neededRelease`. */
  'coded-refusals': 4,
  /** A status reply says whether its sender is certainly the primary. */
  'leading-status': 4,
  /** A tenant's turn at due work is shorter while other tenants have timers or expiries. */
  'short-turns': 4,
  /**
   * A checkpoint refers to segments instead of holding the state (content form 5), and the budget limits data on disk.
   */
  segments: 4,
  /** A tenant can be frozen, and moved to another cluster. `$moves` lists the moves. */
  'tenant-moves': 4,
  /** A subject can be revoked for one tenant, and a move stores its source's revoked subjects that way. */
  'tenant-revocations': 5,
  /** A tenant revokes the tokens of its own subjects and sessions. */
  'sign-outs': 5,
  /**
   * The `types` of a call may let a number stand for a timestamp, and the reverse, in a table that has never been
   * altered.
   */
  'loose-timestamps': 5,
  /**
   * Callers that handlers see under one id, such as `anonymous`, have separate idempotency keys in actions and routes.
   */
  'separate-run-keys': 5,
  /**
   * An op may begin with a limit for the rows of its bulk writes and due work, so that full disks can store its
   * changes.
   */
  'limited-ops': 5,
  /** Nodes pass the calls of HTTP requests, actions and routes to the primary over one link, each with its caller. */
  'forwarded-calls': 5,
  /** A backup answers linearizable reads, and a status reply says whether the primary is busy. */
  'backup-reads': 5,
  /** Replicas report to each other how much their checkpoints may write. */
  'checkpoint-space': 5,
  /** The primary may lengthen the backoff of a failed attempt. */
  'backoff-jitter': 5,
  /** The idempotency key of a call or a transaction may remember only a commit. */
  'retry-rejected': 5,
  /** Background builds advance in slices of one size, and tenants take turns. */
  'build-turns': 5,
  /** A large index is built in sorted runs, which are then merged. */
  'index-runs': 5,
  /**
   * A search takes `match`, completes a Korean syllable, and may read the rows of a narrow `where` instead of its
   * index.
   */
  'wider-search': 5,
  /**
   * A table or tenant that a restore has discarded leaves a record of its ids, and CarryOver imports ids and
   * revocations.
   */
  'issued-ids': 6,
  /** Replicas tell each other how far each has acknowledged, and which views prepared their committed ops. */
  'log-summaries': 6,
  /**
   * A remembered outcome records its caller, and a full idempotency window evicts from the caller that holds the most.
   */
  'key-shares': 6,
  /** A node's watchdog reports to its peers which function endangers the process. */
  'crash-notices': 6,
  /** A failed timer keeps its work, is counted, and can be retried. */
  'failed-timers': 6,
  /** An action that a timer or another action starts gets the same `runId` whenever that work runs. */
  'stable-run-ids': 6,
  /** An operator can hold a tenant's timers and started actions. */
  'held-work': 6,
  /** A transaction that revokes tokens may use the space that it has freed, even beyond a quota or the budget. */
  'full-sign-outs': 6,
  /** The head of `$releases` can withdraw the files of releases that are not in force. */
  'withdrawn-files': 6,
  /**
   * Before a planned handover, a primary names its successor to clients, and commits and announces the ops in flight.
   */
  'prepared-handovers': 6,
  /** A client can ping a node, and a status says whether the node has just lost a peer. */
  'client-pings': 6,
  /** Due work that the disks cannot store is postponed, so that the work behind it runs. */
  'postponed-due-work': 6,
  /** A full heap refuses a mutation only after a run that has added data. */
  'full-heap-calls': 6,
} as const satisfies Readonly<Record<string, number>>;
export type Feature = keyof typeof features;

/**
 * Whether a feature is enabled under version `inForce`. Code that runs for every command compares with `features`
 * instead.
 */
export const isInForce = (feature: Feature, inForce: number): boolean => inForce >= features[feature];
