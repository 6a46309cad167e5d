import type { KimberliteError } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { createCluster } from '../../support/cluster.ts';

const timeoutMs = 90_000;
const within = { timeout: timeoutMs, interval: 100 };
/** More schemas than the heap can hold. */
const tenantsMax = 400;
const columns = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`column_${i}`, 'int'] as const));

const startSmall = (config: string) =>
  startCli(['start', '--config', config, '--cache-bytes', String(2 ** 30)], {
    launcher: [process.execPath, '--max-old-space-size=96'],
  });

test('a node refuses growth before its heap runs out, restarts, and recovers', { timeout: 240_000 }, async () => {
  const cluster = await createCluster({ nodes: 1 });
  cleanUp(cluster.destroy);
  const { config, admin } = cluster.member(0);
  const first = startSmall(config);
  const db = await cluster.connect({ connectTimeoutMs: timeoutMs });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('t');
  await table.insertMany([{ id: 0 }, { id: 1 }]);
  const result = (call: Promise<unknown>) =>
    call.then(
      () => 'ok',
      (error: KimberliteError) => error.code,
    );
  let next = 2;
  let tenantId = 1;
  const insert = () => result(table.insert({ id: next++ }, { timeoutMs }));
  const fill = async (): Promise<string | undefined> => {
    while (++tenantId < tenantsMax) {
      const created = db.createTenant({ tenantId, name: `t${tenantId}` }, { timeoutMs });
      const tables = Array.from({ length: 50 }, (_, i) =>
        db.exec({ type: 'CreateTable', tenantId, table: `t${i}`, columns, primaryKey: ['column_0'] }, { timeoutMs }),
      );
      const failure = (await Promise.all([created, ...tables].map(result))).find((code) => code !== 'ok');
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

  for (let id = 2; id < tenantId / 2; id++) await db.exec({ type: 'DeleteTenant', tenantId: id }, { timeoutMs });
  await expect.poll(insert, within).toBe('ok');
});
