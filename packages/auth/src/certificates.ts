import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { clusterUri } from '@kimberlite/base';

/** A certificate and its private key, as PEM text. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateOptions {
  readonly authority: CertificatePair;
  /** The id of the cluster whose peers accept the certificate. */
  readonly cluster: string;
  /** DNS names and IP addresses, without brackets. */
  readonly hosts: readonly string[];
  /** URI names besides the cluster's. */
  readonly uris?: readonly string[] | undefined;
  /** Days of validity, counted from `notBefore` if that is given, otherwise from now. @default 730 */
  readonly days?: number | undefined;
  /** @default an hour ago */
  readonly notBefore?: Date | undefined;
}

/** The CA's key is not a P-256, P-384 or RSA key. */
export class UnsupportedKeyError extends Error {
  override readonly name = 'UnsupportedKeyError';
}

export const authorityDaysDefault = 3650;
/** Apple's platforms refuse server certificates that last over 825 days, even from a private CA. */
export const certificateDaysDefault = 730;
export const dayMs = 86_400_000;
/** How far a certificate's start is backdated, so that a host whose clock is behind accepts it. */
const backdateMs = 3_600_000;
/** The longest common name that X.509 allows. */
const commonNameLengthMax = 64;

const p256 = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const algorithmByKeyKind = new Map<string, webcrypto.EcKeyImportParams | webcrypto.RsaHashedImportParams>([
  ['prime256v1', p256],
  ['secp384r1', { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' }],
  ['rsa', { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }],
]);

/** The library is slow to load and patches `Reflect`, so only commands that issue certificates load it. */
const loadX509 = (): Promise<typeof import('./x509.ts')> => import('./x509.ts');

const generateKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(p256, true, ['sign', 'verify']);

const pairOf = (cert: string, key: webcrypto.CryptoKey): CertificatePair => ({
  cert: `${cert.trimEnd()}\n`,
  key: KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString(),
});

const validity = (days: number, notBefore?: Date): { notBefore: Date; notAfter: Date } => ({
  notBefore: notBefore ?? new Date(Date.now() - backdateMs),
  notAfter: new Date((notBefore?.getTime() ?? Date.now()) + days * dayMs),
});

/** Creates a self-signed root CA. */
export async function createAuthority(options: {
  readonly name: string;
  readonly days?: number | undefined;
}): Promise<CertificatePair> {
  const x509 = await loadX509();
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [options.name.slice(0, commonNameLengthMax)] }],
    ...validity(options.days ?? authorityDaysDefault),
    keys,
    signingAlgorithm: p256,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return pairOf(certificate.toString('pem'), keys.privateKey);
}

async function signerOf(pem: string) {
  const key = createPrivateKey(pem);
  const kind = key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown';
  const signingAlgorithm = algorithmByKeyKind.get(kind);
  if (signingAlgorithm === undefined) {
    throw new UnsupportedKeyError(`The CA has an unsupported ${kind} key.`);
  }
  const der = key.export({ type: 'pkcs8', format: 'der' });
  const signingKey = await webcrypto.subtle.importKey('pkcs8', der, signingAlgorithm, false, ['sign']);
  return { signingAlgorithm, signingKey };
}

/** Issues a node certificate, valid on the client, admin and peer ports. */
export async function issueCertificate(options: CertificateOptions): Promise<CertificatePair> {
  const { authority, cluster, hosts, uris = [], days = certificateDaysDefault, notBefore } = options;
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(authority.cert);
  const issuerKeyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const keys = await generateKeys();
  const names = [...new Set(hosts)].map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const urls = [...new Set([clusterUri(cluster), ...uris])].map((value) => ({ type: 'url', value }) as const);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: ['Kimberlite node'] }],
    issuer: issuer.subjectName,
    ...validity(days, notBefore),
    ...(await signerOf(authority.key)),
    publicKey: keys.publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension([...names, ...urls]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(issuerKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerKeyId)]),
    ],
  });
  return pairOf(certificate.toString('pem'), keys.privateKey);
}
