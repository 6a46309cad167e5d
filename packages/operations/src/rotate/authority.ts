import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createAuthority } from '@kimberlite/auth/certificates';
import type { LoadedCertificate } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { isArchivedByUp } from '../cluster/own-archive.ts';
import { namesOfCertificates } from '../directory/certificate-names.ts';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import { fileNames, issueNodeCertificate, newAuthorityName, pairName } from '../directory/credential-files.ts';
import { readable } from '../directory/directory-login.ts';
import type { NewFile } from '../directory/new-files.ts';
import { reissuedFiles } from '../directory/public-certificate.ts';
import { readAuthority } from '../directory/read-keys.ts';
import { certificateFingerprint } from './bundle.ts';
import type { Member } from './members.ts';
import type { Credential, Rotation } from './rotation.ts';

/** The member's certificates that the old CA issued. A public certificate for clients is not among them. */
function outdated({ oldFingerprints }: Rotation, { tls }: Member): readonly LoadedCertificate[] {
  return tls?.certificates.filter(({ root }) => root !== null && oldFingerprints.includes(root)) ?? [];
}

const certificatesIn = (directory: ClusterDirectory, name: string): readonly X509Certificate[] =>
  readable([name], () => new X509Certificate(directory.read(name)));

const isKeyOf = (directory: ClusterDirectory, name: string, certificate: X509Certificate): boolean =>
  readable([name], () =>
    certificate.checkPrivateKey(createPrivateKey({ key: directory.read(name), passphrase: '' })),
  ).includes(true);

/**
 * Whether the directory has this certificate from the new CA, with its matching key. An interrupted run may have
 * written only the key.
 */
function isReissued({ directory, names }: Rotation, pair: string): boolean {
  const authority = new X509Certificate(directory.read(names.newPublic));
  return certificatesIn(directory, `${pair}.pem`).some(
    (leaf) => leaf.checkIssued(authority) && isKeyOf(directory, `${pair}-key.pem`, leaf),
  );
}

/** For each key pair that must be reissued, the old certificates whose names the new one must carry. */
function toReissue(rotation: Rotation, members: readonly Member[]): ReadonlyMap<string, readonly X509Certificate[]> {
  const { directory } = rotation;
  const pairs = new Map<string, readonly X509Certificate[]>();
  for (const member of members) {
    for (const { role, pem } of outdated(rotation, member)) {
      const pair = pairName(member.replica, role);
      // Also keep the names in the directory's certificate, which may include an address that the member is about to
      // move to.
      pairs.set(pair, [new X509Certificate(pem), ...certificatesIn(directory, `${pair}.pem`)]);
    }
  }
  // Also reissue the certificates of non-members, so that a node that `member init` has prepared can still join.
  for (const { replica, tlsPeerCert } of directory.configs) {
    const pair = pairName(replica, tlsPeerCert === undefined ? 'node' : 'peer');
    const own = certificatesIn(directory, `${pair}.pem`);
    if (own.length > 0 && !members.some((member) => member.replica === replica)) pairs.set(pair, own);
  }
  return new Map([...pairs].filter(([pair]) => !isReissued(rotation, pair)));
}

async function reissue(rotation: Rotation, members: readonly Member[]): Promise<readonly NewFile[]> {
  const { directory, names } = rotation;
  const authority = readAuthority(directory.file(names.newPublic), directory.file(names.newKey));
  const files = [...toReissue(rotation, members)].map(async ([pair, earlier]) => {
    const options = { authority, cluster: directory.clusterId, ...namesOfCertificates(earlier) };
    return reissuedFiles(directory.configs, pair, await issueNodeCertificate(options));
  });
  return (await Promise.all(files)).flat();
}

const clientsOf = (directory: ClusterDirectory): string =>
  isArchivedByUp(directory) ? 'every client and Prometheus' : 'every client, Prometheus and the archiver';

export const authorityCredential = (directory: ClusterDirectory): Credential => ({
  kind: 'ca',
  noun: 'CA',
  bundleName: fileNames.ca,
  keyName: fileNames.caKey,
  fingerprint: certificateFingerprint,
  loadedBy: ({ tls }) => tls && { ...tls.authorities, problem: tls.problem },
  create: async () => {
    const { cert, key } = await createAuthority({ name: newAuthorityName() });
    return { privateKey: key, publicPem: cert };
  },
  findOld: async ({ entries }, members) => {
    // The last of a member's certificates is the one for its peers.
    const roots = members.map(({ tls }) => tls?.certificates.at(-1)?.root);
    const old = entries.filter(
      ({ pem, fingerprint }) =>
        roots.includes(fingerprint) || isKeyOf(directory, fileNames.caKey, new X509Certificate(pem)),
    );
    if (old.length > 0) return old;
    throw fail(
      'AuthorityInvalid',
      `No CA in ${fileNames.ca} issued the nodes' certificates.`,
      'Copy it back from a node.',
    );
  },
  reissue,
  reissuedFor: (rotation, member) =>
    outdated(rotation, member).flatMap(({ role, path, keyPath }) => {
      const { replica, host } = member;
      const pair = pairName(replica, role);
      return [
        { replica, host, file: `${pair}.pem`, path },
        { replica, host, file: `${pair}-key.pem`, path: keyPath },
      ];
    }),
  lacksReissued: (rotation, members) => toReissue(rotation, members).size > 0,
  objections: () => [],
  texts: {
    1: {
      done: `${fileNames.ca} now holds the old CA and a new one.`,
      todo: [
        `Also copy ${fileNames.ca} to ${clientsOf(directory)}. After step 2, they cannot connect without it.`,
        'Restart the programs that read it only once. The CLI and the archiver reread it.',
      ],
    },
    2: {
      done: `the new CA has issued the nodes' certificates, and ${fileNames.caKey} is its key.`,
      todo: [
        `A node that has loaded them is reachable only with the ${fileNames.ca} of step 1. Check ${clientsOf(directory)} first.`,
      ],
    },
    3: {
      done: `${fileNames.ca} no longer holds the old CA.`,
      todo: [
        `Also copy ${fileNames.ca} to ${clientsOf(directory)}.`,
        'If a key was exposed, then restart the nodes one at a time, to end the connections that it opened.',
      ],
    },
  },
});
