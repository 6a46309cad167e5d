import { assert, concatBytes, isNatural, ok, replyBytesMax, type Result } from '@kimberlite/base';
import { type CommandResult, isQueryAnswer, type KernelError, type Outcome } from '@kimberlite/language';
import type { StoredOutcome } from '@kimberlite/language/commands';
import { replyTooLarge } from '@kimberlite/language/rejections';
import { outcomesOfCodes, outcomesOfRun } from '../compact/outcome-run.ts';
import { pack } from '../encoding/msgpack.ts';
import { unpack } from '../encoding/unpack-message.ts';
import { type WireError, wireError } from '../wire-error.ts';

// A reply's body holds the outcome of each command of the request, in order. Protocol version 1 keeps these bytes in
// the session table; stored-reply.ts has the form of later versions.

/**
 * Precedes the outcomes of a halted request, from protocol version 4. The byte is MessagePack's `false`, with which no
 * other reply starts.
 */
const haltMarker = 0xc2;

/**
 * Whether the request was halted, which means that it stopped partway. The client must then resend its remaining
 * commands, and after them every request that it has sent since.
 */
export const isHaltedReply = (body: Uint8Array): boolean => body[0] === haltMarker;
export const asHalted = (body: Uint8Array): Uint8Array => concatBytes([Uint8Array.of(haltMarker), body]);

/** Changes the outcomes of a reply, and keeps whether it is halted. */
export function rewriteReply(body: Uint8Array, rewrite: (outcomes: Uint8Array) => Uint8Array): Uint8Array {
  if (!isHaltedReply(body)) return rewrite(body);
  const outcomes = body.subarray(1);
  const rewritten = rewrite(outcomes);
  return rewritten === outcomes ? body : asHalted(rewritten);
}

/** Characters of an error's message in a reply that had to be cut. */
const cutMessageLengthMax = 200;

type Packed =
  | readonly [position: number, op: number, timestamp: number, isReplay: boolean, result: CommandResult | null]
  | readonly [position: number, error: object];

export const packedOutcome = (outcome: StoredOutcome): Packed =>
  outcome.ok
    ? [outcome.position, outcome.op, outcome.timestamp, outcome.isReplay, outcome.result ?? null]
    : [outcome.position, outcome.error];

/**
 * Shortens an outcome for a reply that is too large. It still shows whether the command took effect. The rows that
 * writes return are kept, because the kernel limits them to half a reply.
 */
export function cutOutcome(outcome: Outcome): Outcome {
  if (outcome.ok) {
    if (outcome.result === undefined || !isQueryAnswer(outcome.result)) return outcome;
    return { ok: false, position: outcome.position, error: replyTooLarge(replyBytesMax) };
  }
  const message = outcome.error.message.slice(0, cutMessageLengthMax);
  const error = 'key' in outcome.error ? { ...outcome.error, message, key: {} } : { ...outcome.error, message };
  return { ok: false, position: outcome.position, error };
}

/**
 * Encodes a reply in at most `replyBytesMax` bytes, replacing query results with errors if they do not fit. `isTooMuch`
 * means that the caller knows they do not fit and has already dropped some.
 */
export function encodeOutcomes(outcomes: readonly Outcome[], isTooMuch = false): Uint8Array {
  const body = encodeOrCut(outcomes, isTooMuch, cutOutcome);
  // Require one spare byte, because `haltMarker` may be put in front of the body.
  return body.length < replyBytesMax ? body : encodeOrCut(outcomes, true, cutOutcome);
}

export function encodeOrCut(outcomes: readonly Outcome[], isTooMuch: boolean, cut: typeof cutOutcome): Uint8Array {
  const whole = isTooMuch ? null : pack(outcomes.map(packedOutcome));
  if (whole !== null && whole.length <= replyBytesMax) return copied(whole);
  const reduced = pack(outcomes.map((outcome) => packedOutcome(cut(outcome))));
  assert(reduced.length <= replyBytesMax, 'the outcomes of a request fit into a reply once results are left out');
  return copied(reduced);
}

/** A reply is kept for a long time, so it must not share the encoder's large buffer. */
const copied = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

function isKernelError(value: unknown): value is KernelError {
  if (typeof value !== 'object' || value === null) return false;
  const error = value as Partial<Record<string, unknown>>;
  return (
    typeof error['code'] === 'string' && typeof error['message'] === 'string' && typeof error['retryable'] === 'boolean'
  );
}

export function unpackedOutcome(value: unknown): Outcome | null {
  if (!Array.isArray(value)) return null;
  const fields: readonly unknown[] = value;
  const [position] = fields;
  if (!isNatural(position)) return null;
  if (fields.length === 2) return isKernelError(fields[1]) ? { ok: false, position, error: fields[1] } : null;
  const [, op, timestamp, isReplay, result] = fields;
  if (fields.length !== 5 || !isNatural(op) || !isNatural(timestamp) || typeof isReplay !== 'boolean') return null;
  if (typeof result !== 'object') return null;
  return result === null
    ? { ok: true, position, op, timestamp, isReplay }
    : { ok: true, position, op, timestamp, isReplay, result: result as CommandResult };
}

export { isKernelError };

/** Decodes the outcomes in a reply. Never throws. */
export const decodeOutcomes = (body: Uint8Array): Result<readonly Outcome[], WireError> =>
  decodeWith(body, outcomesOfRun);

/**
 * Like `decodeOutcomes`, but without support for the replies of machines, so that a browser bundle can leave that code
 * out.
 */
export const decodeKernelOutcomes: typeof decodeOutcomes = (body) => decodeWith(body, outcomesOfCodes);

function decodeWith(body: Uint8Array, readRun: typeof outcomesOfRun): Result<readonly Outcome[], WireError> {
  const value = unpack(isHaltedReply(body) ? body.subarray(1) : body);
  if (!value.ok) return value;
  if (!Array.isArray(value.value)) return wireError('shape', 'a reply body is not a list of outcomes');
  const run = readRun(value.value);
  if (run !== null) return ok(run);
  const outcomes: Outcome[] = [];
  for (const item of value.value as readonly unknown[]) {
    const outcome = unpackedOutcome(item);
    if (outcome === null) return wireError('shape', 'a reply body contains a malformed outcome');
    outcomes.push(outcome);
  }
  return ok(outcomes);
}
