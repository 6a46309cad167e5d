/** UTF-8 bytes of a started action's input as JSON. It fits a row together with the other columns. */
export const actionInputBytesMax = 230_000;
/** Characters of a stored error message, and of each member of a caller. */
export const actionTextLengthMax = 1_024;
export const actionAttemptsDefault = 10;
export const actionAttemptsMax = 1_000_000;
/** The default wait after a first failure. It doubles with each further failure, up to an hour. */
export const actionBackoffMsDefault = 1_000;
export const actionBackoffMsMax = 3_600_000;
/** The wait after a node has returned an attempt without running it. */
export const actionReturnedWaitMs = 500;
/**
 * How long a node's lease on a running action lasts unless it is extended. After a failover, the action waits at most
 * this long for the old lease to end.
 */
export const actionLeaseMs = 10_000;
/** How long `$actions` keeps a failed action: 30 days. */
export const failedActionKeptMs = 2_592_000_000;
