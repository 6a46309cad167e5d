const mebibyte = 1_048_576;

/**
 * Size of the application's state: characters of its JSON, or bytes from its codec. A checkpoint encodes it in one
 * step.
 */
export const stateSizeMax = 64 * mebibyte;

/** Levels of nesting in plain data. It bounds recursion, and so also stops at a cycle. */
export const depthMax = 256;

/** Bytes of the results of one request, and of a query's result. The rest of a reply is left for rejections. */
export const resultBytesMax = mebibyte;

/** Characters of a rejection's message. A request full of rejections fits into the rest of a reply. */
export const rejectionLengthMax = 500;

/** Effects of one command. */
export const effectsMax = 10_000;

/**
 * Total bytes of the messages and timers of one command. The limit lets all its messages on a topic reach a subscriber
 * in one frame.
 */
export const effectBytesMax = mebibyte;

/** Characters of a topic, a timer's name or a caller's id. */
export const nameLengthMax = 1024;

/** Size of the retained messages of all topics, in the units of `Entries.size`. */
export const historySizeMax = 16 * mebibyte;

/** Size of the pending timers, in the units of `Entries.size`. */
export const timersSizeMax = 128 * mebibyte;

/** Timers that one op fires. The others follow in later ops, between client requests. */
export const timersPerOpMax = 256;

/** Once a batch for a subscriber holds this many characters, it takes no messages of further commands. */
export const batchLengthMax = 131_072;

/**
 * How long the primary waits, in cluster time, before it retries a failed migration. The state may have changed by then
 * so that it succeeds.
 */
export const migrationRetryUs = 60_000_000;
