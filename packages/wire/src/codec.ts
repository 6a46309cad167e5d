import { crc32, type Hasher, ownVersions, type Result, sha256Hasher } from '@kimberlite/base';
import type { Message } from '@kimberlite/vsr';
import { type ClientCodec, type ClientCodecOptions, createClientCodec } from './client/client-codec.ts';
import { createServerCodec, type ServerCodec } from './client/server-codec.ts';
import { packFrameBody } from './encoding/msgpack.ts';
import { frameHeaderBytes, type FrameKind, handshakeVersion, type Opened, openFrame, sealFrame } from './frame.ts';
import { decodePeerBody, encodePeerBody, incarnationOfBody } from './peer/peer-codec.ts';
import { decodePeerHelloBody, type PeerHello } from './peer/peer-hello.ts';
import { decodePeerPresenceBody, type RelayedClaim } from './peer/peer-presence.ts';
import { decodePeerProfileBody, type PeerProfile } from './peer/peer-profile.ts';
import { type WireError, wireError } from './wire-error.ts';

/** Encodes and decodes the frames of both client and peer connections. */
export interface Codec extends ClientCodec, ServerCodec {
  /** `incarnation` is the sender's and defaults to 0. */
  readonly encodePeerMessage: (message: Message, incarnation?: number, version?: number) => Uint8Array;
  /** The sender's incarnation. Meaningful only for a frame that decodes. */
  readonly peerIncarnation: (frame: Uint8Array) => number;
  readonly decodePeerMessage: (frame: Uint8Array) => Result<Message, WireError>;
  readonly encodePeerHello: (hello: PeerHello) => Uint8Array;
  readonly decodePeerHello: (frame: Uint8Array) => Result<PeerHello, WireError>;
  readonly encodePeerProfile: (profile: PeerProfile) => Uint8Array;
  readonly decodePeerProfile: (frame: Uint8Array) => Result<PeerProfile, WireError>;
  readonly encodePeerPresence: (claims: readonly RelayedClaim[], version: number) => Uint8Array;
  readonly decodePeerPresence: (frame: Uint8Array) => Result<readonly RelayedClaim[], WireError>;
}

export interface CodecOptions extends ClientCodecOptions {
  readonly hasher?: Hasher;
}

export function createCodec(options: CodecOptions = {}): Codec {
  const { crc32: checksum = crc32, hasher = sha256Hasher, versions = ownVersions } = options;
  const { newest } = versions;
  const open = (kind: FrameKind, frame: Uint8Array): Result<Opened, WireError> =>
    openFrame(frame, { kind, crc32: checksum, versions });
  return {
    ...createClientCodec(options),
    ...createServerCodec(options),
    encodePeerMessage: (message, incarnation = 0, version = newest) =>
      sealFrame('peer', version, encodePeerBody(message, incarnation, version), checksum),
    peerIncarnation: (frame) => incarnationOfBody(frame.subarray(frameHeaderBytes)),
    decodePeerMessage: (frame) => {
      const opened = open('peer', frame);
      if (!opened.ok) return opened;
      const { version, body } = opened.value;
      if (version === handshakeVersion)
        return wireError('version', 'a peer message has version 0, which is reserved for handshakes');
      return decodePeerBody(body, hasher);
    },
    encodePeerHello: (hello) => sealFrame('peer-hello', handshakeVersion, packFrameBody(hello), checksum),
    decodePeerHello: (frame) => {
      const opened = open('peer-hello', frame);
      return opened.ok ? decodePeerHelloBody(opened.value.body) : opened;
    },
    encodePeerProfile: (profile) => sealFrame('peer-profile', handshakeVersion, packFrameBody(profile), checksum),
    decodePeerProfile: (frame) => {
      const opened = open('peer-profile', frame);
      return opened.ok ? decodePeerProfileBody(opened.value.body) : opened;
    },
    encodePeerPresence: (claims, version) => sealFrame('peer-presence', version, packFrameBody(claims), checksum),
    decodePeerPresence: (frame) => {
      const opened = open('peer-presence', frame);
      return opened.ok ? decodePeerPresenceBody(opened.value.body) : opened;
    },
  };
}
