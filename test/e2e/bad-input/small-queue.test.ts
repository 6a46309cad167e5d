import { expect, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';

// The replies exceed the queue together, so the node must produce them as the client reads.
test('a client whose replies exceed clientQueueBytes together stays connected', async () => {
  const settings = { clientQueueBytes: 8_388_608 };
  const cluster = await clusterForTest({ nodes: 1, settings });
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('blobs', { columns: { id: 'int', value: 'text' }, primaryKey: ['id'] });
  const blobs = db.tenant(1).table('blobs');
  await Promise.all(Array.from({ length: 10 }, (_, id) => blobs.insert({ id, value: 'x'.repeat(100_000) })));
  // A megabyte each.
  const answers = await Promise.all(Array.from({ length: 15 }, () => blobs.query()));
  expect(answers.map(({ rows }) => rows.length)).toEqual(Array(15).fill(10));
  expect(cluster.logTail(0, 1000)).not.toContain('is not reading its replies');
});
