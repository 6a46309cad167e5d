import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateSigningKey } from '@kimberlite/auth';
import { CliFailure } from '@kimberlite/tooling';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { archiveAccessOf, readStoreVariables } from '../src/cluster/archive-access.ts';
import { prepareKey, prepareStore, prepareToken } from '../src/cluster/archiver-credentials.ts';
import { archiverSettings } from '../src/cluster/archiver-files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { signingKeyFiles } from '../src/directory/credential-files.ts';

// Nothing here sends a request.
const noFiles = { AWS_CONFIG_FILE: '/nonexistent', AWS_SHARED_CREDENTIALS_FILE: '/nonexistent' };
const place = { AWS_REGION: 'north', AWS_ENDPOINT_URL: 'http://store.invalid' };
const variables = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hush', ...place };
const env = { ...noFiles, ...variables };

function newCluster() {
  const directory = new DraftDirectory(directoryForTest());
  directory.write(...signingKeyFiles(generateSigningKey()), { name: 'ca.pem', text: '', isSecret: false });
  const spec = { backup: { to: 's3://backups/app' } };
  return { directory, spec, env, clusterId: 'a'.repeat(32), requests: {}, members: [], nowMs: Date.now() };
}

test("the store's settings change only on request, whatever the shell has", async () => {
  const cluster = newCluster();
  const other = { ...env, AWS_SECRET_ACCESS_KEY: 'other', AWS_ENDPOINT_URL_S3: 'http://other.invalid' };
  await prepareStore(cluster);
  await prepareStore({ ...cluster, env: other });
  const access = archiveAccessOf(cluster.directory, 's3://backups/app/', 'c', other);
  expect(access).toMatchObject({ location: 's3://backups/app/c', env: variables });
  expect(JSON.stringify(access.env)).not.toContain('other');
  await prepareStore({ ...cluster, env: other, requests: { renewBackupCredentials: true } });
  expect(readStoreVariables(cluster.directory).AWS_SECRET_ACCESS_KEY).toBe('other');
});

test('a profile is resolved, because the hosts lack its files', async () => {
  const cluster = newCluster();
  const file = join(cluster.directory.path, 'profiles');
  writeFileSync(
    file,
    '[work]\naws_access_key_id=id\naws_secret_access_key=hush\nregion=north\nendpoint_url=http://store.invalid\n',
  );
  await prepareStore({ ...cluster, env: { ...noFiles, AWS_SHARED_CREDENTIALS_FILE: file, AWS_PROFILE: 'work' } });
  expect(readStoreVariables(cluster.directory)).toEqual(variables);
});

test.each([
  [{ AWS_SESSION_TOKEN: 'session' }, 'are temporary'],
  [{ AWS_SECRET_ACCESS_KEY: '' }, 'Only one of'],
  [{ AWS_ENDPOINT_URL: 'http://localhost:9000' }, 'cannot reach'],
])('%o is refused', async (change, text) => {
  await expect(prepareStore({ ...newCluster(), env: { ...env, ...change } })).rejects.toThrow(text);
});

test("with the hosts' roles, neither the directory nor a host keeps the access key", async () => {
  const cluster = newCluster();
  for (const prepare of [prepareStore, prepareKey, prepareToken]) await prepare(cluster);
  const files = () => JSON.stringify(archiverSettings(cluster, { name: 'db-0', spec: {} }, cluster.spec.backup));
  expect([files().includes('hush'), files().includes('METADATA')]).toEqual([true, false]);
  cluster.spec.backup.credentials = 'host-role';
  await prepareStore(cluster);
  expect(readStoreVariables(cluster.directory)).toEqual(place);
  expect([files().includes('hush'), files().includes('METADATA')]).toEqual([false, true]);
});

test('every cut or changed byte of the settings is read or refused, without quoting the secret', () => {
  const { directory } = newCluster();
  const whole = JSON.stringify(variables);
  for (let at = 0; at < whole.length; at++) {
    for (const rest of ['', ...['', '"', '\\n', '\0', '[', '1'].map((each) => each + whole.slice(at + 1))]) {
      directory.write({ name: 'backup-store.json', text: whole.slice(0, at) + rest, isSecret: true });
      let outcome: unknown;
      try {
        outcome = Object.values(readStoreVariables(directory)).every((value) => /^\S+$/.test(value));
      } catch (error) {
        outcome = error instanceof CliFailure && !error.message.includes('hush');
      }
      expect(outcome).toBe(true);
    }
  }
});

test('the token is renewed after a year, a restore or a new signing key, and otherwise kept', async () => {
  const cluster = newCluster();
  const renews = async (change = {}): Promise<boolean> => {
    cluster.directory.save();
    await prepareToken({ ...cluster, ...change });
    return cluster.directory.changed.includes('archiver.token');
  };
  const after = (days: number) => ({ nowMs: cluster.nowMs + days * 86_400_000 });
  expect([await renews(), await renews(after(364)), await renews(after(366))]).toEqual([true, false, true]);
  cluster.directory.write(...signingKeyFiles(generateSigningKey()));
  expect([await renews(), await renews(), await renews({ clusterId: 'b'.repeat(32) })]).toEqual([true, false, true]);
});
