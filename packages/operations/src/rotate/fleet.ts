import { createPublicKey } from 'node:crypto';
import { fail } from '@kimberlite/tooling';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import { rotationFiles } from '../directory/credential-files.ts';
import { readAuthority, readSigningKey } from '../directory/read-keys.ts';
import type { Credential, Rotation } from './rotation.ts';

/** The key that a cluster is rotating to, or else the one that it uses. */
function newestKey({ kind, keyName, bundleName }: Credential, fleet: ClusterDirectory) {
  const { folder, newKey, newPublic } = rotationFiles(kind);
  const [key, bundle] = fleet.has(folder) ? [newKey, newPublic] : [keyName, bundleName];
  if (kind === 'ca') {
    const authority = readAuthority(fleet.file(bundle), fleet.file(key));
    if (authority.intermediates === '') return { privateKey: authority.key, publicPem: authority.cert };
    const fix = 'Follow the three steps in docs/operations/security.md by hand.';
    throw fail('AuthorityInvalid', `The CA in ${fleet.path} is not a root.`, fix);
  }
  const privateKey = readSigningKey(fleet.file(key));
  return { privateKey, publicPem: createPublicKey(privateKey).export({ type: 'spki', format: 'pem' }).toString() };
}

/** Makes a rotation adopt another cluster's newest key instead of creating one. */
export function fleetCredential(rotation: Rotation, fleet: ClusterDirectory): Credential {
  const { credential } = rotation;
  const { noun, kind } = credential;
  const key = newestKey(credential, fleet);
  const adopted = credential.fingerprint(key.publicPem);
  if (rotation.hasBegun && !rotation.newFingerprints.includes(adopted)) {
    const problem = `This cluster is rotating to another ${noun} than that of ${fleet.path}.`;
    throw fail('KeyInvalid', problem, 'Finish that rotation without --fleet, and then start one with it.');
  }
  return {
    ...credential,
    create: async () => key,
    findOld: async (bundle, members) => {
      const old = await credential.findOld(bundle, members);
      // Refuse if the adopted key is already in use. It would count as the old one, and step 3 would remove the only
      // trusted key.
      if (old.every(({ fingerprint }) => fingerprint !== adopted)) return old;
      const fix = `To replace it, first run \`kimberlite rotate ${kind}\` there.`;
      throw fail('KeyInvalid', `This cluster already uses the ${noun} of ${fleet.path}.`, fix);
    },
  };
}
