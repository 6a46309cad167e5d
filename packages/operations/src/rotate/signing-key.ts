import { createPublicKey } from 'node:crypto';
import { generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import { isSignedBy } from '@kimberlite/auth/verifier';
import { fail } from '@kimberlite/tooling';
import { isArchivedByUp } from '../cluster/own-archive.ts';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import { adminSubject, adminTokenFile, fileNames } from '../directory/credential-files.ts';
import { readable } from '../directory/directory-login.ts';
import { readSigningKey } from '../directory/read-keys.ts';
import { type Bundle, type Entry, keyFingerprint } from './bundle.ts';
import { oldTokensInUse } from './old-tokens.ts';
import type { Credential } from './rotation.ts';

const { adminToken, authKeys, signingKey } = fileNames;

const adminTokenIn = (directory: ClusterDirectory): string =>
  readable([adminToken], (name) => directory.read(name).trim())[0] ?? '';

/**
 * Finds the trusted public key that the rotation replaces: the one that matches signing-key.pem. If that file is lost,
 * it picks the key that signed admin.token, or the only trusted key.
 */
async function findOld(directory: ClusterDirectory, { entries }: Bundle): Promise<readonly Entry[]> {
  const [own] = readable([signingKey], (name) => keyFingerprint(readSigningKey(directory.file(name))));
  const matching = entries.filter(({ fingerprint }) => fingerprint === own);
  if (matching.length > 0) return matching;
  for (const entry of entries) {
    if (entries.length === 1 || (await isSignedBy(adminTokenIn(directory), createPublicKey(entry.pem)))) return [entry];
  }
  throw fail(
    'KeyInvalid',
    `Neither ${signingKey} nor ${adminToken} shows which of the ${entries.length} keys in ${authKeys} to replace.`,
    `Save any token of that key as ${adminToken}. It may have expired.`,
  );
}

export const signingKeyCredential = (directory: ClusterDirectory): Credential => ({
  kind: 'signing-key',
  noun: 'signing key',
  bundleName: authKeys,
  keyName: signingKey,
  fingerprint: keyFingerprint,
  loadedBy: ({ tokenKeys }) => tokenKeys,
  create: async () => {
    const { privateKey, publicKey } = generateSigningKey();
    return { privateKey, publicPem: publicKey };
  },
  findOld: (bundle) => findOld(directory, bundle),
  reissue: async ({ names }) => [await adminTokenFile(directory.read(names.newKey), directory.clusterId)],
  reissuedFor: () => [],
  lacksReissued: () => false,
  objections: (rotation, members) => {
    const issuedAtMs = readUnverifiedToken(adminTokenIn(directory))?.issuedAtMs ?? 0;
    return oldTokensInUse(members, rotation, { subject: adminSubject, agoMs: Date.now() - issuedAtMs });
  },
  texts: {
    1: { done: `${authKeys} now holds the old public key and a new one.`, todo: [] },
    2: {
      done: `${signingKey} is now the new key, and has signed a new ${adminToken}. Both keys' tokens work.`,
      todo: [
        `Copy ${signingKey} to each backend that creates tokens, and ${adminToken} over its other copies.`,
        'A node whose authSigningKey is that file needs the new one too.',
        'In the edition 0.6, that signs users out unless sign-in has its own secret; see docs/guides/sign-in.md.',
        `Give every other application${isArchivedByUp(directory) ? '' : ', and the archiver,'} a new token from \`kimberlite token create\`.`,
        'An open connection keeps its old token, so restart them, or pass --cut-off in step 3. Prometheus needs no token.',
      ],
    },
    3: {
      done: `${authKeys} no longer holds the old key.`,
      todo: ["A node that loads it refuses the old key's tokens, and closes their connections."],
    },
  },
});
