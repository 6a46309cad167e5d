import { bodyBytesMax } from '@kimberlite/node-base/body-limit';

export { bodyBytesMax };

/** Bytes of the bodies of all running requests. */
export const bodyBytesTotalMax = 16 * bodyBytesMax;

/**
 * The most bytes that one body's commands may take once encoded. Only commands with time zones can reach it, because
 * each zone expands to a few kilobytes of offsets.
 */
export const encodedBytesMax = 4 * bodyBytesMax;

/** Commands in one body. */
export const commandsMax = 10_000;

/** Requests that run at once on a node, from their login until their response is sent. */
export const requestsMax = 4096;

/** The largest `timeoutMs`. A write keeps its place among `requestsMax` that long, even after its caller has left. */
export const timeoutMsMax = 600_000;

/**
 * Once a response has this many bytes, the request's remaining commands are not run. The last batch can add a few MiB.
 */
export const responseBytesMax = 67_108_864;

/** A response up to this size is always sent. It fits the system's socket buffer. */
export const smallResponseBytes = 16_384;

/**
 * Response bytes that are reserved for each command's result before it runs. They fit a plain success, or the reason
 * why the command was not run.
 */
export const rowReserveBytes = 320;

/** The most commands whose reserved results fit in `smallResponseBytes`. */
export const smallCommandsMax = Math.floor(smallResponseBytes / rowReserveBytes);

/** Batches with a possibly large reply that a node has in flight. Bounds how far responses can exceed their budget. */
export const largeBatchesMax = 16;
