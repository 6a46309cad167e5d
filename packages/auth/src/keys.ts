import { createHash, createPublicKey, type KeyObject } from 'node:crypto';
import { err, ok, type Result } from '@kimberlite/base';
import { z } from 'zod';
import { algorithmsOf, supportedKeys } from './algorithms.ts';
import { quote } from './quote.ts';

const fingerprints = new WeakMap<KeyObject, string>();

/**
 * The SHA-256 of a public key, in hex. Compare keys by it: `KeyObject.equals` on different key types can make Node fail
 * its next, unrelated OpenSSL call.
 */
export function fingerprintOf(key: KeyObject): string {
  let fingerprint = fingerprints.get(key);
  if (fingerprint === undefined) {
    fingerprint = createHash('sha256')
      .update(key.export({ type: 'spki', format: 'der' }))
      .digest('hex');
    fingerprints.set(key, fingerprint);
  }
  return fingerprint;
}

/** Parses a file of PEM public keys. The error completes a sentence that starts with the file's name. */
export function parsePublicKeys(pem: string): Result<readonly KeyObject[], string> {
  if (pem.includes('PRIVATE KEY')) return err('contains a private key; give nodes only the public key');
  const blocks = pem.split(/(?=-----BEGIN )/).filter((block) => block.startsWith('-----BEGIN '));
  if (blocks.length === 0) return err('contains no PEM public key; use the auth-keys.pem that `kimberlite init` wrote');
  const keys: KeyObject[] = [];
  for (const block of blocks) {
    try {
      keys.push(createPublicKey(block));
    } catch {
      return err(`has a damaged key (number ${keys.length + 1}); copy the file again`);
    }
  }
  return keys.every((key) => algorithmsOf(key).length > 0) ? ok(keys) : err(`has an unsupported key; ${supportedKeys}`);
}

/** A signing key of an identity provider. */
export interface ProviderKey {
  readonly id: string | undefined;
  readonly algorithms: readonly string[];
  readonly key: KeyObject;
}

const keySet = z.object({ keys: z.array(z.unknown()) });
const discovery = z.object({ jwks_uri: z.string() });
/**
 * A key that may verify tokens. One with the private part `d` is refused, because anyone who can fetch the key set
 * could sign with it.
 */
const signingKey = z.looseObject({
  kid: z.string().optional(),
  alg: z.string().optional(),
  use: z.literal('sig').optional(),
  key_ops: z
    .array(z.string())
    .refine((operations) => operations.includes('verify'))
    .optional(),
  d: z.never().optional(),
});

function providerKeyOf(entry: unknown): ProviderKey | null {
  try {
    const jwk = signingKey.parse(entry);
    const key = createPublicKey({ key: jwk as object, format: 'jwk' } as Parameters<typeof createPublicKey>[0]);
    const algorithms = algorithmsOf(key).filter((name) => name === (jwk.alg ?? name));
    return algorithms.length === 0 ? null : { id: jwk.kid, algorithms, key };
  } catch {
    return null;
  }
}

/** Parses a JSON Web Key Set. It skips the keys that cannot verify a token, such as encryption keys. */
export function parseKeySet(text: string): Result<readonly ProviderKey[], string> {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return err('the response is not JSON');
  }
  const entries = keySet.safeParse(json).data?.keys;
  if (entries !== undefined) return ok(entries.flatMap((entry) => providerKeyOf(entry) ?? []));
  const url = discovery.safeParse(json).data?.jwks_uri;
  return err(`the response is not a JSON Web Key Set${url === undefined ? '' : `; its jwks_uri is ${quote(url)}`}`);
}
