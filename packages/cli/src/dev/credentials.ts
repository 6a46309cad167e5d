import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { generateSigningKey } from '@kimberlite/auth';
import { createAuthority } from '@kimberlite/auth/certificates';
import {
  adminTokenFile,
  certificateFiles,
  fileNames,
  issueNodeCertificate,
  loopbackHosts,
  newAuthorityName,
  type NewFile,
  readAuthority,
  readSigningKey,
  signingKeyFiles,
  writeNewFiles,
} from '@kimberlite/operations';
import { CliFailure, fail } from '@kimberlite/tooling';
import type { DevCluster } from './layout.ts';

/** What `dev` needs to query its own secure nodes. */
export interface DevCredentials {
  readonly ca: string;
  readonly token: string;
}

/**
 * Keeps the CA and the signing key, so that clients and their tokens survive a restart. Reissues the node
 * certificates and the admin token, so that expiry or revocation cannot lock the developer out.
 */
export async function prepareCredentials(directory: string, cluster: DevCluster): Promise<DevCredentials> {
  const path = (name: string): string => join(directory, name);
  const lacks = (...names: string[]): boolean => !names.map(path).every(existsSync);
  const replace = (files: readonly NewFile[]): void => {
    for (const { name } of files) rmSync(path(name), { force: true });
    writeNewFiles(directory, files);
  };
  const { ca, caKey, signingKey, authKeys } = fileNames;
  if (lacks(ca, caKey)) replace(certificateFiles('ca', await createAuthority({ name: newAuthorityName() })));
  if (lacks(signingKey, authKeys)) replace(signingKeyFiles(generateSigningKey()));
  const authority = replaceable(() => readAuthority(path(ca), path(caKey)));
  const key = replaceable(() => readSigningKey(path(signingKey)));
  for (let replica = 0; replica < cluster.nodes; replica++) {
    const pair = await issueNodeCertificate({ authority, cluster: cluster.clusterId, hosts: loopbackHosts });
    replace(certificateFiles(`node-${replica}`, pair));
  }
  const token = await adminTokenFile(key, cluster.clusterId);
  replace([token]);
  return { ca: authority.cert, token: token.text.trim() };
}

/**
 * Runs `read` on a key file. If that fails, replaces the error's advice with "delete the file", because `dev` generates
 * missing keys.
 */
function replaceable<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error;
    const [problem = ''] = error.message.split('\n');
    throw fail(error.report.code, problem, 'Delete that file and start again to get a new one. The data is kept.');
  }
}
