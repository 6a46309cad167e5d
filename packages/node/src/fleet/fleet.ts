import type { IncomingMessage } from 'node:http';
import { clusterUri } from '@kimberlite/base';
import type { MovedAccess } from '@kimberlite/client/embedded';
import { findMove, type KernelState, leavingTenants, movedProblem } from '@kimberlite/kernel';
import type { ErrorReport } from '@kimberlite/node-base/answers';
import { hasName } from '@kimberlite/node-base/certificate-name';
import type { NodeConfig } from '../config/config.ts';
import { authModeOf } from '../config/security-config.ts';
import { type Certificates, coversUrl } from '../security/certificates.ts';
import { andPublicAuthorities } from '../security/public-authorities.ts';
import { createProof, type NodeClaims, type NodeProof, readProof, type Release } from './node-proof.ts';

export interface FleetOptions {
  readonly config: NodeConfig;
  /** Returns the replicated state. Null while the replica has none, and for a custom state machine. */
  readonly state: () => KernelState | null;
  /** Returns the node's peer certificate, key and CAs. Undefined without TLS. */
  readonly identity: () => Certificates['identity'] | undefined;
  /** How long after its admission a run of an action or a route can still make calls. */
  readonly runMsMax: () => number;
}

type MoveRecord = NonNullable<ReturnType<typeof findMove>>;

export const proofHeader = 'kimberlite-node';

/**
 * A node reuses its signed proof of identity for `used` milliseconds, and other clusters accept it for `valid`. The
 * difference allows for clock skew.
 */
const proofMs = { used: 60_000, valid: 300_000 } as const;
/** Verified proofs that are kept. Each node of another cluster has a few. */
const knownProofsMax = 1_024;

/** What a node knows of the clusters that its tenants have moved to or from, and how far it trusts their nodes. */
export class Fleet {
  private readonly options: FleetOptions;
  private readonly knownProofs = new Map<string, NodeProof>();
  /** For each other cluster, a tenant whose move record names it. This saves searching all records again. */
  private readonly examples = new Map<string, number>();
  private own = { proof: '', createdMs: 0 };

  constructor(options: FleetOptions) {
    this.options = options;
  }

  /** The record of the tenant's move, as far as this replica knows. */
  recordOf(tenantId: number | undefined): MoveRecord | undefined {
    const state = this.options.state();
    return state === null || tenantId === undefined ? undefined : findMove(state, tenantId);
  }

  /** `TenantMoved`, if this replica knows that another cluster serves the tenant. */
  movedError(tenantId: number | undefined): ErrorReport | undefined {
    const state = this.options.state();
    const problem = state === null || tenantId === undefined ? undefined : movedProblem(state, tenantId);
    return problem && { ...problem, outcome: 'not-applied' };
  }

  /**
   * The moves in which this cluster has stopped serving the tenant, and has not learnt whether the target serves it.
   */
  *releases(): Generator<Release> {
    for (const at = this.options.state()?.moves.ascend(); at?.key !== undefined; at.next()) {
      const { phase, tenantId, move, copy, digest, position, timestamp } = at.value;
      if (phase === 'released' && copy !== null && digest !== null && position !== null && timestamp !== null)
        yield { tenantId, move, copy, digest, position, timestamp };
    }
  }

  get hasLeavingTenant(): boolean {
    const state = this.options.state();
    return state !== null && leavingTenants(state).length > 0;
  }

  /** Whether this cluster serves a tenant that came from another. */
  hasArrived(tenantId: number): boolean {
    const record = this.recordOf(tenantId);
    return record?.phase === 'arrived' || (record?.phase === 'leaving' && record.arrival !== null);
  }

  /** How a client of this node dials another cluster. `isEncrypted` is true if its caller came over TLS. */
  access(isEncrypted: boolean, relayKey?: string): MovedAccess {
    const { config, identity } = this.options;
    return {
      ca: () => {
        const own = identity()?.ca;
        // With a separate peer certificate, trust the public CAs too. Clients may then get a public certificate here,
        // and so also at the other cluster's client port.
        return own === undefined || config.tlsPeerCert === undefined ? own : andPublicAuthorities(own);
      },
      requiresTls: isEncrypted || (config.tlsCert !== undefined && config.tlsMode !== 'allow'),
      headers: () => (relayKey === undefined ? {} : { [proofHeader]: this.sign({ relayKey }) }),
    };
  }

  /**
   * The signed proof that a forwarded request comes from this cluster. It has no relay key, so it cannot open a relay.
   */
  get proof(): string {
    if (Math.abs(Date.now() - this.own.createdMs) > proofMs.used)
      this.own = { proof: this.sign({}), createdMs: Date.now() };
    return this.own.proof;
  }

  /** The claims of the request's sender, if that is a node of a cluster which a move's record names. */
  senderOf({ headers }: Pick<IncomingMessage, 'headers'>): NodeClaims | null {
    const text = headers[proofHeader];
    if (typeof text !== 'string') return null;
    const proof = this.knownProofs.get(text) ?? readProof(text, this.options.identity());
    if (proof === null || !this.accepts(proof)) return null;
    if (this.knownProofs.size >= knownProofsMax) this.knownProofs.clear();
    this.knownProofs.set(text, proof);
    return proof.claims;
  }

  /** Whether a cluster may still be running actions that it began while the tenant was its own. */
  mayActFor(cluster: string, tenantId: number): boolean {
    const record = this.recordOf(tenantId);
    // The tenant has not arrived, so it still belongs to that cluster. Admit the call, which gets `TenantMoved` unless
    // the activation commits first.
    if (record?.cluster === cluster && (record.phase === 'arriving' || record.phase === 'discarded')) return true;
    const arrival = record?.phase === 'arrived' ? record : record?.arrival;
    const sinceMs = Date.now() - (arrival?.timestamp ?? 0) / 1000;
    return arrival?.cluster === cluster && sinceMs < this.options.runMsMax() + proofMs.valid;
  }

  /** Returns a value for `proofHeader` with these claims. */
  sign(claims: Pick<NodeClaims, 'relayKey' | 'report'>): string {
    const { config, identity } = this.options;
    return createProof({ cluster: config.clusterId, expiresAtMs: Date.now() + proofMs.valid, ...claims }, identity());
  }

  private accepts({ claims: { cluster, expiresAtMs }, signer }: NodeProof): boolean {
    const { config } = this.options;
    const leftMs = expiresAtMs - Date.now();
    if (leftMs < 0 || leftMs > 2 * proofMs.valid) return false;
    // A node without authentication believes every caller.
    if (authModeOf(config) === null) return this.endpointsOf(cluster) !== undefined;
    const endpoints = signer === null ? undefined : this.endpointsOf(cluster);
    if (signer === null || endpoints === undefined) return false;
    if (hasName(signer.subjectAltName, clusterUri(cluster))) return true;
    // With `tlsPeerName`, certificates do not name their cluster. Require one that is valid for an endpoint of that
    // cluster instead.
    return config.tlsPeerName !== undefined && endpoints.some((endpoint) => coversUrl(signer, endpoint));
  }

  private endpointsOf(cluster: string): readonly string[] | undefined {
    const naming = (record: MoveRecord | null | undefined): MoveRecord | undefined =>
      record == null ? undefined : record.cluster === cluster ? record : naming(record.arrival);
    let found = naming(this.recordOf(this.examples.get(cluster)));
    for (const at = this.options.state()?.moves.ascend(); found === undefined && at?.key !== undefined; at.next())
      found = naming(at.value);
    if (found !== undefined) this.examples.set(cluster, found.tenantId);
    return found?.endpoints;
  }
}
