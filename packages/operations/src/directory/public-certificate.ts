import { basename } from 'node:path';
import type { CertificatePair } from '@kimberlite/auth/certificates';
import { andPublicAuthorities, type NodeConfig } from '@kimberlite/node';
import type { Endpoints } from '@kimberlite/tooling';
import { certificateFiles, pairName } from './credential-files.ts';
import type { NewFile } from './new-files.ts';

// A node with `tlsPeerCert` shows its clients a certificate that the cluster's CA need not have issued.

/** Also trusts the public CAs if the node has a public certificate. */
export function withPublicAuthorities(endpoints: Endpoints, { tlsPeerCert }: NodeConfig): Endpoints {
  const own = endpoints.tls?.ca;
  if (own === undefined || tlsPeerCert === undefined) return endpoints;
  return { ...endpoints, tls: { ca: () => andPublicAuthorities(own()) } };
}

/**
 * The files of a newly issued key pair. If a node uses its original node-N.pem only for its peers, a new peer pair
 * replaces those files too.
 */
export function reissuedFiles(configs: readonly NodeConfig[], name: string, pair: CertificatePair): readonly NewFile[] {
  const keeping = configs.filter(({ replica, tlsCert = '', tlsPeerCert = '' }) => {
    const original = `${pairName(replica, 'node')}.pem`;
    return name === pairName(replica, 'peer') && basename(tlsPeerCert) === original && basename(tlsCert) !== original;
  });
  // Write the files of `name` last, because a repeated rotation takes them as proof that every copy has been written.
  return [...keeping.map(({ replica }) => pairName(replica, 'node')), name].flatMap((each) =>
    certificateFiles(each, pair),
  );
}
