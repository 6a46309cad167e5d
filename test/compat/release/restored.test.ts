import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { Fixtures } from './fixtures.ts';
import { releasedNode, start } from './released-node.ts';
import { releases } from './releases.ts';
import { createOrders, lastOrder } from './restored.ts';

test.each(releases.filter(({ protocol }) => protocol >= 6))(
  'a directory that $name restored keeps its hold, and the ids and sign-outs of the discarded history',
  async (release) => {
    const fixtures = new Fixtures(release);
    const node = await releasedNode(fixtures, 'restored.txt', { clusterId: fixtures.clusterId });
    onTestFinished(node.destroy);
    const { out } = await cliInProcess(['verify', join(node.directory, 'node-0'), '--json']);
    expect(JSON.parse(out)).toMatchObject(JSON.parse(fixtures.text('restored-verify.txt')));
    await start(node);
    await using db = await node.connect();
    await expect.poll(async () => (await node.status(0))?.warnings?.map(({ code }) => code)).toContain('work-held');

    await db.createTenant({ tenantId: 2, name: 'another' });
    const signOuts = async (tenantId: number) => (await db.query({ tenantId, table: '$signOuts' })).rows;
    expect([await signOuts(1), await signOuts(2)]).toMatchObject([[{ name: 'ada' }], [{ kind: 'tenant' }]]);
    for (const tenantId of [1, 2]) {
      const orders = await createOrders(db, tenantId);
      await orders.insert({});
      expect((await orders.query()).rows).toEqual([{ id: lastOrder + 1 }]);
    }
  },
  300_000,
);
