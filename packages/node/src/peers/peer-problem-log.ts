import type { ReplicaId } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { LogThrottle } from '../logging/log-throttle.ts';
import { type Address, formatAddress } from '../config/address.ts';
import type { PeerLinkEnd } from './peer-link.ts';

/** A peer, and the address at which this node looks for it. */
export interface Whereabouts {
  readonly replica: ReplicaId;
  readonly address: Address | null;
}

const addressText = ({ address }: Whereabouts): string | null => (address === null ? null : formatAddress(address));

/** Logs and counts failed peer connections. An outage is logged once for each address, however often it is retried. */
export class PeerProblemLog {
  private readonly logger: Logger;
  private readonly metrics: NodeMetrics;
  /** The last problem logged, by replica and address. */
  private readonly logged = new Map<number, Map<string | null, string>>();
  private readonly throttle = new LogThrottle();

  constructor(logger: Logger, metrics: NodeMetrics) {
    this.logger = logger;
    this.metrics = metrics;
  }

  /** Call when a peer connects or its addresses change. */
  clear(replica: number): void {
    this.logged.delete(replica);
  }

  /** A connection was refused before its handshake. */
  untrusted(why: string): void {
    if (this.throttle.shouldLog(why)) this.logger.write('warn', 'refused a connection on the peer port', { why });
    this.metrics.countReason('peer_refusals_total', 'stranger');
  }

  refusal(peer: Whereabouts | null, { refusal, byThem }: PeerLinkEnd): void {
    if (refusal === null || refusal.code === 'replaced' || refusal.code === 'stopping') return;
    const { code, message } = refusal;
    this.metrics.countReason('peer_refusals_total', code);
    const fields = { peer: peer?.replica ?? null, code, byThem };
    const text = byThem ? `refused by a replica: ${message}` : `refused a replica: ${message}`;
    if (peer === null) {
      if (this.throttle.shouldLog(text)) this.logger.write('error', text, fields);
    } else if (this.isNew(peer, text)) this.logger.write('error', text, { ...fields, address: addressText(peer) });
  }

  duplicate(peer: Whereabouts, own: ReplicaId): void {
    const text = `another process runs as replica ${own}: stop one of the two`;
    this.metrics.countReason('peer_refusals_total', 'replaced');
    if (this.isNew(peer, text)) this.logger.write('error', text, { peer: peer.replica });
  }

  unreachable(peer: Whereabouts, reason: string): void {
    if (!this.isNew(peer, reason)) return;
    const fields = { peer: peer.replica, address: addressText(peer), reason };
    this.logger.write('warn', 'cannot reach a replica; retrying', fields);
  }

  /** Returns false if this problem was the last one logged for the peer's address. */
  private isNew(peer: Whereabouts, text: string): boolean {
    const logged = this.logged.get(peer.replica) ?? new Map<string | null, string>();
    this.logged.set(peer.replica, logged);
    const at = addressText(peer);
    if (logged.get(at) === text) return false;
    logged.set(at, text);
    return true;
  }
}
