import type { Database } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

vi.setConfig({ testTimeout: 120_000 });

// The cluster finishes work that is too large for one command, even while no client sends anything.

let cluster: TestCluster;
let db: Database;

beforeAll(async () => {
  cluster = await startCluster();
  db = await cluster.connect();
}, 90_000);
afterAll(() => cluster?.destroy());

test('an index on a table of many rows becomes ready in an idle cluster', async () => {
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  const clinic = db.tenant(1);
  await clinic.createTable('patients', { columns: { id: 'int', name: 'text' }, primaryKey: ['id'] });
  const patients = clinic.table('patients');
  await Promise.all(Array.from({ length: 5_000 }, (_, id) => patients.insert({ id, name: `n${id}` })));
  const created = await clinic.createIndex('patients', 'by_name', { columns: ['name'] });
  expect(created.result).toMatchObject({ state: 'building' });
  const index = async () => (await db.query({ tenantId: 1, table: '$indexes' })).rows[0];
  await until('the index is ready', async () => (await index())?.['state'] === 'ready');
  const found = await patients.query({ where: { name: 'n4999' }, explain: true });
  expect(found).toMatchObject({ rows: [{ id: 4_999 }], plan: { access: 'index' } });
});
