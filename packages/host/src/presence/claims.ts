import { isInForce, type ReplicaId } from '@kimberlite/base';
import { claimsPerFrameMax, type Codec, type RelayedClaim } from '@kimberlite/wire';
import type { Network } from '../context/ports.ts';
import { relayedMs, renewalReviews } from './limits.ts';
import { type Claim, Rooms } from './rooms.ts';

export interface ClaimsOptions {
  readonly replica: ReplicaId;
  readonly codec: Pick<Codec, 'encodePeerPresence' | 'versions'>;
  readonly network: Pick<Network, 'send' | 'versionTo'>;
  /** The other members of the group. */
  readonly peers: () => readonly ReplicaId[];
  /** An entry has appeared, has left or shows another value. */
  readonly changed: (room: string, id: string) => void;
  /** One of this node's claims was removed. */
  readonly released: (claim: Claim) => void;
}

/**
 * Keeps every node's claims, and relays this node's to its peers. Nothing is acknowledged or stored: a claim is repeated
 * while it holds, and expires otherwise.
 */
export class Claims {
  readonly rooms: Rooms;
  private readonly options: ClaimsOptions;
  /** This node's claims that have changed or were removed since the last `relay`. */
  private readonly unsent = new Set<Claim>();
  private reviews = 0;

  constructor(options: ClaimsOptions) {
    this.options = options;
    this.rooms = new Rooms(options.changed);
  }

  /** Adds or updates a claim of this node. */
  set(claim: Omit<Claim, 'owner'>): Claim {
    const stored = this.rooms.set({ ...claim, owner: this.options.replica });
    this.unsent.add(stored);
    return stored;
  }

  remove({ room, id, attempt }: Pick<Claim, 'room' | 'id' | 'attempt'>): void {
    for (const claim of this.rooms.remove(room, id, attempt)) {
      if (claim.owner !== this.options.replica) continue;
      this.unsent.add(claim);
      this.options.released(claim);
    }
  }

  received(owner: ReplicaId, claims: readonly RelayedClaim[], nowMs: number): void {
    for (const [room, id, attempt, user, value] of claims) {
      if (value === null) this.remove({ room, id, attempt });
      else this.rooms.set({ owner, room, id, attempt, user, value, untilMs: nowMs + relayedMs });
    }
  }

  /** Drops expired claims, and renews this node's. */
  review(nowMs: number): void {
    const renews = ++this.reviews % renewalReviews === 0;
    for (const claim of this.rooms.claims) {
      if (claim.untilMs <= nowMs) this.remove(claim);
      else if (renews && claim.owner === this.options.replica) this.unsent.add(claim);
    }
  }

  relay(): void {
    if (this.unsent.size === 0) return;
    this.send(this.options.peers(), [...this.unsent]);
    this.unsent.clear();
  }

  /** Sends all of this node's claims to a peer that may have just started. */
  introduce(peer: ReplicaId): void {
    this.send(
      [peer],
      [...this.rooms.claims].filter(({ owner }) => owner === this.options.replica),
    );
  }

  private send(peers: readonly ReplicaId[], claims: readonly Claim[]): void {
    const { codec, network } = this.options;
    for (let first = 0; first < claims.length; first += claimsPerFrameMax) {
      const relayed = claims.slice(first, first + claimsPerFrameMax).map((claim): RelayedClaim => {
        const { room, id, attempt, user, value } = claim;
        return [room, id, attempt, user, this.rooms.claims.has(claim) ? value : null];
      });
      for (const peer of peers) {
        const version = network.versionTo?.(peer) ?? codec.versions.newest;
        if (isInForce('channels', version)) network.send(peer, codec.encodePeerPresence(relayed, version));
      }
    }
  }
}
