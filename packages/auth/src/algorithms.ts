import type { KeyObject } from 'node:crypto';

const rsaBitsMin = 2048;
const byKeyKind: Readonly<Record<string, readonly string[]>> = {
  prime256v1: ['ES256'],
  secp384r1: ['ES384'],
  secp521r1: ['ES512'],
  ed25519: ['EdDSA', 'Ed25519'],
  rsa: ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
};

/** Only public-key algorithms: a node that could verify with a shared secret could also sign. */
export const algorithms: readonly string[] = Object.values(byKeyKind).flat();

export const supportedKeys = `use P-256, P-384, P-521, Ed25519, or RSA with at least ${rsaBitsMin} bits`;

/** The JWS algorithms that work with a key, the preferred one first. Empty if the key is unsupported. */
export function algorithmsOf({ asymmetricKeyType, asymmetricKeyDetails = {} }: KeyObject): readonly string[] {
  const { namedCurve, modulusLength = rsaBitsMin } = asymmetricKeyDetails;
  return modulusLength < rsaBitsMin ? [] : (byKeyKind[namedCurve ?? asymmetricKeyType ?? ''] ?? []);
}
