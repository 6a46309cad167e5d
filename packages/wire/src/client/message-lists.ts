import { frameBytesMax, ok, type Result } from '@kimberlite/base';
import { unpack } from '../encoding/unpack-message.ts';
import type { parse, Schema } from '../encoding/schema.ts';
import { frameHeaderBytes } from '../frame.ts';
import { messagesPerFrameMax, valuesPerFrameMax } from '../limits.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { countMessages } from './query-batches.ts';

// A frame of a client connection carries a list of messages. Both ends parse and split such lists alike.

/** Parses the messages of a frame, up to the first invalid one. */
export function parseWith<T>(
  schema: Schema<T>,
  body: Uint8Array,
  check: typeof parse,
): Result<readonly T[], WireError> {
  const unpacked = unpack(body, valuesPerFrameMax);
  if (!unpacked.ok) return unpacked;
  const { value } = unpacked;
  if (!Array.isArray(value) || value.length > messagesPerFrameMax) {
    return wireError('shape', `a frame must be a list of at most ${messagesPerFrameMax} messages`);
  }
  const messages: T[] = [];
  for (const message of value) {
    const parsed = check(schema, message);
    if (!parsed.ok) return wireError('shape', `message ${messages.length + 1}: ${parsed.error}`);
    messages.push(parsed.value);
  }
  return ok(messages);
}

/** Expands a frame's batches into messages. The limit on messages per frame applies to the expanded list. */
export function spread<Packed extends Parameters<typeof countMessages>[0], Message>(
  packed: Result<Packed, WireError>,
  spreadOut: (packed: Packed) => readonly Message[],
): Result<readonly Message[], WireError> {
  if (!packed.ok) return packed;
  const count = countMessages(packed.value);
  if (count <= messagesPerFrameMax) return ok(spreadOut(packed.value));
  return wireError('shape', `the frame has ${count} messages; at most ${messagesPerFrameMax} are allowed`);
}

/** An upper bound on a message's bytes, apart from its body and texts. */
export const fieldsBytesMax = 512;

export function groupByWeight<T>(messages: readonly T[], weigh: (message: T) => number): T[][] {
  const groups: T[][] = [];
  let group: T[] = [];
  let weight = frameHeaderBytes;
  for (const message of messages) {
    const more = weigh(message);
    if (group.length > 0 && (weight + more > frameBytesMax || group.length === messagesPerFrameMax)) {
      groups.push(group);
      group = [];
      weight = frameHeaderBytes;
    }
    group.push(message);
    weight += more;
  }
  if (group.length > 0) groups.push(group);
  return groups;
}
