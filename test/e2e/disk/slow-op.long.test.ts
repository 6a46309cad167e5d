import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';
import { Preload, whyNoPreload } from './preload.ts';

test.skipIf(whyNoPreload() !== null).each([
  ['keeps its view', false],
  ['is replaced if it hangs', true],
])(
  'under TLS, a primary in an op of many seconds %s',
  async (_, hangs) => {
    const preload = new Preload();
    cleanUp(() => preload.remove());
    const cluster = await clusterForTest({
      secure: true,
      settings: { cacheBytes: 65_536, failureTimeoutMs: 1_000 },
      environment: (replica) => preload.environment(replica),
    });
    const db = await cluster.connect({ ...cluster.access, timeoutMs: 90_000 });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 0 });
    await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
    const table = db.tenant(1).table('t');
    for (const from of [0, 100])
      await table.insertMany(Array.from({ length: 100 }, (_, i) => ({ id: 2 * (from + i), text: 'x'.repeat(8_000) })));
    const metric = (replica: number, name: string) => cluster.metric(replica, `kimberlite_${name}`);
    const op = await metric(await cluster.primary(), 'replica_op');
    await db.exec({ type: 'Checkpoint' });
    for (const replica of [0, 1, 2]) {
      await until('the checkpoint is written', async () => (await metric(replica, 'replica_checkpoint_op')) > op);
      const inMemory = async () =>
        (await metric(replica, 'cache_changed_bytes')) + (await metric(replica, 'cache_bytes'));
      await until('the data is on disk', async () => (await inMemory()) < 200_000);
    }
    const primary = await cluster.primary();
    const readsTake = (ms: number) =>
      preload.set(primary, [{ what: 'slow', call: 'read', file: 'pack-', us: ms * 1000 }]);
    const backup = (primary + 1) % 3;
    const view = await metric(backup, 'replica_view');

    readsTake(250);
    // A write of few rows is not rehearsed, so each of its reads blocks the node.
    const slowOp = table.insertMany(Array.from({ length: 36 }, (_row, i) => ({ id: 1 + 10 * i, text: '' })));
    if (hangs) await sleep(1_500).then(() => readsTake(600_000));
    await slowOp;
    readsTake(0);
    await table.insert({ id: -1, text: '' });

    expect((await metric(backup, 'replica_view')) > view).toBe(hangs);
    if (hangs) return;
    expect(await metric(primary, 'segment_read_seconds_total')).toBeGreaterThan(5);
    expect(cluster.log(backup)).not.toContain('lost the connection');
  },
  180_000,
);
