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

export type RotationKind = 'ca' | 'signing-key';

/** The folder that exists during a rotation, and its files. It also receives the files that the rotation replaces. */
export function rotationFiles(
  kind: RotationKind,
): Readonly<Record<'folder' | 'newKey' | 'newPublic' | 'oldPublic', string>> {
  const folder = `rotating-${kind}`;
  return { folder, newKey: `${folder}/new-key.pem`, newPublic: `${folder}/new.pem`, oldPublic: `${folder}/old.pem` };
}

export const adminSubject = 'admin';
export const adminTokenDays = 30;

/** Names that every node certificate includes, so that a node can be reached on its own host or through a tunnel. */
export const loopbackHosts = ['localhost', '127.0.0.1', '::1'] as const;

/**
 * A name for a new CA. It must be unique, because a trust store holds two CAs during a rotation and finds them by name.
 */
export const newAuthorityName = (): string => `Kimberlite CA ${randomBytes(4).toString('hex')}`;

/** Issues a certificate from a CA that the user may have supplied. */
export const issueNodeCertificate = (options: CertificateOptions): Promise<CertificatePair> =>
  issueCertificate(options).catch((error: unknown) => {
    if (!(error instanceof UnsupportedKeyError)) throw error;
    throw fail('AuthorityInvalid', error.message, 'Use a P-256, P-384 or RSA key.');
  });

/** Names a node's certificate, or its separate one for peers, for `certificateFiles`. */
export const pairName = (replica: number, role: 'node' | 'peer'): string =>
  role === 'peer' ? `node-${replica}-peer` : `node-${replica}`;

export const certificateFiles = (name: string, { cert, key }: CertificatePair): readonly NewFile[] => [
  { name: `${name}-key.pem`, text: key, isSecret: true },
  { name: `${name}.pem`, text: cert, isSecret: false },
];

export const signingKeyFiles = ({ privateKey, publicKey }: SigningKeyPair): readonly NewFile[] => [
  { name: fileNames.signingKey, text: privateKey, isSecret: true },
  { name: fileNames.authKeys, text: publicKey, isSecret: false },
];

export async function adminTokenFile(key: string, cluster: string, days = adminTokenDays): Promise<NewFile> {
  const ttlMs = days * dayMs;
  const token = await createToken({
    key,
    role: 'admin',
    tenantId: 'all',
    subject: adminSubject,
    audience: cluster,
    ttlMs,
  });
  return { name: fileNames.adminToken, text: `${token}\n`, isSecret: true };
}

/** The configuration keys that turn on TLS and tokens. Paths are relative to the configuration file. */
export const securityKeys = (replica: number): Readonly<Record<string, string>> => ({
  tlsCert: `node-${replica}.pem`,
  tlsKey: `node-${replica}-key.pem`,
  tlsCa: fileNames.ca,
  authKeys: fileNames.authKeys,
});
