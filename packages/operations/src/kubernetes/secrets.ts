import { join } from 'node:path';
import { createToken } from '@kimberlite/auth';
import { dayMs } from '@kimberlite/auth/certificates';
import type { NodeConfig } from '@kimberlite/node';
import { fail, readAuthorities, UsageFailure } from '@kimberlite/tooling';
import { configOfFile } from '../directory/config-file.ts';
import { fileNames } from '../directory/credential-files.ts';
import { readCredential, readSigningKey } from '../directory/read-keys.ts';
import { configFile, configuredIn, keyPairFiles, manual, type Permit, permitFile, permits } from './pod-files.ts';

export interface SecretsOptions extends Partial<Readonly<Record<Permit, readonly number[]>>> {
  /** Whether to add a new token for the archiver. */
  readonly archiver?: boolean;
  /** The file with the roots of a cert-manager issuer, which then supplies the nodes' certificates. */
  readonly issuerCa?: string;
}

export interface Secret {
  readonly apiVersion: 'v1';
  readonly kind: 'Secret';
  readonly metadata: { readonly name: string; readonly namespace: string };
  /**
   * The files' contents in base64, by name. `stringData` is not used, because `kubectl apply` would then keep keys that
   * a later run leaves out.
   */
  readonly data: Readonly<Record<string, string>>;
}

type Files = readonly (readonly [name: string, text: string])[];

/**
 * The lifetime of a token that allows a pod to recover or join. It is long enough to replace the pod and fetch the
 * state, and short enough that a forgotten token soon expires.
 */
const permitTtlMs = 3_600_000;
const archiverTtlMs = 730 * dayMs;

/** The secrets of the cluster in a directory that `init` wrote. None holds the CA's key or the signing key. */
export async function secretsOf(directory: string, options: SecretsOptions): Promise<readonly Secret[]> {
  const { issuerCa } = options;
  const path = (name: string): string => join(directory, name);
  const read = (name: string): Files[number] => [name, readCredential(path(name))];
  const first = configOfFile(path(configFile(0)));
  const { release, namespace } = placeOf(first, 0);
  const secret = (name: string, files: Files): Secret => {
    const data = Object.fromEntries(files.map(([key, text]) => [key, Buffer.from(text).toString('base64')]));
    return { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, data };
  };
  const token = (subject: string, ttlMs: number): Promise<string> => {
    const key = readSigningKey(path(fileNames.signingKey));
    return createToken({ key, role: 'admin', tenantId: 'all', subject, audience: first.clusterId, ttlMs });
  };

  const nodes = configuredIn(directory);
  checkPermits(nodes, options);
  const ca = readAuthorities({ source: 'the CA file', path: issuerCa ?? path(fileNames.ca) });
  const secrets = [secret(release, [[fileNames.ca, ca], read(fileNames.authKeys)])];
  for (const replica of nodes) {
    placeOf(configOfFile(path(configFile(replica))), replica, `${release}-${replica}.${release}.${namespace}.svc`);
    const files = [configFile(replica), ...(issuerCa === undefined ? keyPairFiles(replica) : [])].map(read);
    for (const permit of permits.filter((name) => options[name]?.includes(replica)))
      files.push([permitFile(replica, permit), await token(permit, permitTtlMs)]);
    secrets.push(secret(`${release}-node-${replica}`, files));
  }
  if (options.archiver === true)
    secrets.push(secret(`${release}-archiver`, [['token', await token('archiver', archiverTtlMs)]]));
  return secrets;
}

function checkPermits(nodes: readonly number[], options: SecretsOptions): void {
  for (const permit of permits) {
    const unknown = options[permit]?.find((replica) => !nodes.includes(replica));
    if (unknown === undefined) continue;
    throw new UsageFailure(
      `--${permit} names replica ${unknown}, but ${configFile(unknown)} does not exist. \`kimberlite member init\` writes a new node's files.`,
    );
  }
}

/** The release and namespace in a node's host name, which must be that of its pod. */
function placeOf(config: NodeConfig, replica: number, expected?: string): { release: string; namespace: string } {
  const host = config.replicas[config.replica]?.host ?? '';
  const [, release, index, namespace] = /^([a-z0-9-]+)-(\d)\.\1\.([a-z0-9-]+)\.svc(\.|$)/.exec(host) ?? [];
  const isOwn = config.replica === replica && Number(index) === replica && host.startsWith(expected ?? '');
  if (release !== undefined && namespace !== undefined && isOwn) return { release, namespace };
  throw fail(
    'ConfigInvalid',
    `${configFile(replica)} describes replica ${config.replica} on ${host}, but its pod is ${expected ?? 'RELEASE-0.RELEASE.NAMESPACE.svc'}.`,
    `Create the files with the pods' host names; see ${manual}#install.`,
  );
}
