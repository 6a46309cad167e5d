import { readFileSync, rmSync } from 'node:fs';
import { connect } from '@kimberlite/client';
import { loadConfig, startNode } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { joined, neverAborted } from '../../../packages/backup/src/objects/object-store.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { createTable } from '../../support/nodes.ts';
import { faultyStore, startSeaweed } from '../../support/object-store.ts';
import { freeBasePort } from '../../support/ports.ts';
import { weed } from '../../support/programs.ts';
import { until } from '../../support/wait.ts';
import { archiveTo, namesIn, storeAt, type StoreWorkspace, storeWorkspace } from './store-fixture.ts';

const url = 's3://backups/disaster';

/** Starts the nodes in `restored`, and reads the ids of the table. */
async function restoredIds(space: StoreWorkspace): Promise<Set<unknown>> {
  const start = (replica: number) => {
    const loaded = loadConfig({ file: space.path('restored', `node-${replica}.yaml`) });
    if (!loaded.ok) throw new Error(JSON.stringify(loaded.error));
    return startNode({ config: loaded.value.config, journal: { write: () => {} } });
  };
  const nodes = await Promise.all([0, 1, 2].map(start));
  for (const node of nodes) cleanUp(node.stop);
  const read = (name: string): string => readFileSync(space.path('restored', name), 'utf8');
  const endpoints = nodes.map(({ endpoint }) => endpoint);
  const db = await connect({
    endpoints,
    token: read('admin.token'),
    tls: { ca: read('ca.pem') },
    connectTimeoutMs: 30_000,
  });
  cleanUp(() => db.close());
  const ids = new Set<unknown>();
  for await (const row of db.tenant(1).table('t').scan()) ids.add(row['id']);
  return ids;
}

test('an encrypted archive in S3 outlasts an outage, a failover and the loss of every host', async (context) => {
  const starting = startSeaweed(weed.require(context));
  cleanUp(async () => (await starting).stop());
  const [server, cluster] = await Promise.all([starting, clusterForTest({ secure: true })]);
  const proxy = await faultyStore(server);
  const space = storeWorkspace({ ...proxy.env, KIMBERLITE_BACKUP_KEY_FILE: 'backup.key' });
  await space.cli('backup', '--new-key', 'backup.key');
  const db = await cluster.connect(cluster.access);
  const table = await createTable(db);
  const archiver = archiveTo(space, url, cluster.flags);
  await archiver.command.prints('verified the base');

  const written: { readonly id: number; readonly position: number }[] = [];
  let [nextId, isLoading] = [0, true];
  const load = async (): Promise<void> => {
    for (let id = ++nextId; isLoading; id = ++nextId)
      written.push({ id, position: (await table.insert({ id })).position });
  };
  const loading = Promise.allSettled([load(), load(), load()]);
  const write = (count: number): Promise<void> => {
    const wanted = written.length + count;
    return until(`${wanted} rows are written`, () => written.length >= wanted);
  };
  await write(50);
  proxy.fault = () => 'reset';
  await write(50);
  const primary = await cluster.primary();
  await cluster.signal(primary, 'SIGKILL');
  await write(100);
  const { op } = await db.exec({ type: 'Checkpoint' });
  const beforeRecovery = written.length;
  await until('the archiver warns', () => archiver.command.err.includes('is unavailable'));
  proxy.fault = () => 'none';
  await archiver.reaches(op);

  const [{ lastPosition }] = (await space.json('inspect', 'archive', url)).ranges;
  const survivors = cluster.members.filter(({ replica }) => replica !== primary);
  await Promise.all([archiver.command.kill(), ...survivors.map(({ replica }) => cluster.signal(replica, 'SIGKILL'))]);
  isLoading = false;
  await cluster.destroy();
  await loading;
  rmSync(space.path('spool'), { recursive: true });

  const layout = ['--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--base-port', String(await freeBasePort())];
  const { position } = await space.json('restore', url, ...layout, '--out', 'restored');
  expect(position).toBeGreaterThanOrEqual(lastPosition);
  const archived = written.filter((row) => row.position <= position);
  expect(archived.length).toBeGreaterThanOrEqual(beforeRecovery);
  const ids = await restoredIds(space);
  expect(archived.filter(({ id }) => !ids.has(id))).toEqual([]);
  expect(written.filter((row) => row.position > position && ids.has(row.id))).toEqual([]);
  expect(await space.json('verify', url)).toMatchObject({ ok: true, gaps: [] });
  const store = await storeAt(url, proxy.env);
  for (const name of await namesIn(store))
    expect((await joined(store.read(name, neverAborted))).toString('latin1', 0, 21)).toBe('age-encryption.org/v1');
});
