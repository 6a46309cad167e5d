// The shop example on a secure cluster: functions, a timer and live queries, through the loss of the primary.
import { join } from 'node:path';
import { connectFunctions } from '@kimberlite/client/functions';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../support/cluster.ts';
import { repository } from '../../support/files.ts';

const tenantId = 104;
const holdMs = 3_000;
const wait = { timeout: 60_000, interval: 20 };
const products = { columns: { sku: 'text', name: 'text', cents: 'int', stock: 'int' }, primaryKey: ['sku'] };
const orders = {
  columns: { id: { type: 'int', generated: 'id' }, customer: 'text', sku: 'text', cents: 'int', state: 'text' },
  primaryKey: ['id'],
};

test('the shop sells an item once, and its timer and live lists survive a killed primary', async () => {
  const cluster = await createCluster({
    secure: true,
    settings: { functions: join(repository, 'docs/examples/shop/shop.ts'), logLevel: 'warn' },
    environment: () => ({ SHOP_HOLD_MS: `${holdMs}` }),
  });
  onTestFinished(cluster.destroy);
  cluster.startAll();
  const tokenOf = (subject) => cluster.token('--role', 'call', '--tenant', `${tenantId}`, '--subject', subject);
  const [tokens] = await Promise.all([Promise.all(['ada', 'bob'].map(tokenOf)), cluster.converged(180_000)]);

  const options = { endpoints: cluster.endpoints, tls: { ca: cluster.access.tls.ca() }, timeoutMs: 60_000 };
  const db = await cluster.connect({ token: cluster.access.token(), ...options });
  await db.createTenant({ tenantId, name: 'shop' });
  const shop = db.tenant(tenantId);
  await Promise.all([shop.createTable('products', products), shop.createTable('orders', orders)]);
  await shop.functions().restock({ sku: 'pot', name: 'Teapot', cents: 3_000, stock: 1 });
  await shop.functions().restock({ sku: 'tea', name: 'Green tea', cents: 1_200, stock: 20 });

  const users = await Promise.all(
    tokens.map(async (token) => {
      const client = await connectFunctions({ tenantId, token, ...options });
      onTestFinished(() => client.close());
      const live = client.api.myOrders.live({});
      onTestFinished(live.subscribe(() => {}));
      return { api: client.api, shown: () => live.getSnapshot().value?.map(({ name, state }) => `${name} ${state}`) };
    }),
  );
  const stocks = async () => (await shop.table('products').query()).rows.map(({ stock }) => stock);
  const openOrders = async () => (await shop.table('orders').query({ where: { state: 'open' } })).rows.length;
  const lists = () => users.map(({ shown }) => shown());

  // Undo and repeat a pair of orders that takes longer than the hold. The first order may have expired by then, and the
  // second rightly succeeds.
  async function orderTogether(triesLeft: number) {
    const primary = await cluster.primary();
    const sentMs = performance.now();
    const attempts = await Promise.all(users.map(({ api }) => api.order({ sku: 'pot' })));
    if (performance.now() - sentMs < holdMs) return { primary, attempts };
    expect(triesLeft, 'every pair of orders took longer than the hold').toBeGreaterThan(0);
    expect(attempts.map(({ ok }) => ok)).toContain(true);
    expect(await openOrders()).toBeLessThan(2);
    await expect.poll(lists, wait).toEqual(attempts.map(({ ok }) => (ok ? ['Teapot expired'] : [])));
    expect(await stocks()).toEqual([1, 20]);
    await shop.table('orders').deleteWhere({ state: 'expired' });
    await expect.poll(lists, wait).toEqual([[], []]);
    return orderTogether(triesLeft - 1);
  }

  const { primary, attempts } = await orderTogether(4);
  await cluster.signal(primary, 'SIGKILL');
  expect(attempts.map(({ ok }) => ok).sort()).toEqual([false, true]);
  const [winner, loser] = attempts[0].ok ? users : users.toReversed();

  await expect.poll(winner.shown, wait).toEqual(['Teapot expired']);
  expect(await loser.api.order({ sku: 'pot' })).toMatchObject({ ok: true });
  await expect.poll(() => loser.shown().length, wait).toBe(1);
  expect(winner.shown()).toEqual(['Teapot expired']);

  await expect.poll(loser.shown, wait).toEqual(['Teapot expired']);
  expect(await stocks()).toEqual([1, 20]);
  cluster.start(primary);
  await cluster.converged(180_000);
}, 300_000);
