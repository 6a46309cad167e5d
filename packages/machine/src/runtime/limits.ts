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

/** Bytes of the messages and timers of one command. Its messages on a topic reach a subscriber in one frame. */
export const effectBytesMax = mebibyte;

/** Characters of a topic, a timer's name or a caller's id. */
export const nameLengthMax = 1024;

/** Size of the retained messages of all topics, in the units of `Entries.size`. */
export const historySizeMax = 16 * mebibyte;

/** Size of the pending timers, in the units of `Entries.size`. */
export const timersSizeMax = 128 * mebibyte;

/** Timers that one op fires. The others follow in later ops, between client requests. */
export const timersPerOpMax = 256;

/** Characters of messages after which a batch for a subscriber ends at the next position. */
export const batchLengthMax = 131_072;

/** Cluster time before the primary tries a failed migration again, on the state of that time. */
export const migrationRetryUs = 60_000_000;
