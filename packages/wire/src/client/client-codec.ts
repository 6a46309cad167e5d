import {
  type Crc32,
  crc32,
  frameBytesMax,
  ok,
  ownVersions,
  type Result,
  unreachable,
  type VersionRange,
} from '@kimberlite/base';
import { z } from 'zod';
import {
  callFramesVersion,
  packCallReplies,
  packCalls,
  unpackCallReplies,
  unpackCalls,
} from '../compact/call-frames.ts';
import { isCompact } from '../compact/shapes.ts';
import type { ClientMessage, ServerMessage } from './client-message.ts';
import { clientFrameSchema, clientGreetingSchema, serverFrameSchema, serverGreetingSchema } from './client-schemas.ts';
import { frameHeaderBytes, type FrameKind, greetingVersion, type Opened, openFrame, sealFrame } from '../frame.ts';
import { messagesPerFrameMax, valuesPerFrameMax } from '../limits.ts';
import { packFrameBody, unpack } from '../encoding/msgpack.ts';
import { countMessages, gatherAnswers, gatherQueries, spreadAnswers, spreadQueries } from './query-batches.ts';
import { toVersion1 } from './version-1-messages.ts';
import { type WireError, wireError } from '../wire-error.ts';

/**
 * Encodes and decodes the frames of a client connection. Decoders never throw or retain the frame. `version` is the
 * connection's negotiated version and defaults to the newest.
 */
export interface ClientCodec {
  /** The protocol versions that the codec reads and writes. */
  readonly versions: VersionRange;
  readonly encodeClientFrame: (messages: readonly ClientMessage[], version?: number) => Uint8Array;
  readonly decodeClientFrame: (frame: Uint8Array) => Result<readonly ClientMessage[], WireError>;
  readonly encodeServerFrame: (messages: readonly ServerMessage[], version?: number) => Uint8Array;
  /** Encodes any number of messages, in order, into as few frames as the limits allow. */
  readonly encodeClientFrames: (messages: readonly ClientMessage[], version?: number) => readonly Uint8Array[];
  readonly encodeServerFrames: (messages: readonly ServerMessage[], version?: number) => readonly Uint8Array[];
  readonly decodeServerFrame: (frame: Uint8Array) => Result<readonly ServerMessage[], WireError>;
}

export interface ClientCodecOptions {
  /** The node passes the platform's faster implementation. @default crc32 from `@kimberlite/base` */
  readonly crc32?: Crc32;
  /** The supported protocol versions. @default ownVersions */
  readonly versions?: VersionRange;
}

/** Message by message, up to the first that is wrong: a list of all that is wrong with thousands takes a second to make. */
function parseWith<T>(schema: z.ZodArray<z.ZodType<T>>, body: Uint8Array): Result<readonly T[], WireError> {
  const unpacked = unpack(body, valuesPerFrameMax);
  if (!unpacked.ok) return unpacked;
  const { value } = unpacked;
  if (!Array.isArray(value) || value.length > messagesPerFrameMax) {
    return wireError('shape', `a frame must be a list of at most ${messagesPerFrameMax} messages`);
  }
  const messages: T[] = [];
  for (const message of value) {
    const parsed = schema.element.safeParse(message);
    if (!parsed.success) {
      return wireError('shape', `message ${messages.length + 1}: ${z.prettifyError(parsed.error).slice(0, 512)}`);
    }
    messages.push(parsed.data);
  }
  return ok(messages);
}

/** What the runs of a frame stand for. All of them together are within the bound that the frame is. */
function spread<Packed extends Parameters<typeof countMessages>[0], Message>(
  packed: Result<Packed, WireError>,
  spreadOut: (packed: Packed) => readonly Message[],
): Result<readonly Message[], WireError> {
  if (!packed.ok) return packed;
  const count = countMessages(packed.value);
  if (count <= messagesPerFrameMax) return ok(spreadOut(packed.value));
  return wireError('shape', `the frame has ${count} messages; at most ${messagesPerFrameMax} are allowed`);
}

/** More than the fields of a message take beside its body, or beside its texts where it has any. */
const fieldsBytesMax = 512;
const textsBytesMax = 65_536;
/** The weight of a list item, which keeps a frame within its bound on values too. */
const valueWeight = frameBytesMax / valuesPerFrameMax;

function clientWeight(message: ClientMessage): number {
  switch (message.type) {
    case 'request':
      return fieldsBytesMax + message.request.body.length;
    case 'query':
      return fieldsBytesMax + message.query.body.length;
    case 'watch':
      return fieldsBytesMax + message.body.length;
    case 'hello':
    case 'status':
    case 'watch-more':
    case 'unwatch':
      return fieldsBytesMax;
    default:
      return unreachable(message);
  }
}

function serverWeight(message: ServerMessage): number {
  if (message.type === 'view') return fieldsBytesMax;
  if (message.type === 'changes') return fieldsBytesMax + message.body.length;
  if (message.type !== 'reply') return textsBytesMax;
  const { reply } = message;
  if (reply.type === 'outcome' || reply.type === 'answer') return fieldsBytesMax + reply.body.length;
  return reply.type === 'refused' || reply.type === 'query-refused'
    ? fieldsBytesMax +
        3 * (reply.refusal.message?.length ?? 0) +
        valueWeight * ((reply.refusal.heap?.commands ?? reply.refusal.denied)?.length ?? 0)
    : fieldsBytesMax;
}

function groupByWeight<T>(messages: readonly T[], weigh: (message: T) => number): T[][] {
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

/** Understood whatever version a side speaks (see `frame.ts`): `status` has no fields. */
const isClientGreeting = ({ type }: ClientMessage): boolean => type === 'hello' || type === 'status';
const isServerGreeting = ({ type }: ServerMessage): boolean => type === 'welcome' || type === 'error';

/** Neighbours of the same kind together: greetings travel in frames of their own. A client may have asked for thousands. */
function groupByGreeting<T>(messages: readonly T[], isGreeting: (message: T) => boolean): readonly (readonly T[])[] {
  const groups: T[][] = [];
  let wasGreeting: boolean | null = null;
  for (const message of messages) {
    const isOne = isGreeting(message);
    if (isOne === wasGreeting) groups.at(-1)?.push(message);
    else groups.push([message]);
    wasGreeting = isOne;
  }
  return groups;
}

export function createClientCodec(options: ClientCodecOptions = {}): ClientCodec {
  const { crc32: checksum = crc32, versions = ownVersions } = options;
  const { newest } = versions;
  const open = (kind: FrameKind, frame: Uint8Array): Result<Opened, WireError> =>
    openFrame(frame, { kind, crc32: checksum, versions });
  const clientFrame = (messages: readonly ClientMessage[], version = newest): Uint8Array => {
    const spoken = messages.every(isClientGreeting) ? greetingVersion : version;
    const calls = spoken >= callFramesVersion ? packCalls(messages) : null;
    return sealFrame('client', spoken, calls ?? packFrameBody(gatherQueries(messages)), checksum);
  };
  const serverFrame = (messages: readonly ServerMessage[], version = newest): Uint8Array => {
    const spoken = messages.every(isServerGreeting) ? greetingVersion : version;
    const compatible = spoken === 1 ? messages.map(toVersion1) : messages;
    const replies = spoken >= callFramesVersion ? packCallReplies(messages) : null;
    return sealFrame('server', spoken, replies ?? packFrameBody(gatherAnswers(compatible)), checksum);
  };
  return {
    versions,
    encodeClientFrame: clientFrame,
    encodeClientFrames: (messages, version) =>
      groupByWeight(messages, clientWeight).map((group) => clientFrame(group, version)),
    decodeClientFrame: (frame) => {
      const opened = open('client', frame);
      if (!opened.ok) return opened;
      const { version, body } = opened.value;
      if (version === greetingVersion) return parseWith(clientGreetingSchema, body);
      if (version >= callFramesVersion && isCompact(body)) return unpackCalls(body);
      return spread(parseWith(clientFrameSchema, body), spreadQueries);
    },
    encodeServerFrame: serverFrame,
    encodeServerFrames: (messages, version) => {
      const frames: Uint8Array[] = [];
      for (const run of groupByGreeting(messages, isServerGreeting)) {
        for (const group of groupByWeight(run, serverWeight)) frames.push(serverFrame(group, version));
      }
      return frames;
    },
    decodeServerFrame: (frame) => {
      const opened = open('server', frame);
      if (!opened.ok) return opened;
      const { version, body } = opened.value;
      if (version === greetingVersion) return parseWith(serverGreetingSchema, body);
      if (version >= callFramesVersion && isCompact(body)) return unpackCallReplies(body);
      return spread(parseWith(serverFrameSchema, body), spreadAnswers);
    },
  };
}
