import type { X509Certificate } from 'node:crypto';
import type { NodeConfig } from '@kimberlite/node';
import { canonicalHost } from './canonical-host.ts';

/** A certificate's alternative names. */
export interface CertificateNames {
  readonly hosts: readonly string[];
  readonly uris: readonly string[];
}

/** Every name under which the node is reached, and the name that its peers require. */
export function namesOfConfig(config: NodeConfig): CertificateNames {
  const { replicas, replica, client, admin, advertisedClient, advertisedAdmin, allowedHosts, tlsPeerName } = config;
  const advertised = [advertisedClient, advertisedAdmin].map((url) => url && new URL(url).hostname);
  const names = [replicas[replica]?.host, client.host, admin.host, ...advertised, ...allowedHosts, tlsPeerName];
  return {
    hosts: names.flatMap((name) => canonicalHost(name ?? '') ?? []),
    uris: tlsPeerName?.includes(':') ? [tlsPeerName] : [],
  };
}

/**
 * The subject alternative names of the certificates. Splitting the list at commas is safe, because Node.js escapes a
 * comma inside a name. It quotes a name that has special characters.
 */
export function namesOfCertificates(certificates: readonly X509Certificate[]): CertificateNames {
  const entries = certificates.flatMap(({ subjectAltName = '' }) => subjectAltName.split(', '));
  const values = (kind: RegExp): readonly string[] =>
    entries
      .filter((entry) => kind.test(entry))
      .map((entry) => entry.replace(kind, ''))
      .map((value) => (value.startsWith('"') ? String(JSON.parse(value)) : value));
  return { hosts: values(/^(DNS|IP Address):/), uris: values(/^URI:/) };
}
