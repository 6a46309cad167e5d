import { backoffMs, protocolVersionOldest } from '@kimberlite/base';
import { definitionsVersion } from './feature-versions.ts';

/**
 * A client asks for the cluster's protocol version only after this many calls. For fewer, the shorter encodings would
 * not repay the status request.
 */
const callsBeforeAsking = 8;
/** The pause after the first request. It doubles up to about a minute while a cluster is partly upgraded. */
const askAgainMs = 1_000;
const askDoublingsMax = 6;

/**
 * A lower bound on the protocol version that is in force in the cluster. Any replica's status gives such a bound,
 * because that version never falls. A connection's negotiated version does not, because other replicas may be older.
 */
export class VersionInForce {
  known: number = protocolVersionOldest;
  /**
   * Whether calls may carry `types`. Unlike `known`, this is set from the handshake: shorter encodings can wait for a
   * status reply, but even the first call of a typed table must have its types checked.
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

  /**
   * Whether to send a status request now, on a connection with the `negotiated` version. If it returns true, it assumes
   * that the caller sends one.
   */
  shouldAsk({ known }: VersionInForce, negotiated: number, nowMs: number): boolean {
    if (known >= Math.min(negotiated, definitionsVersion)) return false;
    if (this.#calls - this.#callsWhenAsked < callsBeforeAsking || nowMs < this.#nextAskMs) return false;
    this.#callsWhenAsked = this.#calls;
    this.#nextAskMs = nowMs + backoffMs(askAgainMs, this.#asked++, { doublingsMax: askDoublingsMax });
    return true;
  }
}
