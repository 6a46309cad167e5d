import { generateKeyPairSync } from 'node:crypto';

/** Both keys are PEM text. */
export interface SigningKeyPair {
  /** Signs tokens. Keep it off the nodes. */
  readonly privateKey: string;
  /** Goes into the nodes' `authKeys` file. */
  readonly publicKey: string;
}

/** Generates an ECDSA P-256 key pair for `createToken`. */
export function generateSigningKey(): SigningKeyPair {
  return generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
}
