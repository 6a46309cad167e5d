import { certificateDaysDefault, dayMs } from '@kimberlite/auth/certificates';
import type { NodeConfig } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { namesOfConfig } from '../directory/certificate-names.ts';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import {
  adminTokenFile,
  fileNames,
  issueNodeCertificate,
  loopbackHosts,
  pairName,
} from '../directory/credential-files.ts';
import { readable } from '../directory/directory-login.ts';
import type { NewFile } from '../directory/new-files.ts';
import { reissuedFiles } from '../directory/public-certificate.ts';
import { readAuthority, readSigningKey } from '../directory/read-keys.ts';

/** The token is left on a node's host, so it lasts only long enough to set the node up. */
const setupTokenDays = 1;

/** The node's key and certificate. If clients get a certificate of their own, these are only for its peers. */
export async function memberCertificate(directory: ClusterDirectory, config: NodeConfig): Promise<readonly NewFile[]> {
  if (!directory.has(fileNames.caKey)) {
    const message = `${directory.path} has no ${fileNames.caKey} to sign a certificate with.`;
    throw fail('CannotRead', message, 'Put it back. If it is lost, run `kimberlite rotate ca` first.');
  }
  const authority = readAuthority(directory.file(fileNames.ca), directory.file(fileNames.caKey));
  const days = Math.min(certificateDaysDefault, (authority.expiresAtMs - Date.now()) / dayMs);
  const { hosts, uris } = namesOfConfig(config);
  const { cert, key } = await issueNodeCertificate({
    authority,
    cluster: config.clusterId,
    hosts: [...hosts, ...loopbackHosts],
    uris,
    days,
  });
  const name = pairName(config.replica, config.tlsPeerCert === undefined ? 'node' : 'peer');
  return reissuedFiles([config], name, { cert: cert + authority.intermediates, key });
}

/** An admin token for `member add` or `recover` on the node's host. Null without the signing key. */
export async function setupToken(directory: ClusterDirectory, replica: number): Promise<NewFile | null> {
  const [key] = readable([fileNames.signingKey], (name) => readSigningKey(directory.file(name)));
  if (key === undefined) return null;
  return { ...(await adminTokenFile(key, directory.clusterId, setupTokenDays)), name: `node-${replica}.token` };
}
