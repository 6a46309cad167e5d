import {
  crc32,
  type Crc32,
  isInForce,
  ownVersions,
  type Result,
  unreachable,
  type VersionRange,
} from '@kimberlite/base';
import { packCalls, unpackCallReplies } from '../compact/call-frames.ts';
import { isCompact } from '../compact/marker.ts';
import { packFrameBody } from '../encoding/msgpack.ts';
import { handshakeVersion, openFrame, sealFrame } from '../frame.ts';
import type { WireError } from '../wire-error.ts';
import type { ClientMessage, ServerMessage } from './client-message.ts';
import { fieldsBytesMax, groupByWeight, parseWith, spread } from './message-lists.ts';
import { gatherQueries, spreadAnswers } from './query-batches.ts';
import { serverHandshakeSchema, serverMessageSchema, sessionMessageSchema } from './server-schemas.ts';

/**
 * The client's end of a connection. Decoders never throw or retain the frame. `version` is the
 * connection's negotiated version and defaults to the newest.
 */
export interface ClientCodec {
  /** The protocol versions that the codec reads and writes. */
  readonly versions: VersionRange;
  readonly encodeClientFrame: (messages: readonly ClientMessage[], version?: number) => Uint8Array;
  /** Encodes any number of messages, in order, into as few frames as the limits allow. */
  readonly encodeClientFrames: (messages: readonly ClientMessage[], version?: number) => readonly Uint8Array[];
  readonly decodeServerFrame: (frame: Uint8Array) => Result<readonly ServerMessage[], WireError>;
}

export interface ClientCodecOptions {
  /** The node passes the platform's faster implementation. @default crc32 from `@kimberlite/base` */
  readonly crc32?: Crc32;
  /** The supported protocol versions. @default ownVersions */
  readonly versions?: VersionRange;
}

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
    case 'live-next':
    case 'cancel-query':
      return fieldsBytesMax;
    default:
      return unreachable(message);
  }
}

/** A handshake message can be read in every version (see `frame.ts`). `status` counts as one, because it has no fields. */
const isClientHandshake = ({ type }: ClientMessage): boolean => type === 'hello' || type === 'status';

export const createClientCodec = (options: ClientCodecOptions = {}): ClientCodec =>
  codecOf(serverMessageSchema, options);

/** For the SDK's sessions. Its status rows have only the fields that those read, which keeps a browser bundle small. */
export const createSessionCodec = (options: ClientCodecOptions): ClientCodec => codecOf(sessionMessageSchema, options);

function codecOf(schema: typeof serverMessageSchema, options: ClientCodecOptions): ClientCodec {
  const { crc32: checksum = crc32, versions = ownVersions } = options;
  const { newest } = versions;
  const clientFrame = (messages: readonly ClientMessage[], version = newest): Uint8Array => {
    const spoken = messages.every(isClientHandshake) ? handshakeVersion : version;
    const calls = isInForce('call-frames', spoken) ? packCalls(messages) : null;
    return sealFrame('client', spoken, calls ?? packFrameBody(gatherQueries(messages)), checksum);
  };
  return {
    versions,
    encodeClientFrame: clientFrame,
    encodeClientFrames: (messages, version) =>
      groupByWeight(messages, clientWeight).map((group) => clientFrame(group, version)),
    decodeServerFrame: (frame) => {
      const opened = openFrame(frame, { kind: 'server', crc32: checksum, versions });
      if (!opened.ok) return opened;
      const { version, body } = opened.value;
      if (version === handshakeVersion) return parseWith(serverHandshakeSchema, body);
      if (isInForce('call-frames', version) && isCompact(body)) return unpackCallReplies(body);
      return spread(parseWith(schema, body), spreadAnswers);
    },
  };
}
