import { backoffMs, protocolVersionOldest } from '@kimberlite/base';
import { definitionsVersion } from './feature-versions.ts';

/** Calls after which a status request is worth its cost. A client that makes fewer never asks. */
const callsBeforeAsking = 8;
/** The pause after the first request. It doubles up to about a minute while a cluster is partly upgraded. */
const askAgainMs = 1_000;
const askDoublingsMax = 6;

/**
 * A lower bound on the cluster's protocol version. A connection's negotiated version gives none, because other replicas
 * may be older. The version in force never falls, so any replica's status does.
 */
export class VersionInForce {
  known: number = protocolVersionOldest;
  /**
   * Whether calls may carry `types`. The handshake already sets this: the short encodings can wait for a status, but
   * even the first typed call must be checked.
   */
  acceptsTypes = false;

  learn(version: number): void {
    // Cap the known version, because later versions change nothing that this client sends.
    this.known = Math.max(this.known, Math.min(version, definitionsVersion));
    this.learnTypes(version);
  }

  learnTypes(version: number): void {
    this.acceptsTypes ||= version >= definitionsVersion;
  }

  /** The version that a node must support to read this client's calls. */
  get needed(): number {
    return this.acceptsTypes ? definitionsVersion : this.known;
  }
}

/** Decides when to ask for the version, which allows shorter forms of calls. */
export class VersionRequests {
  #calls = 0;
  #callsWhenAsked = 0;
  #asked = 0;
  #nextAskMs = 0;

  noteCall(): void {
    this.#calls++;
  }

  /** Whether to request the status now, on a connection of this version. True counts as a request. */
  shouldAsk({ known }: VersionInForce, negotiated: number, nowMs: number): boolean {
    if (known >= Math.min(negotiated, definitionsVersion)) return false;
    if (this.#calls - this.#callsWhenAsked < callsBeforeAsking || nowMs < this.#nextAskMs) return false;
    this.#callsWhenAsked = this.#calls;
    this.#nextAskMs = nowMs + backoffMs(askAgainMs, this.#asked++, { doublingsMax: askDoublingsMax });
    return true;
  }
}
