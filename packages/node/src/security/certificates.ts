import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { clusterUri, err, ok } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import { hasName } from '@kimberlite/node-base/certificate-name';
import type { NodeConfig } from '../config/config.ts';
import { advertisedUrls } from '../network/node-addresses.ts';
import type { LoadedCertificate, LoadedTls } from './loaded-credentials.ts';
import type { FileSource } from './reloading-files.ts';

/** A node's validated certificates. */
export interface Certificates {
  /** For the client and admin ports. */
  readonly server: SecureContextOptions;
  readonly peer: SecureContextOptions;
  /** The `peer` options as a ready-made context for outgoing connections. */
  readonly dialContext: SecureContext;
  /** The validity of the certificate that expires first, including the CA's, in milliseconds since 1970. */
  readonly validity: Validity;
  /** The validity of the CA that the peer certificate leads to. */
  readonly authorityValidity: Validity;
  /** The advertised host names that the server certificate is not valid for. */
  readonly uncoveredHosts: readonly string[];
  readonly loaded: LoadedTls;
  /** For proofs to other clusters: the peer certificate with its intermediates and key, and `tlsCa`. */
  readonly identity: { readonly chain: Chain; readonly key: KeyObject; readonly trusted: Chain; readonly ca: string };
}

interface Validity {
  readonly fromMs: number;
  readonly toMs: number;
}

interface PemFile {
  readonly path: string;
  readonly text: string;
}

type Chain = readonly [leaf: X509Certificate, ...issuers: X509Certificate[]];

export const peerNameOf = ({ tlsPeerName, clusterId }: NodeConfig): string => tlsPeerName ?? clusterUri(clusterId);

/** The extended key usages for TLS servers and TLS clients. A node is both to its peers. */
const peerUsages = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

const validityOf = ({ validFrom, validTo }: X509Certificate): Validity => ({
  fromMs: Date.parse(validFrom),
  toMs: Date.parse(validTo),
});

function isCurrent(certificate: X509Certificate): boolean {
  const { fromMs, toMs } = validityOf(certificate);
  return fromMs <= Date.now() && Date.now() < toMs;
}

function parseCertificates({ path, text }: PemFile): Chain {
  try {
    const [first = '', ...rest] = text.match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g) ?? [];
    return [new X509Certificate(first), ...rest.map((pem) => new X509Certificate(pem))];
  } catch {
    throw new Error(`${path} is not a complete certificate in PEM format; copy or convert it again`);
  }
}

function parseChain(certificate: PemFile, key: PemFile): Chain {
  const chain = parseCertificates(certificate);
  const [leaf] = chain;
  let matches: boolean;
  try {
    matches = leaf.checkPrivateKey(createPrivateKey(key.text));
  } catch {
    throw new Error(`${key.path} is not an unencrypted private key in PEM format; copy or convert it again`);
  }
  if (!matches) throw new Error(`${key.path} is not the key of ${certificate.path}; replace both files`);
  if (isCurrent(leaf)) return chain;
  throw new Error(
    `${certificate.path} is valid only from ${leaf.validFrom} to ${leaf.validTo}; renew it, or correct the clock`,
  );
}

/** The certificates from `certificate` up to a root, or null. OpenSSL does the real check in each handshake. */
function pathToRoot(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
  trusted: Chain,
): readonly X509Certificate[] | null {
  if (trusted.includes(certificate) && certificate.issuer === certificate.subject) return [certificate];
  for (const issuer of candidates) {
    if (!isCurrent(issuer) || !certificate.checkIssued(issuer) || !certificate.verify(issuer.publicKey)) continue;
    const rest = pathToRoot(
      issuer,
      candidates.filter((other) => other !== issuer),
      trusted,
    );
    if (rest !== null) return [certificate, ...rest];
  }
  return null;
}

/**
 * Whether a certificate is current, and issued by a CA in `tlsCa` or by an intermediate of this node's own certificate.
 */
export function isTrusted(leaf: X509Certificate, { chain, trusted }: Certificates['identity']): boolean {
  return isCurrent(leaf) && pathToRoot(leaf, [...trusted, ...chain.slice(1)], trusted) !== null;
}

/** Whether a certificate is valid for the host of a URL. */
export function coversUrl(leaf: X509Certificate, url: string): boolean {
  return URL.canParse(url) && covers(leaf, hostOf(url));
}

const hostOf = (url: string): string => new URL(url).hostname.replace(/^\[|\]$/g, '');

const covers = (leaf: X509Certificate, host: string): boolean =>
  (isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host)) !== undefined;

/** Refuses a certificate that peers would refuse, before it can cut this node off. */
function checkPeerCertificate(file: PemFile, key: PemFile, ca: PemFile, name: string): readonly X509Certificate[] {
  const [leaf, ...intermediates] = parseChain(file, key);
  if (!hasName(leaf.subjectAltName, name)) {
    throw new Error(`${file.path} lacks the alternative name ${name}; issue it for this cluster, or set tlsPeerName`);
  }
  if (leaf.keyUsage !== undefined && !peerUsages.every((usage) => leaf.keyUsage.includes(usage))) {
    throw new Error(`${file.path} cannot be used between peers; issue it for both serverAuth and clientAuth`);
  }
  const trusted = parseCertificates(ca);
  const path = pathToRoot(leaf, [...trusted, ...intermediates], trusted);
  if (path !== null) return path;
  throw new Error(`${file.path} is not issued by an unexpired root CA in ${ca.path}; add its CA on every node first`);
}

function uncoveredHostsOf(leaf: X509Certificate, config: NodeConfig): readonly string[] {
  const { endpoint, adminUrl } = advertisedUrls(config, config);
  const hosts = new Set([endpoint, adminUrl].map(hostOf));
  return [...hosts].filter((host) => !covers(leaf, host));
}

function describeChain(role: LoadedCertificate['role'], file: PemFile, key: PemFile, ca: PemFile): LoadedCertificate {
  const [leaf, ...intermediates] = parseCertificates(file);
  const trusted = parseCertificates(ca);
  const root = pathToRoot(leaf, [...trusted, ...intermediates], trusted)?.at(-1)?.fingerprint256 ?? null;
  return { role, path: file.path, keyPath: key.path, pem: leaf.toString(), root };
}

/** The node's certificate files, or null without TLS. */
export function certificateSource(config: NodeConfig): FileSource<Certificates> | null {
  const { tlsCert, tlsKey, tlsCa } = config;
  if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) return null;
  const { tlsPeerCert = tlsCert, tlsPeerKey = tlsKey } = config;
  const paths = [...new Set([tlsCert, tlsKey, tlsCa, tlsPeerCert, tlsPeerKey])];

  const load = (file: (path: string) => PemFile): Certificates => {
    const [leaf] = parseChain(file(tlsCert), file(tlsKey));
    const peerPath = checkPeerCertificate(file(tlsPeerCert), file(tlsPeerKey), file(tlsCa), peerNameOf(config));
    const server = { cert: file(tlsCert).text, key: file(tlsKey).text, minVersion: 'TLSv1.2' } as const;
    const ca = file(tlsCa).text;
    const peer = { cert: file(tlsPeerCert).text, key: file(tlsPeerKey).text, ca, minVersion: 'TLSv1.3' } as const;
    // Throws on whatever else OpenSSL refuses, such as a short key.
    createSecureContext(server);
    const validity = [leaf, ...peerPath].map(validityOf).reduce((a, b) => (a.toMs <= b.toMs ? a : b));
    const authorityValidity = validityOf(peerPath.at(-1) ?? leaf);
    const uncoveredHosts = uncoveredHostsOf(leaf, config);
    const certificates = [describeChain('node', file(tlsCert), file(tlsKey), file(tlsCa))];
    if (tlsPeerCert !== tlsCert)
      certificates.push(describeChain('peer', file(tlsPeerCert), file(tlsPeerKey), file(tlsCa)));
    const fingerprints = parseCertificates(file(tlsCa)).map(({ fingerprint256 }) => fingerprint256);
    const loaded = { authorities: { path: tlsCa, fingerprints }, certificates };
    const [chain, trusted] = [parseCertificates(file(tlsPeerCert)), parseCertificates(file(tlsCa))];
    const identity = { chain, trusted, ca, key: createPrivateKey(peer.key) };
    return {
      server,
      peer,
      dialContext: createSecureContext(peer),
      validity,
      authorityValidity,
      uncoveredHosts,
      loaded,
      identity,
    };
  };

  const parse: FileSource<Certificates>['parse'] = (texts, previous) => {
    try {
      const loaded = load((path) => ({ path, text: texts[paths.indexOf(path)] ?? '' }));
      const lost = loaded.uncoveredHosts.find((host) => previous?.uncoveredHosts.includes(host) === false);
      return lost === undefined ? ok(loaded) : err(`${tlsCert} is not valid for ${lost}; issue it with that host name`);
    } catch (error) {
      return err(errorMessage(error));
    }
  };
  return { name: 'TLS certificates', paths, parse };
}
