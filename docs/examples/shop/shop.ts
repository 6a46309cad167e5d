// A shop's tables and rules. The nodes run this module, and browsers may only call its functions.
import {
  defineFunctions,
  defineTable,
  type MutationTransaction,
  mutation,
  type QueryContext,
  query,
  reject,
  z,
} from 'kimberlite/functions';

const products = defineTable('products', {
  columns: { sku: 'text', name: 'text', cents: 'int', stock: 'int' },
  primaryKey: ['sku'],
});

const orders = defineTable('orders', {
  columns: { id: { type: 'int', generated: 'id' }, customer: 'text', sku: 'text', cents: 'int', state: 'text' },
  primaryKey: ['id'],
  indexes: { orders_by_customer: { columns: ['customer', 'state'] } },
});

export const tables = [products, orders];

const creditLimitCents = 5_000;
const holdMs = Number(process.env['SHOP_HOLD_MS'] ?? 60_000);

function owedCents(tx: MutationTransaction, customer: string): number {
  const { rows } = tx
    .table(orders)
    .query({ where: { customer, state: 'open' }, aggregates: { owed: { sum: 'cents' } } });
  return rows[0]?.owed ?? 0;
}

export default defineFunctions({
  order: mutation(z.object({ sku: z.string() }), ({ tx, caller }, { sku }) => {
    const product = tx.table(products).get({ sku });
    if (product === null || product.stock === 0) return reject('SoldOut');
    const leftCents = creditLimitCents - owedCents(tx, caller.id);
    if (product.cents > leftCents) return reject('OverCreditLimit', { leftCents });
    tx.table(products).update({ sku }, { stock: product.stock - 1 });
    const { id } = tx.table(orders).insert({ customer: caller.id, sku, cents: product.cents, state: 'open' }).row;
    tx.schedule(`expire:${id}`, { afterMs: holdMs }, 'expire', { id });
    return { id };
  }),

  pay: mutation(z.object({ id: z.int() }), ({ tx, caller }, { id }) => {
    const order = tx.table(orders).get({ id });
    if (order?.customer !== caller.id || order.state !== 'open') return reject('NoOpenOrder');
    tx.table(orders).update({ id }, { state: 'paid' });
    tx.cancel(`expire:${id}`);
    return { id };
  }),

  expire: mutation(
    z.object({ id: z.int() }),
    ({ tx }, { id }) => {
      const { sku } = tx.table(orders).update({ id }, { state: 'expired' }, { returning: ['sku'] }).row;
      tx.table(products).increment({ sku }, { stock: 1 });
    },
    { role: 'timer' },
  ),

  restock: mutation(
    z.object({ sku: z.string().max(64), name: z.string().max(200), cents: z.int().min(1), stock: z.int().min(0) }),
    ({ tx }, product) => void tx.table(products).upsert(product),
    { role: 'admin' },
  ),

  catalog: query(z.object({}), ({ tx }) => tx.table(products).query().rows),

  myOrders: query(z.object({}), ({ tx, caller }) =>
    tx
      .table(orders)
      .query({ where: { customer: caller.id }, orderBy: [{ column: 'id', direction: 'desc' }], limit: 50 })
      .rows.map(({ id, sku, state }) => ({ id, state, name: tx.table(products).get({ sku })?.name ?? sku })),
  ),
}, { edition: '0.6' });

// `kimberlite sim --functions` checks these after every commit.
export const invariants = {
  'stock is never negative': ({ tx }: QueryContext) =>
    tx.table(products).query({ where: { stock: { lt: 0 } } }).rows.length === 0,
  'no customer passes the credit limit': ({ tx }: QueryContext) =>
    tx
      .table(orders)
      .query({ where: { state: 'open' }, groupBy: ['customer'], aggregates: { owed: { sum: 'cents' } } })
      .rows.every(({ owed }) => (owed ?? 0) <= creditLimitCents),
};
