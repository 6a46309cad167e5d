import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { directoryForTest } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { Preload, whyNoPreload } from './preload.ts';

const rows = 3_000;
const timeoutMs = 90_000;
const app = `import { defineFunctions, mutation, query, z } from 'kimberlite/functions';
function sum(tx, count) {
  let total = 0;
  for (let id = 1; id <= count; id++) {
    try {
      total += tx.table('t').get({ id }).n;
    } catch {}
  }
  return total;
}
export default defineFunctions({
  sum: query(z.number(), ({ tx }, count) => sum(tx, count)),
  append: mutation(z.number(), ({ tx }, count) => {
    const text = tx.table('t').get({ id: 0 }).text + ' ' + sum(tx, count);
    tx.table('t').update({ id: 0 }, { text });
    return text;
  }),
});`;

test.skipIf(whyNoPreload() !== null)(
  'calls with thousands of reads from a slow disk finish in order, in one view',
  async () => {
    const preload = new Preload();
    cleanUp(() => preload.remove());
    const functions = join(directoryForTest(), 'app.ts');
    writeFileSync(functions, app);
    const cluster = await clusterForTest({
      settings: { functions, cacheBytes: 65_536, failureTimeoutMs: 1_000 },
      environment: (replica) => preload.environment(replica),
    });
    const db = await cluster.connect({ timeoutMs });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes: 0 });
    await db.tenant(1).createTable('t', { columns: { id: 'int', n: 'int', text: 'text' }, primaryKey: ['id'] });
    const table = db.tenant(1).table('t');
    await table.insert({ id: 0, n: 0, text: 'sums' });
    for (let from = 1; from <= rows; from += 100)
      await table.insertMany(Array.from({ length: 100 }, (_, i) => ({ id: from + i, n: 1, text: 'x'.repeat(8_000) })));
    const primary = await cluster.primary();
    const metric = async (name: string): Promise<number> => {
      const text = await (await fetch(`${cluster.adminUrl(primary)}/metrics`)).text();
      return Number(new RegExp(`^kimberlite_${name} (.+)$`, 'm').exec(text)?.[1]);
    };
    const op = await metric('replica_op');
    await db.exec({ type: 'Checkpoint' });
    await until('the checkpoint is written', async () => (await metric('replica_checkpoint_op')) > op);
    await until(
      'the data is on disk',
      async () => (await metric('cache_changed_bytes')) + (await metric('cache_bytes')) < 1e6,
    );
    const view = await metric('replica_view');
    for (const replica of [0, 1, 2]) preload.set(replica, [{ what: 'slow', call: 'read', file: 'pack-', us: 1_000 }]);

    const api = db.tenant(1).functions();
    const results = await Promise.all([api.append(1), api.append(rows), api.append(2), api.sum(rows)]);
    const texts = ['sums 1', `sums 1 ${rows}`, `sums 1 ${rows} 2`];
    expect(results).toMatchObject([...texts.map((result) => ({ result })), rows]);
    expect(await metric('replica_view')).toBe(view);
    expect(await metric('segment_reads_total')).toBeGreaterThan(2_000);
    expect(await metric('segment_read_seconds_total')).toBeGreaterThan(2);
    expect(await metric('disk_spare_bytes')).toBeLessThan(await metric('disk_free_bytes'));
  },
  180_000,
);
