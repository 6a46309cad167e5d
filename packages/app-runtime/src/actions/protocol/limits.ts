const mebibyte = 1_048_576;

/**
 * The default limit on the actions and routes that run at once on a node. A single caller may take half, so it can
 * still run a thousand at once.
 */
export const actionsMaxDefault = 2048;
/** The default limit on the resident memory of the child process. */
export const actionMemoryBytesDefault = 512 * mebibyte;

/** Bytes of the inputs and request bodies of all waiting and running runs. */
export const heldBytesMax = 128 * mebibyte;
/** What a run counts towards `heldBytesMax` beside its input, which bounds the number of waiting runs. */
export const runBytes = 8192;
/**
 * How long a run may wait for its start. It is below a client's default timeout, so the client learns that nothing ran.
 */
export const waitMsMax = 20_000;
/** How often the token of an idle run is checked. It is also checked before each call and each part of the response. */
export const tokenCheckMs = 500;
/**
 * How long after its token's expiry a run may begin. Without a limit, the holder of a revoked token could delay a run,
 * by sending the body slowly, until the record of the revocation has been pruned.
 */
export const lateStartMsMax = 3_600_000;
/**
 * How long after its last mutation a run may still answer a caller who is signed out. That mutation may have been the
 * sign-out.
 */
export const signOutGraceMs = 5_000;

/**
 * The interval of the child's heartbeats, and of the node's checks for them. The node measures silence in checks and
 * not in time, so that its own stall is not blamed on the child.
 */
export const heartbeatMs = 250;
/** A child that is silent for this long gets no new runs, because they would be lost if it had to be killed. */
export const busyMs = 1000;
/** A child that is silent for this long is killed. */
export const blockedMsMax = 10_000;
/** Replaces `blockedMsMax` while the child loads the module, for which the loader allows a minute. */
export const loadingMsMax = 70_000;
/**
 * The delay before a child process is restarted. It doubles each time that a child exits without having begun a run.
 */
export const restartMs = { min: 100, max: 10_000 } as const;
/**
 * The most child processes with old code that may keep finishing their runs after reloads. Each uses additional memory.
 */
export const retiredMax = 2;

/** Calls that one run has in flight. Further ones wait in the child, so that a loop cannot flood the node. */
export const callsPerRunMax = 128;
/**
 * The part of the child's memory for unread responses and large uploads. Their copies and garbage take as much again.
 */
export const routeMemoryShare = 1 / 4;
/** The multiple of the child's memory that unread responses may take on disk. */
export const spoolMultiple = 4;
/**
 * Unread responses leave this much of the disk free, and take at most this part of its free space. The write-ahead log
 * must not run out of space.
 */
export const spoolDisk = { freeBytesMin: 1024 * mebibyte, share: 1 / 4 } as const;
/** The size that any response of a route is assumed to be able to reach. */
export const assumedResponseBytes = 4 * mebibyte;
/** A response of at least this size is a download. */
export const downloadBytesMin = assumedResponseBytes / 8;
/**
 * Bounds on how long a route's run that has not responded holds back further runs. The fewer responses fit in memory,
 * the shorter the time; see route-pace.ts.
 */
export const paceMs = { min: 50, max: 200 } as const;
/** Bytes of a route's request or response that cross in one message. A larger body streams. */
export const chunkBytesMax = 65_536;
/** Bytes of a response's headers. */
export const responseHeaderBytesMax = 65_536;
