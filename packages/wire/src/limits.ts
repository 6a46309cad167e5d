import { assert, frameBytesMax, nestingMax, prepareHeaderBytes } from '@kimberlite/base';

/** Containers inside containers in any msgpack body: a row's json value at its deepest, inside command, batch and message. */
export const msgpackDepthMax = 2 * nestingMax;

/** Messages in one client frame: more than one turn of either side produces. */
export const messagesPerFrameMax = 8192;

/** Values in one client frame, with all that is in them: a message has fewer than 64, and building millions takes a second. */
export const valuesPerFrameMax = 64 * messagesPerFrameMax;

/** Prepare headers in one peer message; more than the longest undecided suffix, less than a frame. */
export const headersPerMessageMax = 4096;

/** Bytes of a text field of a peer message: a nonce or a hash. */
export const peerTextBytesMax = 255;

/** Messages that a watch may have on the way: what the client has to have room for. */
export const watchCreditMax = 64;

/** Characters of an address in a hello or a welcome. */
export const addressLengthMax = 512;

/** Characters of a message meant for people. */
export const messageTextLengthMax = 4096;

/** Committed ops that a replica may have left to apply and still count as caught up: far more than are ever in flight. */
export const lagOpsMax = 1000;

assert(
  headersPerMessageMax * (prepareHeaderBytes + 32) <= frameBytesMax,
  'the longest list of headers fits into a frame',
);
