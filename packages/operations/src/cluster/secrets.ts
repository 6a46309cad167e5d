import { isReadAtStart, parseSecrets, type Secrets, secretsDigest } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { fileNames } from '../directory/credential-files.ts';
import { digestOf, layout, readFile } from '../hosts/index.ts';
import type { Cluster, DesiredFile, Effect, Feature, Member, Step } from './model.ts';
import { rowOf } from './quorum.ts';
import { changedElsewhere } from './record.ts';
import { changedNames, readSecrets, secretsFileOf, secretsName, withNewSalt } from './secret-store.ts';
import { withSignInSecret } from './sign-in-secret.ts';
import { isOlder } from './upgrade.ts';

const { secrets: path, user, unit } = layout.node;

export const secretsOn = async ({ host }: Member): Promise<Secrets> => parseSecrets((await readFile(host, path)) ?? '');

/** Whether the node can reload its secrets. One of release 0.5.0 gets them only from systemd, when it starts. */
export const reloadsSecrets = ({ facts }: Member): boolean => facts?.config?.['secretsFile'] !== undefined;

/**
 * The secrets file that a host should have. The difference between `current` and `wanted` decides whether its node must
 * reload or restart.
 */
export function desiredSecrets(member: Member, current: Secrets, wanted: Secrets): DesiredFile {
  const reloads = reloadsSecrets(member);
  const needsRestart = changedNames(current.values, wanted.values).some((name) => !reloads || isReadAtStart(name));
  const effect: Effect = needsRestart ? 'restart' : reloads ? 'reload' : 'none';
  return { path, content: secretsFileOf(wanted).text, group: user, mode: 0o640, unit, effect };
}

/**
 * Before a host's secrets are overwritten, adds a copy of them to retired/ in the cluster's directory, if they may
 * include values that the directory never had.
 */
export function keepUnknownSecrets(cluster: Cluster, { name }: Member, current: Secrets): void {
  const { directory, messages, isNew } = cluster;
  const { values, salt } = readSecrets(directory);
  const names = changedNames(current.values, values).filter((each) => current.values.has(each));
  // `kimberlite env` changes the salt whenever it changes a value. So if the values differ, but the salt is unchanged
  // or missing, the file was edited by hand.
  const isEdited = [salt, ''].includes(current.salt);
  // Also keep a copy during a restore, for which `isNew` is true. Like --overwrite, a restore accepts an outdated
  // directory, which may lack the host's latest secrets.
  if (names.length === 0 || !(isEdited || isNew || changedElsewhere(cluster).length > 0)) return;
  const file = secretsFileOf(current);
  // Salt the digest in the file's name. The name is printed, and an unsalted digest would let a reader test guesses of
  // a secret.
  const copy = `retired/secrets-${digestOf(salt + file.text).slice(0, 12)}.env`;
  directory.write({ ...file, name: copy });
  messages.warn(
    `warning: ${path} on ${name} has its own ${names.join(', ')}, which ${directory.file(secretsName)} replaces. A copy goes to ${directory.file(copy)}.`,
  );
}

/** Reads the secrets from the hosts, for a cluster that was set up by hand or a directory that has lost its file. */
async function fetchSecrets({ members, directory, isNew }: Cluster): Promise<Secrets> {
  const holders = members.filter(({ facts }) => facts?.config != null);
  const [first, ...rest] = await Promise.all(holders.map(secretsOn));
  if (first === undefined && !isNew)
    throw fail(
      'ConfigInvalid',
      `${directory.file(secretsName)} is missing, and no reachable host has a copy.`,
      'Put it back.',
    );
  if (first === undefined) return withNewSalt(new Map());
  const differing = new Set(rest.flatMap(({ values }) => changedNames(first.values, values)));
  if (differing.size === 0) return first;
  throw fail(
    'SecretsDiffer',
    `The hosts' files ${path} differ in ${[...differing].join(', ')}.`,
    `Copy the right one to ${directory.file(secretsName)}. A variable that must differ belongs in a drop-in of ${unit}.`,
  );
}

/** Gives every host the directory's secrets. */
export const secrets: Feature = {
  async prepare(cluster) {
    const { directory, isNew } = cluster;
    const isKept = directory.has(secretsName);
    const found = isKept ? readSecrets(directory) : await fetchSecrets(cluster);
    // Generate a sign-in secret only for a brand-new cluster, recognized by its new CA key. A restored cluster must
    // keep the secret that its users signed in with, even if that was the default.
    const isFounding = isNew && directory.changed.includes(fileNames.caKey);
    const values = isFounding ? withSignInSecret(found.values) : found.values;
    if (values !== found.values || found.salt === '') directory.write(secretsFileOf(withNewSalt(values)));
    else if (!isKept) directory.write(secretsFileOf(found));
  },

  settings: ({ build }) => (isOlder(build.version, '0.6.0') ? {} : { secretsFile: secretsName }),

  async files(cluster, member) {
    const current = await secretsOn(member);
    keepUnknownSecrets(cluster, member, current);
    return [desiredSecrets(member, current, readSecrets(cluster.directory))];
  },

  /**
   * Plans a reload or restart for a node whose file has the right secrets, but which does not use them yet, as after
   * the file was copied by hand.
   */
  plan({ reached, status, directory }) {
    const digest = secretsDigest(readSecrets(directory));
    return reached.flatMap((member): Step[] => {
      const { name, node, replica } = member;
      const row = rowOf(status, replica);
      if ((row?.secretsDigest ?? digest) === digest || node.changed.length > 0 || node.pending !== null) return [];
      if (row?.warnings?.some(({ code }) => code === 'secrets-need-restart'))
        return [
          {
            stage: 'restart',
            title: `${name}: restart the node (${secretsName})`,
            apply: (run) => run.restartNode(member),
          },
        ];
      const files = node.files.filter((file) => file.path === path);
      return [
        {
          stage: 'reload',
          title: `${name}: reload the node (${secretsName})`,
          apply: (run) => run.reloadNode(member, files),
        },
      ];
    });
  },
};
