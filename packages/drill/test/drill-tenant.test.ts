import { expect, test } from 'vitest';
import { startTenant } from '../../client/test/tenant-fixture.ts';
import { DrillTenant } from '../src/drill-tenant.ts';

test('a drill neither uses nor deletes a tenant that exists', async () => {
  const { server, db } = await startTenant();
  const tenantIds = async () => (await db.query({ tenantId: 0, table: '$tenants' })).rows.map((row) => row.tenantId);
  const tenant = new DrillTenant({ endpoints: [server.endpoint] });

  await expect(tenant.create(() => 1)).rejects.toMatchObject({ code: 'TenantAlreadyExists' });
  await tenant.remove();
  expect(await tenantIds()).toEqual([1]);

  let id = 0;
  expect(await tenant.create(() => ++id)).toBe(2);
  expect(await tenantIds()).toEqual([1, 2]);
  await tenant.remove();
  expect(await tenantIds()).toEqual([1]);
});

test("the hosts' custody covers only a tenant that the drill has created and not kept", async () => {
  const { server } = await startTenant();
  const held = new Set<number>();
  const custody = { add: async (id: number) => void held.add(id), release: async (id: number) => void held.delete(id) };
  let id = 0;
  for (const ending of ['keep', 'remove'] as const) {
    const tenant = new DrillTenant({ endpoints: [server.endpoint], custody });
    const created = await tenant.create(() => ++id);
    expect([...held]).toEqual([created]);
    await tenant[ending]();
    expect([...held]).toEqual([]);
  }
});
