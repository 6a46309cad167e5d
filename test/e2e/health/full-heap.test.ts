import type { KimberliteError } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { createCluster } from '../../support/cluster.ts';

const timeoutMs = 90_000;
const within = { timeout: timeoutMs, interval: 100 };
/** More projection groups than the heap can hold. */
const rowsMax = 200_000;

const startSmall = (config: string) =>
  startCli(['start', '--config', config], { launcher: [process.execPath, '--max-old-space-size=96'] });

test('a node refuses growth before its heap runs out, restarts, and recovers', { timeout: 240_000 }, async () => {
  const cluster = await createCluster({ nodes: 1 });
  cleanUp(cluster.destroy);
  const { config, admin } = cluster.member(0);
  const first = startSmall(config);
  const db = await cluster.connect({ connectTimeoutMs: timeoutMs });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  const aggregates = { n: 'count', least: { min: 'id' }, most: { max: 'id' } } as const;
  await db.exec({ type: 'CreateProjection', tenantId: 1, table: 't', projection: 'p', groupBy: ['id'], aggregates });
  const table = db.tenant(1).table('t');
  const result = (call: Promise<unknown>) =>
    call.then(
      () => 'ok',
      (error: KimberliteError) => error.code,
    );
  let next = 0;
  const insert = () => result(table.insert({ id: next++ }, { timeoutMs }));
  const fill = async (): Promise<string | undefined> => {
    for (let rows = 0; rows < rowsMax; rows += 1000) {
      const failure = (await Promise.all(Array.from({ length: 1000 }, insert))).find((code) => code !== 'ok');
      if (failure !== undefined) return failure;
    }
    return undefined;
  };

  expect(await fill()).toBe('QuotaExceeded');
  const [, deleted] = await Promise.all([insert(), result(table.delete({ id: 0 }, { timeoutMs })), insert()]);
  expect(deleted).toBe('ok');
  const metrics = await (await fetch(`http://127.0.0.1:${admin}/metrics`)).text();
  expect(metrics).toContain('kimberlite_warning{code="budget-exceeds-heap"} 1');
  expect(metrics).toMatch(/^kimberlite_heap_refusals_total [1-9]/m);

  await db.exec({ type: 'Checkpoint' }, { timeoutMs });
  await expect.poll(async () => (await cluster.status(0))?.checkpoint, within).toBeGreaterThan(0);
  await first.kill();
  startSmall(config);
  expect(await table.get({ id: 1 }, { timeoutMs })).toMatchObject({ id: 1 });
  expect(await fill()).toBe('QuotaExceeded');

  await Promise.all(Array.from({ length: Math.floor(next / 5) }, (_, i) => table.delete({ id: i + 1 }, { timeoutMs })));
  await expect.poll(insert, within).toBe('ok');
});
