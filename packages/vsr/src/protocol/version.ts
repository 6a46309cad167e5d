import { describeVersions, protocolVersionOldest, speaks, type VersionRange } from '@kimberlite/base';

// Rolling upgrades. Each release supports a range of protocol versions, and all replicas behave as the version in force
// requires. That version is replicated state and never decreases. The primary raises it with an op once every member
// has reported support for a newer one; see upgrade/version-in-force.ts.

/**
 * The version that introduced each feature. A feature stays off until its version is in force, so that different
 * releases derive equal states and checkpoints from equal logs. New commands, such as RevokeTokens, are gated in
 * kernel/src/command-definitions.ts. Other behaviour is version 1.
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
  /** Tenants take turns at due work, and one cannot use up an op's limits for another (the kernel's `fairSharesVersion`). */
  'fair-shares': 3,
  /** ClaimKey takes an idempotency key for a list of commands (the kernel's `claimsVersion`). */
  'claimed-keys': 3,
  /** A chained command is rejected if the one before it met a shared limit, so that both can be sent again in order. */
  'chained-commands': 3,
  /** The default retention grows with the load and the data, and the primary reclaims history when memory is short. */
  'elastic-history': 3,
  /** Any data command may be sent as a shape and packed values, and a run of outcomes may then hold transactions. */
  'shaped-calls': 3,
  /** The primary may log other bodies than it was sent, and a scheduled command may share its op with requests. */
  'expanded-requests': 3,
  /** A chained call that must run again halts its request and those that its client has sent after it. */
  'halted-requests': 4,
  /** A timer whose mutation is missing or was terminated is retried (the kernel's `timerRetries`). */
  'timer-retries': 4,
  /** The run of a cron timer counts the due times that it has missed (the kernel's `cronMissedVersion`). */
  'cron-missed': 4,
  /** Tables remember replaced settings, and calls may carry `types` (the kernel's `definitionsVersion`). */
  definitions: 4,
  /** `ignoreCase` follows a frozen Unicode table (the kernel's `foldingOf`). */
  'full-folding': 4,
  /** The log describes a request's sender, whose rights then limit cascades and replays. */
  'logged-senders': 4,
} as const satisfies Readonly<Record<string, number>>;
export type Feature = keyof typeof features;

/** Whether a feature is enabled under version `inForce`. Every version check must use this. */
export const isInForce = (feature: Feature, inForce: number): boolean => inForce >= features[feature];

/** The version of clusters that predate upgrades. */
export const firstVersion = 1;

/** The version in which this release founds a cluster. It rises automatically once all members are reachable. */
export const foundingVersion: number = protocolVersionOldest;

/** Why a release that supports `range` cannot run under `version`, or null if it can. */
export function whyNotSpoken(range: VersionRange, version: number): string | null {
  if (speaks(range, version)) return null;
  const own = `this release supports ${describeVersions(range)}`;
  if (version > range.newest) {
    return `protocol version ${version} is in force in this cluster, but ${own}; install a newer release that supports ${version}`;
  }
  return `protocol version ${version} is in force in this cluster, but ${own}; first install an intermediate release that supports ${version} and ${range.oldest}`;
}
