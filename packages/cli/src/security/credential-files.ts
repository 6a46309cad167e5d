import { randomBytes } from 'node:crypto';
import { createToken, type SigningKeyPair } from '@kimberlite/auth';
import {
  type CertificateOptions,
  type CertificatePair,
  dayMs,
  issueCertificate,
  UnsupportedKeyError,
} from '@kimberlite/auth/certificates';
import { fail } from '@kimberlite/tooling';
import type { NewFile } from './new-files.ts';

/** The names shared by `init`, `dev --secure`, `cert` and `token`. */
export const fileNames = {
  ca: 'ca.pem',
  caKey: 'ca-key.pem',
  signingKey: 'signing-key.pem',
  authKeys: 'auth-keys.pem',
  adminToken: 'admin.token',
} as const;

export const adminTokenDays = 30;

/** In every node certificate, so that a node can be reached on its own host or through a tunnel. */
export const loopbackHosts = ['localhost', '127.0.0.1', '::1'] as const;

/** Unique, because a trust store holds two CAs during a rotation and finds them by name. */
export const newAuthorityName = (): string => `Kimberlite CA ${randomBytes(4).toString('hex')}`;

/** Issues a certificate from a CA that the user may have supplied. */
export const issueNodeCertificate = (options: CertificateOptions): Promise<CertificatePair> =>
  issueCertificate(options).catch((error: unknown) => {
    if (!(error instanceof UnsupportedKeyError)) throw error;
    throw fail('AuthorityInvalid', error.message, 'Use a P-256, P-384 or RSA key.');
  });

export const certificateFiles = (name: string, { cert, key }: CertificatePair): readonly NewFile[] => [
  { name: `${name}-key.pem`, text: key, isSecret: true },
  { name: `${name}.pem`, text: cert, isSecret: false },
];

export const signingKeyFiles = ({ privateKey, publicKey }: SigningKeyPair): readonly NewFile[] => [
  { name: fileNames.signingKey, text: privateKey, isSecret: true },
  { name: fileNames.authKeys, text: publicKey, isSecret: false },
];

export async function adminTokenFile(key: string, cluster: string): Promise<NewFile> {
  const ttlMs = adminTokenDays * dayMs;
  const token = await createToken({ key, role: 'admin', tenantId: 'all', subject: 'admin', audience: cluster, ttlMs });
  return { name: fileNames.adminToken, text: `${token}\n`, isSecret: true };
}

/** The configuration keys that turn on TLS and tokens. Paths are relative to the configuration file. */
export const securityKeys = (replica: number): Readonly<Record<string, string>> => ({
  tlsCert: `node-${replica}.pem`,
  tlsKey: `node-${replica}-key.pem`,
  tlsCa: fileNames.ca,
  authKeys: fileNames.authKeys,
});
