import { type ReplicaId, replicaId, replicasMax } from '@kimberlite/base';
import type { PeerHello, PeerSighting } from '@kimberlite/wire';
import { type Address, formatAddress } from '../config/address.ts';
import type { AddressBook } from './address-book.ts';
import { AddressChecks, type CheckResult } from './address-checks.ts';

export interface PeerLocatorOptions {
  readonly replica: ReplicaId;
  readonly book: AddressBook;
  readonly isMember: (replica: number) => boolean;
  /** Whether the peer history knows of a later incarnation. */
  readonly isReplaced: (replica: number, incarnation: number) => boolean;
  /** The handshake message of the open connection to a peer, or null. */
  readonly connection: (replica: number) => PeerHello | null;
  /** Runs a handshake at the address, and closes the connection. */
  readonly handshake: (replica: ReplicaId, address: Address) => Promise<PeerHello | Exclude<CheckResult, 'answered'>>;
  /** A check has shown where a peer is. */
  readonly located: (replica: ReplicaId) => void;
}

/** Finds peers that have moved, from what they announce, from what other peers report, and by address checks. */
export class PeerLocator {
  private readonly options: PeerLocatorOptions;
  private readonly checks: readonly AddressChecks[];
  private isRunning = false;

  constructor(options: PeerLocatorOptions) {
    this.options = options;
    this.checks = Array.from({ length: replicasMax }, (_, index) => {
      const replica = replicaId(index);
      return new AddressChecks({
        isConnected: () => options.connection(replica) !== null,
        addresses: () => this.toCheck(replica),
        check: (address) => this.check(replica, address),
      });
    });
  }

  /** Call once handshakes can start, and again when the members or their listed addresses change. */
  start(): void {
    this.isRunning = true;
    for (const checks of this.checks) checks.restart();
  }

  stop(): void {
    this.isRunning = false;
    for (const checks of this.checks) checks.cancel();
  }

  /** `dialled` is null if the peer dialled this node. */
  connected({ replica, peerAddress }: PeerHello, dialled: Address | null): void {
    const { book } = this.options;
    if (dialled === null) book.accepted(replica, peerAddress);
    else book.reached(replica, dialled, peerAddress);
    this.checks[replica]?.restart();
  }

  disconnected(replica: ReplicaId): void {
    this.reported(replica, []);
    this.checks[replica]?.restart();
  }

  /** A peer has passed the handshake of its own address check. */
  checkedBy({ replica, peerAddress }: PeerHello): void {
    this.options.book.claim(replica, replica, peerAddress);
  }

  /**
   * The connected peers that this node reaches at the address that they announce. A proxy's address is of no use to
   * others.
   */
  sightings(): readonly PeerSighting[] {
    const { book, connection } = this.options;
    return this.checks.flatMap((_, replica) => {
      const [hello, [at]] = [connection(replica), book.current(replica)];
      if (hello === null || at === undefined || hello.peerAddress !== formatAddress(at)) return [];
      return { replica, incarnation: hello.incarnation, address: hello.peerAddress };
    });
  }

  /**
   * Records where peer `by` reaches the other replicas, replacing its earlier report. Two nodes that have both moved
   * can thus find each other through a third.
   */
  reported(by: ReplicaId, sightings: readonly PeerSighting[]): void {
    const { book, isReplaced } = this.options;
    for (const replica of this.checks.keys()) {
      const seen = sightings.find((each) => each.replica === replica && !isReplaced(replica, each.incarnation));
      if (replica !== by) book.claim(replica, by, seen?.address);
    }
  }

  private toCheck(replica: ReplicaId): readonly Address[] {
    const { book, connection, isMember, replica: own } = this.options;
    if (!this.isRunning || !isMember(replica)) return [];
    const hello = connection(replica);
    if (hello === null) return replica > own ? book.candidates(replica) : [];
    return hello.peerAddress === undefined ? [] : book.doubts(replica, hello.peerAddress);
  }

  private async check(replica: ReplicaId, address: Address): Promise<CheckResult> {
    const { book, handshake, located } = this.options;
    const answer = await handshake(replica, address);
    if (typeof answer === 'string') return answer;
    if (!this.isRunning) return 'failed';
    book.reached(replica, address, answer.peerAddress);
    located(replica);
    return 'answered';
  }
}
