import { createPublicKey } from 'node:crypto';
import { existsSync } from 'node:fs';
import { createToken, readUnverifiedToken } from '@kimberlite/auth';
import { dayMs } from '@kimberlite/auth/certificates';
import { TokenVerifier } from '@kimberlite/auth/verifier';
import { generateKeyFile, parseKeyFile, resolveStore } from '@kimberlite/backup';
import { fail, reportOf } from '@kimberlite/tooling';
import { fileNames } from '../directory/credential-files.ts';
import { readCredential } from '../directory/read-keys.ts';
import { readFile } from '../hosts/index.ts';
import { archiveFiles, readStoreVariables, storeFile, type StoreVariables } from './archive-access.ts';
import { archiverPaths, installerOf } from './archiver-files.ts';
import type { Cluster } from './model.ts';

const tokenTtlMs = 730 * dayMs;

const roleAdvice = "To use the hosts' own roles instead, add --backup-credentials host-role.";

/**
 * Copies the backup key back from a host if the cluster's directory has lost it. A new key could not read the archive.
 */
export async function recoverKey({ directory, members, isNew, messages }: Cluster): Promise<void> {
  const name = archiveFiles.key;
  for (const member of isNew ? [] : members) {
    if (directory.has(name) || member.facts === null || (await installerOf(member.host)) !== 'up') continue;
    const text = await readFile(member.host, archiverPaths.key);
    if (text === undefined) continue;
    messages.warn(`warning: ${directory.file(name)} is missing, so it is copied from ${member.name}.`);
    directory.write({ name, text, isSecret: true });
  }
}

export async function prepareKey(cluster: Cluster): Promise<void> {
  const { directory } = cluster;
  const name = archiveFiles.key;
  await recoverKey(cluster);
  if (!directory.has(name)) directory.write({ name, text: (await generateKeyFile()).text, isSecret: true });
  await parseKeyFile(directory.file(name), Buffer.from(directory.read(name)));
}

async function variablesOfWorkstation(env: Cluster['env'], needsKey: boolean): Promise<StoreVariables> {
  const fix = `Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a lasting key that is limited to the bucket. ${roleAdvice}`;
  const { region, endpoint, key } = await resolveStore(env, needsKey).catch((error: unknown) => {
    const { code, message } = reportOf(error);
    throw code === 'StoreEndpoint' ? error : fail('StoreCredentials', message.split('\n')[0] ?? '', fix);
  });
  if (key?.isTemporary === true)
    throw fail(
      'StoreCredentials',
      "This machine's AWS credentials are temporary, so the backups would stop when they expire.",
      fix,
    );
  if (endpoint !== undefined && /^(localhost|127\.[\d.]+|\[::1\])$/.test(new URL(endpoint).hostname))
    throw fail(
      'StoreEndpoint',
      `The hosts cannot reach the store at ${endpoint}.`,
      'Set AWS_ENDPOINT_URL to an address that they can reach.',
    );
  return {
    ...(key !== null && { AWS_ACCESS_KEY_ID: key.id, AWS_SECRET_ACCESS_KEY: key.secret }),
    AWS_REGION: region,
    ...(endpoint !== undefined && { AWS_ENDPOINT_URL: endpoint }),
    ...(env['KIMBERLITE_S3_VIRTUAL_HOSTS']?.trim() === 'true' && { KIMBERLITE_S3_VIRTUAL_HOSTS: 'true' }),
  };
}

/**
 * Saves the store's settings from this machine's environment, but only if they are missing or a renewal is requested.
 * Running `up` from a shell with other variables thus changes nothing.
 */
export async function prepareStore({ directory, spec, requests, env }: Cluster): Promise<void> {
  const needsKey = spec.backup?.credentials !== 'host-role';
  const keep = (name: string, text: string): void => {
    if (!directory.has(name) || directory.read(name) !== text) directory.write({ name, text, isSecret: true });
  };
  const keepVariables = (variables: StoreVariables): void => keep(archiveFiles.store, storeFile(variables).text);
  if (directory.has(archiveFiles.store) && requests.renewBackupCredentials !== true) {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, ...place } = readStoreVariables(directory);
    if (!needsKey) return keepVariables(place);
    if (id !== undefined && secret !== undefined) return;
  }
  const variables = await variablesOfWorkstation(env, needsKey);
  const ca = env['NODE_EXTRA_CA_CERTS'];
  if (ca && existsSync(ca) && /^https:/i.test(variables.AWS_ENDPOINT_URL ?? ''))
    keep(archiveFiles.storeCa, readCredential(ca));
  keepVariables(variables);
}

async function isCurrent(token: string, key: string, { clusterId, nowMs }: Cluster): Promise<boolean> {
  const caller = readUnverifiedToken(token);
  if (caller?.role !== 'admin' || caller.expiresAtMs - nowMs < tokenTtlMs / 2) return false;
  const verifier = new TokenVerifier({
    cluster: clusterId,
    audience: undefined,
    provider: undefined,
    keys: () => [createPublicKey(key)],
  });
  return (await verifier.verify(token)).ok;
}

/** Renews the token after half of its life, a rotation of the signing key, or a restore. */
export async function prepareToken(cluster: Cluster): Promise<void> {
  const { directory, clusterId } = cluster;
  const name = archiveFiles.token;
  const key = directory.read(fileNames.signingKey);
  if (directory.has(name) && (await isCurrent(directory.read(name).trim(), key, cluster))) return;
  const token = await createToken({
    key,
    role: 'admin',
    tenantId: 'all',
    subject: 'archiver',
    audience: clusterId,
    ttlMs: tokenTtlMs,
  });
  directory.write({ name, text: `${token}\n`, isSecret: true });
}
