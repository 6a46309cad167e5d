import { writeFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { run } from './harness.ts';
import { init } from './init-directory.ts';

const restoreCluster = vi.hoisted(() => vi.fn());
vi.mock('../src/restore/restore-cluster.ts', () => ({ restoreCluster }));

test("a restore uses the directory's bucket settings although a survivor's data is named first", async () => {
  const directory = directoryForTest();
  const cluster = await init(directory, 'a');
  await run(['backup', '--new-key', 'a/backup.key'], { directory });
  writeFileSync(cluster.file('cluster.yaml'), 'hosts: [db-0, db-1, db-2]\nbackup: s3://backups/app');
  writeFileSync(cluster.file('backup-store.json'), '{"AWS_ACCESS_KEY_ID":"id"}');
  const sources = ['node-0', `s3://backups/app/${cluster.clusterId}`];
  await run(['restore', ...sources, '--cluster', 'a', '--hosts', 'db-0,db-1,db-2', '--out', 'b'], { directory });
  expect(restoreCluster.mock.lastCall.at(-1).access.env).toMatchObject({ AWS_ACCESS_KEY_ID: 'id' });
});
