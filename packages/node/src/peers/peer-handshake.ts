import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import {
  assert,
  bytesEqual,
  commonVersion,
  concatBytes,
  describeVersions,
  FixedReader,
  FixedWriter,
  type ReplicaId,
  speaks,
  unreachable,
  type VersionRange,
} from '@kimberlite/base';
import type { Codec, PeerHello } from '@kimberlite/wire';
import type { PeerRefusal, PeerRefusalCode } from '../network/close-codes.ts';

/**
 * The handshake between two replicas. Each side sends the same two frames:
 *
 * 1. challenge: magic u32 · handshake version u8 · secured u8 · nonce of 32 bytes
 * 2. introduction: proof of 32 bytes, then a peer hello as `wire` frames it
 *
 * With a shared secret the proof is an HMAC over the sender's side, both nonces and the hello, so the secret is never
 * sent, and a proof cannot be replayed on another connection or in the other direction. Without a secret the proof is
 * zeros. Later frames are not authenticated: the secret keeps out untrusted callers and misconfigured nodes, but a
 * hostile network needs TLS or a private network.
 */
export const challengeBytes = 38;
const magic = 0x434c_424b; // "KBLC"
const handshakeVersion = 1;
const nonceBytes = 32;
const proofBytes = 32;

export type HandshakeSide = 'dialer' | 'acceptor';

export type HandshakeStep =
  /** Our introduction, to be sent. */
  | { readonly type: 'introduce'; readonly frame: Uint8Array }
  /** `version` is what this connection speaks. Both sides derive the same `key`, which is never sent. */
  | { readonly type: 'accepted'; readonly hello: PeerHello; readonly version: number; readonly key: Uint8Array }
  | { readonly type: 'refused'; readonly refusal: PeerRefusal };

export interface HandshakeOptions {
  readonly side: HandshakeSide;
  readonly own: PeerHello;
  /**
   * Returns this node's hello as it is now, which is sent instead of `own`. The peer compares the view with what it knew
   * before its challenge, so the hello must be made after the challenge has arrived.
   */
  readonly currentHello?: () => PeerHello | null;
  /**
   * Returns why the peer's hello contradicts its last known incarnation and view, as after a wiped data directory, or
   * null.
   */
  readonly historyProblem: (hello: PeerHello) => string | null;
  /**
   * Whether the hello may be older than the report that it contradicts. For example, a peer sends a hello in view 16,
   * moves to view 17, and reports that on another connection, which is read first. That peer has lost nothing, so the
   * log must not advise emptying its data directory. The handshake ends quietly, and the next one decides.
   */
  readonly isOvertaken?: (hello: PeerHello) => boolean;
  /** The replica that was dialled; null for the acceptor. */
  readonly expected: ReplicaId | null;
  /** The connection is an address check, which a lower id may dial too. */
  readonly isCheck?: boolean;
  readonly secret: string | null;
  readonly codec: Pick<Codec, 'encodePeerHello' | 'decodePeerHello'>;
  /** 32 random bytes, never used twice. */
  readonly nonce?: Uint8Array;
}

const refused = (code: PeerRefusalCode, message: string): HandshakeStep => ({
  type: 'refused',
  refusal: { code, message },
});

/** One side of one handshake. Never throws on what the other side sends. */
export class PeerHandshake {
  private options: HandshakeOptions;
  private readonly nonce: Uint8Array;
  private theirNonce: Uint8Array | null = null;

  constructor(options: HandshakeOptions) {
    this.options = options;
    this.nonce = options.nonce ?? randomBytes(nonceBytes);
  }

  challenge(): Uint8Array {
    const writer = new FixedWriter(challengeBytes).u32(magic).u8(handshakeVersion);
    return writer.u8(this.options.secret === null ? 0 : 1).raw(this.nonce).bytes;
  }

  receive(frame: Uint8Array): HandshakeStep {
    return this.theirNonce === null ? this.onChallenge(frame) : this.onIntroduction(frame, this.theirNonce);
  }

  private onChallenge(frame: Uint8Array): HandshakeStep {
    const reader = new FixedReader(frame);
    if (reader.u32() !== magic || frame.length !== challengeBytes)
      return refused(
        'bad-frame',
        'the first frame is not a replica handshake; check the addresses in `replicas` and in client endpoints',
      );
    const version = reader.u8();
    if (version !== handshakeVersion)
      return refused(
        'wrong-version',
        `handshake versions differ (${version} and ${handshakeVersion}); run the same release on all nodes`,
      );
    const theySecure = reader.u8() === 1;
    const weSecure = this.options.secret !== null;
    if (theySecure !== weSecure) {
      const who = weSecure
        ? 'the refusing node has a peerSecret but its peer has none'
        : 'the refusing node has no peerSecret but its peer has one';
      return refused('wrong-secret', `${who}; set the same peerSecret on all nodes`);
    }
    this.theirNonce = frame.slice(challengeBytes - nonceBytes);
    if (bytesEqual(this.theirNonce, this.nonce))
      return refused('bad-frame', 'the peer echoed the handshake challenge; check the addresses in `replicas`');
    this.options = { ...this.options, own: this.options.currentHello?.() ?? this.options.own };
    const hello = this.options.codec.encodePeerHello(this.options.own);
    const proof = this.proof(this.options.side, this.nonce, this.theirNonce, hello);
    return { type: 'introduce', frame: concatBytes([proof, hello]) };
  }

  private onIntroduction(frame: Uint8Array, theirNonce: Uint8Array): HandshakeStep {
    if (frame.length <= proofBytes) return refused('bad-frame', 'the handshake message is too short');
    const hello = frame.subarray(proofBytes);
    const theirSide: HandshakeSide = this.options.side === 'dialer' ? 'acceptor' : 'dialer';
    const expected = this.proof(theirSide, theirNonce, this.nonce, hello);
    if (!timingSafeEqual(expected, frame.subarray(0, proofBytes)))
      return refused('wrong-secret', 'peerSecret differs between the two nodes; set the same peerSecret on all nodes');
    const decoded = this.options.codec.decodePeerHello(hello);
    if (!decoded.ok) {
      const code = decoded.error.code === 'version' ? 'wrong-version' : 'bad-frame';
      return refused(code, `${decoded.error.message}${code === 'wrong-version' ? ': run the same release' : ''}`);
    }
    const their = decoded.value;
    const refusal = compareHellos(this.options, their);
    if (refusal !== null) return { type: 'refused', refusal };
    const version = commonVersion(rangeOf(this.options.own), rangeOf(their));
    assert(version !== null, 'compatible nodes have a version in common');
    return { type: 'accepted', hello: their, version, key: this.connectionKey(theirNonce) };
  }

  private connectionKey(theirNonce: Uint8Array): Uint8Array {
    const { secret, side } = this.options;
    const nonces = side === 'dialer' ? [this.nonce, theirNonce] : [theirNonce, this.nonce];
    return createHmac('sha256', secret ?? '')
      .update('kimberlite forwarding 1\n')
      .update(concatBytes(nonces))
      .digest();
  }

  /**
   * Computes one side's proof that it knows the secret. The proof names that side, so it cannot be sent back as the
   * other side's.
   */
  private proof(side: HandshakeSide, nonceOfSide: Uint8Array, otherNonce: Uint8Array, hello: Uint8Array): Uint8Array {
    const { secret } = this.options;
    if (secret === null) return new Uint8Array(proofBytes);
    const mac = createHmac('sha256', secret).update(`kimberlite peer 1 ${side}\n`);
    return mac.update(nonceOfSide).update(otherNonce).update(hello).digest();
  }
}

const fixes = {
  checkpointInterval: 'format all nodes with the same value',
  pipelineMax: 'run the same release',
  slots: 'run the same release',
} as const;

const rangeOf = ({ protocolVersion, protocolVersionOldest }: PeerHello): VersionRange => ({
  oldest: protocolVersionOldest,
  newest: protocolVersion,
});

/**
 * Returns why two releases cannot run together, or null. They need a common version, and both must support the one in
 * force. The message must fit a 123-byte close reason.
 */
function compareVersions(own: PeerHello, their: PeerHello): string | null {
  const [here, there] = [rangeOf(own), rangeOf(their)];
  if (commonVersion(here, there) === null) {
    const older = there.newest < here.newest ? their.replica : own.replica;
    const found = `no common protocol (${describeVersions(there)} vs ${describeVersions(here)})`;
    return `${found}; install a newer or intermediate release on replica ${older}`;
  }
  for (const [{ versionInForce }, other] of [
    [own, their],
    [their, own],
  ] as const) {
    const range = rangeOf(other);
    if (versionInForce === 0 || speaks(range, versionInForce)) continue;
    const which = versionInForce > range.newest ? 'a newer release' : 'an intermediate release';
    const found = `protocol ${versionInForce} is in force, but replica ${other.replica} supports ${describeVersions(range)}`;
    return `${found}; install ${which} on replica ${other.replica}`;
  }
  return null;
}

type Comparison = Pick<HandshakeOptions, 'side' | 'own' | 'expected' | 'historyProblem' | 'isOvertaken' | 'isCheck'>;

/** Returns why two nodes must not exchange protocol messages, or null. */
export function compareHellos(comparison: Comparison, their: PeerHello): PeerRefusal | null {
  const { own, historyProblem, isOvertaken } = comparison;
  const no = (code: PeerRefusalCode, message: string): PeerRefusal => ({ code, message });
  const version = compareVersions(own, their);
  if (version !== null) return no('wrong-version', version);
  if (their.cluster !== own.cluster)
    return no('wrong-cluster', `cluster ${their.cluster} does not match ${own.cluster}; check clusterId and replicas`);
  if (their.machine?.name !== own.machine?.name) {
    const [there, here] = [their, own].map(
      ({ replica, machine }) => `${replica} runs ${machine ? `"${machine.name}"` : 'tables'}`,
    );
    return no('wrong-cluster', `replica ${there}, replica ${here}; fix --machine`);
  }
  // Refuse a peer that began with another state: the nodes were restored from different backups, or one was only
  // formatted. The majority would otherwise undo the minority's data.
  if (their.began !== undefined && own.began !== undefined && their.began !== own.began)
    return no('wrong-cluster', `nodes began with ${their.began} and ${own.began}; restore all from one backup`);
  // Two clusters share a clusterId, and one lists an address of the other. Their logs must not be mixed.
  if (their.firstOp !== undefined && own.firstOp !== undefined && their.firstOp !== own.firstOp)
    return no(
      'wrong-cluster',
      'two clusters with different data share this clusterId; correct the addresses in `replicas`',
    );
  // Compare groups only within an epoch. A node in an older epoch learns the new group over this connection.
  if (their.epoch === own.epoch && their.voters.join() !== own.voters.join()) {
    const groups = `voters differ (${their.voters.join()} vs ${own.voters.join()})`;
    return {
      ...no('wrong-limits', `${groups}; give all nodes the same \`replicas\`, or join with \`kimberlite member add\``),
      isGroupMismatch: true,
    };
  }
  for (const limit of ['pipelineMax', 'slots', 'checkpointInterval'] as const) {
    if (their[limit] === own[limit]) continue;
    const where = fixes[limit];
    return no(
      'wrong-limits',
      `${limit} is ${their[limit]} on replica ${their.replica} but ${own[limit]} on replica ${own.replica}; ${where}`,
    );
  }
  const misplaced = compareReplicas(comparison, their);
  if (misplaced !== null) return misplaced;
  const forgotten = historyProblem(their);
  if (forgotten === null) return null;
  if (isOvertaken?.(their) === true) return no('stopping', 'the peer history changed during the handshake; retrying');
  return no('forgotten', forgotten);
}

function compareReplicas(
  { side, own, expected, isCheck }: Comparison,
  { replica: their, epoch }: PeerHello,
): PeerRefusal | null {
  const no = (message: string): PeerRefusal => ({ code: 'wrong-replica', message });
  if (their === own.replica) return no(`both nodes run as replica ${their}: give each its own \`replica\``);
  // Refuse a non-voter only in epoch 0. After a membership change it may be a standby, or a removed replica that must
  // connect to learn of its removal.
  if (own.epoch === 0 && epoch === 0 && !own.voters.includes(their)) {
    return no(
      `replica ${their} is not a member of this cluster of ${own.voters.length}; add it with \`kimberlite member add\``,
    );
  }
  switch (side) {
    case 'dialer':
      if (their === expected) return null;
      return no(`replica ${their} answered at the address of replica ${expected}; check the order of \`replicas\``);
    case 'acceptor':
      // The higher id dials, so that a pair never has two connections.
      if (their > own.replica || isCheck === true) return null;
      return no(
        `replica ${their} dialled replica ${own.replica}, but only the higher id dials; check the order of \`replicas\``,
      );
    default:
      return unreachable(side);
  }
}
