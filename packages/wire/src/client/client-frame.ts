import { ok, requestBodyBytesMax, type Result } from '@kimberlite/base';
import { unpackFirst } from '../encoding/msgpack.ts';
import { parse, type Schema } from '../encoding/schema.ts';
import { messagesPerFrameMax } from '../limits.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { parseWith } from './message-lists.ts';

/** A frame of up to this many bytes is decoded in one piece. Whatever it holds, that takes a few milliseconds. */
const smallFrameBytesMax = 8_192;
/** Values in the largest message that is not a batch, keys included. */
const messageValuesMax = 24;
/** Values that the batches of a frame may add: each query is a list of a number and a body. */
const batchValuesMax = 3 * messagesPerFrameMax;

/** The number of items that a MessagePack list declares, and where the first starts. */
function listHeader(body: Uint8Array): { readonly count: number; readonly at: number } | null {
  const token = body[0] as number;
  if (token >> 4 === 0x9) return { count: token & 0x0f, at: 1 };
  if (token !== 0xdc && token !== 0xdd) return null;
  const at = token === 0xdc ? 3 : 5;
  return { count: body.subarray(1, at).reduce((count, byte) => 256 * count + byte, 0), at };
}

/**
 * Parses one message. A watch with an oversized body is accepted here, so that the host can refuse just that watch. A
 * parse error would close the connection, and released clients, which do not check the size, would resend the watch
 * after every reconnect.
 */
function parseMessage<T>(schema: Schema<T>, value: unknown): Result<T, string> {
  const { type, body } = (value ?? {}) as { readonly type?: unknown; readonly body?: unknown };
  const isOversized = type === 'watch' && body instanceof Uint8Array && body.length > requestBodyBytesMax;
  if (!isOversized) return parse(schema, value);
  const parsed = parse(schema, { ...(value as object), body: body.subarray(0, 0) });
  return parsed.ok ? ok({ ...parsed.value, body }) : parsed;
}

/**
 * Parses the messages of a client's frame. A large frame is decoded one message at a time, up to the first invalid one,
 * so that no frame costs more than a full one of valid messages.
 */
export function parseClientFrame<T>(schema: Schema<T>, body: Uint8Array): Result<readonly T[], WireError> {
  if (body.length <= smallFrameBytesMax) return parseWith(schema, body, parse);
  const header = listHeader(body);
  if (header === null || header.count > messagesPerFrameMax) {
    return wireError('shape', `a frame must be a list of at most ${messagesPerFrameMax} messages`);
  }
  const messages: T[] = [];
  let { at } = header;
  let spareValues = batchValuesMax;
  while (messages.length < header.count) {
    const item = unpackFirst(body.subarray(at), messageValuesMax + spareValues);
    if (!item.ok) return item;
    const parsed = parseMessage(schema, item.value.value);
    if (!parsed.ok) return wireError('shape', `message ${messages.length + 1}: ${parsed.error}`);
    messages.push(parsed.value);
    at += item.value.lengthBytes;
    spareValues -= Math.max(0, item.value.values - messageValuesMax);
  }
  return at === body.length ? ok(messages) : wireError('shape', 'not plain msgpack: bytes follow the value');
}
