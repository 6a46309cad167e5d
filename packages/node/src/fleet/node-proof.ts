import { type KeyObject, sign, verify, X509Certificate } from 'node:crypto';
import { isHex128 } from '@kimberlite/base';
import { z } from 'zod';
import { type Certificates, isTrusted } from '../security/certificates.ts';

// How a node proves to another cluster which cluster it belongs to. The client port asks for no certificates and may be
// behind a proxy, so the node signs its claims with the key of its peer certificate, and sends them in a header.
//
// The target of a move accepts the proof if a record in `$moves` names that cluster, and the certificate comes from a
// trusted CA and identifies that cluster. It then trusts the old node to identify visitors. It also trusts it to
// identify the callers of the moved tenant's actions, until about five minutes after the module's longest timeout has
// passed.

/**
 * Describes the point at which the source cluster of a move stopped serving (released) a tenant. The target activates
 * its copy with the same fields.
 */
const releaseSchema = z.object({
  tenantId: z.int().positive(),
  move: z.string(),
  copy: z.int(),
  digest: z.string(),
  position: z.int(),
  timestamp: z.int(),
});

/**
 * The phase of a tenant's move that the sender's cluster has committed. `to` is the id of the cluster that may act on
 * the report.
 */
const reportSchema = z.object({
  phase: z.enum(['released', 'arrived', 'discarded']),
  to: z.string(),
  release: releaseSchema,
});

export type Release = z.output<typeof releaseSchema>;
export type SwitchReport = z.output<typeof reportSchema>;

const claimsSchema = z.object({
  cluster: z.string().refine(isHex128),
  expiresAtMs: z.int(),
  /**
   * Set if the connection carries calls on behalf of other callers: the secret prefix of the tokens that name them (see
   * relay.ts).
   */
  relayKey: z.string().refine(isHex128).optional(),
  /**
   * The state of a move. Set when two clusters complete it by themselves, because `kimberlite tenant move` was
   * interrupted.
   */
  report: reportSchema.optional(),
});

export type NodeClaims = z.output<typeof claimsSchema>;

export interface NodeProof {
  readonly claims: NodeClaims;
  /** Null unless a trusted certificate has signed the claims. */
  readonly signer: X509Certificate | null;
}

type Identity = Certificates['identity'];

/**
 * The bytes that a proof signs. The key also serves TLS, so the prefix ensures that the signature cannot be reused in a
 * handshake.
 */
const signedBytes = (claims: Buffer): Buffer => Buffer.concat([Buffer.from('kimberlite node proof\n'), claims]);
const hashFor = ({ asymmetricKeyType }: KeyObject): string | null =>
  asymmetricKeyType?.startsWith('ed') ? null : 'sha256';

/** Signs the node's claims with its TLS key. A node without TLS sends them unsigned. */
export function createProof(claims: NodeClaims, identity: Identity | undefined): string {
  const json = Buffer.from(JSON.stringify(claims));
  const signed = identity ? [identity.chain[0].raw, sign(hashFor(identity.key), signedBytes(json), identity.key)] : [];
  return [json, ...signed].map((part) => part.toString('base64url')).join('.');
}

/**
 * Parses a proof and checks its signature. Returns null if the text is malformed. The caller must check the expiry and
 * the signer's names.
 */
export function readProof(text: string, identity: Identity | undefined): NodeProof | null {
  const [json, certificate, signature] = text.split('.', 3).map((part) => Buffer.from(part, 'base64url'));
  try {
    const claims = claimsSchema.parse(JSON.parse(String(json)));
    if (!json || !certificate || !signature || !identity) return { claims, signer: null };
    const leaf = new X509Certificate(certificate);
    const isValid =
      isTrusted(leaf, identity) && verify(hashFor(leaf.publicKey), signedBytes(json), leaf.publicKey, signature);
    return { claims, signer: isValid ? leaf : null };
  } catch {
    return null;
  }
}
