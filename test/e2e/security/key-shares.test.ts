import { defineFunctions, mutation, z } from '@kimberlite/functions';
import { expect, onTestFinished, test } from 'vitest';
import { SecureCluster } from '../../support/secure-cluster.ts';

test("neither another user nor visitors evict a user's idempotency keys, also after a restart", async () => {
  const cluster = await SecureCluster.format(1);
  onTestFinished(() => cluster.close());
  cluster.functions = defineFunctions({ pay: mutation(z.object({}), () => 'paid', { public: true }) });
  await cluster.restart(0, { publicTenants: ['1'] });
  await cluster.settled();
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'shop' });
  await db.exec({ type: 'SetQuota', tenantId: 1, idempotencyWindow: 12 });
  await db.exec({ type: 'CreateTable', tenantId: 1, table: 'notes', columns: { id: 'int' }, primaryKey: ['id'] });
  const tenantOf = async (subject?: string) =>
    (
      await cluster.connect({ token: subject && (await cluster.token({ role: 'write', tenantId: 1, subject })) })
    ).tenant(1);
  const [ada, bob, visitor] = await Promise.all(['ada', 'bob', undefined].map(tenantOf));
  const write = async (tenant, idempotencyKey: string) => [
    (await tenant.functions().pay({}, { idempotencyKey })).position,
    (await tenant.table('notes').upsert({ id: 1 }, { idempotencyKey })).position,
  ];
  const flood = async (prefix: string) => {
    for (let i = 0; i < 15; i++) await write(bob, prefix + i);
    for (let i = 0; i < 15; i++) await visitor.functions().pay({}, { idempotencyKey: prefix + i });
  };

  const [adas, bobs] = [await write(ada, 'of ada'), await write(bob, 'of bob')];
  await flood('before');
  await db.exec({ type: 'Checkpoint' });
  await cluster.restart(0, { publicTenants: ['1'] });
  await flood('after');
  expect(await write(ada, 'of ada')).toEqual(adas);
  expect(await write(bob, 'of bob')).not.toEqual(bobs);

  // The window is full of other callers' keys, and a batch of its size is still recognised as a whole.
  const batch = async () => {
    const positions = [];
    for (let i = 0; i < 6; i++) positions.push(await write(bob, `batch ${i}`));
    return positions;
  };
  expect(await batch()).toEqual(await batch());
});
