import { nestingMax } from '@kimberlite/base';

/** Maximum nesting of a MessagePack body. Fits the deepest JSON value inside a command, batch and message. */
export const msgpackDepthMax = 2 * nestingMax;

/** Maximum messages in a client frame: more than either side produces in one event-loop iteration. */
export const messagesPerFrameMax = 8192;

/**
 * Maximum values in a client frame, nested ones included. A message has fewer than 64; millions take a second to
 * decode.
 */
export const valuesPerFrameMax = 64 * messagesPerFrameMax;

/** Prepare headers in one peer message; more than the longest undecided suffix, less than a frame. */
export const headersPerMessageMax = 4096;

/** Bytes of a text field of a peer message: a nonce or a hash. */
export const peerTextBytesMax = 255;

/** Maximum messages in flight per watch. Bounds the client's buffer. */
export const watchCreditMax = 64;

/** Characters of an address in a hello or a welcome. */
export const addressLengthMax = 512;

/** Characters of a zone's name, as in a Kubernetes label. */
export const zoneLengthMax = 63;

/** The most entries of `primaryZones` that are used, which is far more than a cluster has nodes. */
export const zonesMax = 64;

/** Maximum characters of a human-readable message. */
export const messageTextLengthMax = 4096;

/**
 * Committed ops that a replica may have left to apply and still count as caught up: far more than are ever in flight.
 */
export const lagOpsMax = 1000;
