import { expect, it } from 'vitest';
import { rowsOf, table, useNode } from './migration-fixture.ts';

const node = useNode();
const days = table('days', { tags: 'json', at: 'timestamp', data: 'bytes' });

/** Yields one object, which it changes in between. */
function* reused(): Generator<object> {
  const row = { id: 0, tags: [0], at: new Date(0), data: new Uint8Array(1) };
  for (const id of [1, 2]) {
    row.id = row.tags[0] = row.data[0] = row.at.setTime(id);
    yield row;
  }
}

it.each(['transaction', 'transact', 'load'] as const)(
  '%s writes the values that an object had when it was given',
  async (route) => {
    for (const target of [days, 'days']) {
      const tenant = await node.newTenant();
      await tenant.migrate(days);
      if (route === 'load') await tenant.table(target).load(reused());
      else
        await tenant[route]((tx) => {
          for (const row of reused()) tx.table(target).upsert(row);
        });
      const rows = (await rowsOf(tenant, 'days')).map(({ id, tags, at, data }) => [id, tags, at, data[0]]);
      expect(rows).toEqual([
        [1, [1], 1000, 1],
        [2, [2], 2000, 2],
      ]);
    }
  },
);

it('transact keeps the condition that a read had', async () => {
  const tenant = await node.newTenant();
  await tenant.migrate(days);
  await tenant.table(days).load(reused());
  const ids = await tenant.transact((tx) => {
    const where = { id: 0 };
    return Promise.all(
      [1, 2, 3].map(async (id) => (await tx.table(days).query({ where: Object.assign(where, { id }) })).rows[0]?.id),
    );
  });
  expect(ids).toEqual([1, 2, undefined]);
});
