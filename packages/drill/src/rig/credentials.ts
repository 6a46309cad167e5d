import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ClusterAccess } from '../cluster-access.ts';
import { runCli } from './run-cli.ts';

/** What the nodes and clients of a secure cluster need. */
export interface Credentials {
  /** The directory that `init` wrote. */
  readonly directory: string;
  /** Configuration keys of every node. The nodes share a host name, and therefore a certificate. */
  readonly settings: Readonly<Record<string, string>>;
  readonly access: ClusterAccess;
  /** The same access as CLI flags. */
  readonly flags: readonly string[];
}

/** Signs a token with the key that `init` wrote to `directory`. */
export async function createToken(bin: string, directory: string, grant: readonly string[]): Promise<string> {
  const key = resolve(directory, 'signing-key.pem');
  return (await runCli(bin, ['token', 'create', '--key', key, '--ttl', '30d', ...grant])).trim();
}

/**
 * Creates a CA, a certificate, a signing key and an admin token below `directory`, as an operator would. With `fleet`,
 * it reuses that CA and signing key.
 */
export async function createCredentials(
  bin: string,
  directory: string,
  clusterId: string,
  fleet: Credentials | null,
): Promise<Credentials> {
  const out = resolve(directory, 'credentials');
  const flags = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--cluster-id', clusterId, '--out', out];
  await runCli(bin, ['init', ...flags, ...(fleet === null ? [] : ['--fleet', fleet.directory])]);
  const file = (name: string): string => resolve(out, name);
  // Replace the token from `init`. It names one cluster, so its clients could not follow a tenant to another cluster.
  const token = await createToken(bin, out, ['--role', 'admin', '--subject', 'admin']);
  writeFileSync(file('admin.token'), token);
  return {
    directory: out,
    settings: {
      tlsCert: file('node-0.pem'),
      tlsKey: file('node-0-key.pem'),
      tlsCa: file('ca.pem'),
      authKeys: file('auth-keys.pem'),
    },
    access: { token: () => token, tls: { ca: () => readFileSync(file('ca.pem'), 'utf8') } },
    flags: ['--ca', file('ca.pem'), '--token-file', file('admin.token')],
  };
}
