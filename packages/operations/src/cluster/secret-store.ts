import { randomBytes } from 'node:crypto';
import { formatSecrets, parseSecrets, problemOfSecrets, type Secrets, type SecretValues } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import type { NewFile } from '../directory/new-files.ts';

/** The file of secrets. It lies in the cluster's directory, and beside each host's node.yaml. */
export const secretsName = 'secrets.env';

export const generateSecret = (): string => randomBytes(32).toString('base64url');

/** Gives each change a new salt, so that a digest does not even reveal that a former value is back. */
export const withNewSalt = (values: SecretValues): Secrets => ({ values, salt: randomBytes(16).toString('hex') });

export const secretsFileOf = (secrets: Secrets): NewFile => ({
  name: secretsName,
  text: formatSecrets(secrets),
  isSecret: true,
});

/** Reads and validates the secrets file in the cluster's directory. A missing file means that there are no secrets. */
export function readSecrets(directory: Pick<ClusterDirectory, 'file' | 'has' | 'read'>): Secrets {
  const { values, salt, badLine } = parseSecrets(directory.has(secretsName) ? directory.read(secretsName) : '');
  const problem = badLine === null ? problemOfSecrets(values) : `line ${badLine} is not NAME="value"`;
  if (problem === null) return { values, salt };
  const fix = 'Correct it. Or move it away, and `kimberlite cluster up` fetches it from the hosts.';
  throw fail('ConfigInvalid', `${directory.file(secretsName)} cannot be used: ${problem}.`, fix);
}

export const changedNames = (before: SecretValues, after: SecretValues): readonly string[] =>
  [...new Set([...before.keys(), ...after.keys()])].filter((name) => before.get(name) !== after.get(name)).sort();

/** Applies edits to the secrets. A null value removes that name. */
export function edited(values: SecretValues, edits: Iterable<readonly [string, string | null]>): SecretValues {
  const result = new Map(values);
  for (const [name, value] of edits) {
    if (value === null) result.delete(name);
    else result.set(name, value);
  }
  return result;
}
