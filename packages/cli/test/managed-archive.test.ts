import { writeFileSync } from 'node:fs';
import { ClusterDirectory } from '@kimberlite/operations';
import { authorityCredential, signingKeyCredential } from '@kimberlite/operations/rotate';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { init } from './init-directory.ts';

test('a rotation asks to update the archiver only if `cluster up` does not', async () => {
  const cluster = await init(directoryForTest(), 'a');
  const directory = new ClusterDirectory(cluster.file('.'));
  const asks = () =>
    [authorityCredential, signingKeyCredential].map((credential) =>
      credential(directory).texts[2].todo.join().includes('archiver'),
    );
  writeFileSync(cluster.file('cluster.yaml'), 'hosts: [db-0, db-1, db-2]');
  expect(asks()).toEqual([true, true]);
  writeFileSync(cluster.file('backup-store.json'), '{}');
  expect(asks()).toEqual([false, false]);
});
