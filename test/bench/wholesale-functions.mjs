// The transactions of wholesale.mjs for Kimberlite. wholesale-systems.mjs describes the tables.
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';

const district = { w: z.int(), d: z.int() };

export default defineFunctions({
  newOrder: mutation(
    z.object({ ...district, c: z.int(), lines: z.array(z.tuple([z.int(), z.int()])) }),
    ({ tx }, { w, d, c, lines }) => {
      tx.table('warehouse').get({ w });
      tx.table('customer').get({ w, d, c });
      const o = tx.table('district').get({ w, d }).next;
      tx.table('district').update({ w, d }, { next: o + 1 });
      tx.table('orders').insert({ w, d, o, c, lines: lines.length, carrier: 0 });
      tx.table('fresh').insert({ w, d, o });
      lines.forEach(([i, qty], n) => {
        const { price } = tx.table('item').get({ i });
        const stock = tx.table('stock').get({ w, i });
        tx.table('stock').update(
          { w, i },
          { qty: stock.qty - qty + (stock.qty - qty < 10 ? 91 : 0), sold: stock.sold + qty },
        );
        tx.table('line').insert({ w, d, o, n, i, qty, amount: price * qty, delivered: 0 });
      });
      return o;
    },
  ),

  payment: mutation(z.object({ ...district, c: z.int(), amount: z.int() }), ({ tx }, { w, d, c, amount }) => {
    tx.table('warehouse').increment({ w }, { ytd: amount });
    tx.table('district').increment({ w, d }, { ytd: amount });
    const { balance, payments } = tx.table('customer').get({ w, d, c });
    tx.table('customer').update({ w, d, c }, { balance: balance - amount, payments: payments + 1 });
    tx.table('history').insert({ w, d, c, n: payments, amount });
  }),

  delivery: mutation(z.object({ w: z.int() }), ({ tx }, { w }) => {
    for (let d = 1; d <= 10; d++) {
      const o = tx.table('fresh').query({ where: { w, d }, orderBy: ['o'], limit: 1 }).rows[0]?.o;
      if (o === undefined) continue;
      tx.table('fresh').delete({ w, d, o });
      tx.table('orders').update({ w, d, o }, { carrier: 1 });
      tx.table('line').updateWhere({ w, d, o }, { delivered: 1 });
      const { total } = tx.table('line').query({ where: { w, d, o }, aggregates: { total: { sum: 'amount' } } })
        .rows[0];
      tx.table('customer').increment({ w, d, c: tx.table('orders').get({ w, d, o }).c }, { balance: total });
    }
  }),

  status: query(z.object({ ...district, c: z.int() }), ({ tx }, { w, d, c }) => {
    tx.table('customer').get({ w, d, c });
    const o = tx.table('orders').query({ where: { w, d, c }, orderBy: [{ column: 'o', direction: 'desc' }], limit: 1 })
      .rows[0]?.o;
    return o === undefined ? 0 : tx.table('line').query({ where: { w, d, o } }).rows.length;
  }),

  stockLevel: query(z.object(district), ({ tx }, { w, d }) => {
    const { next } = tx.table('district').get({ w, d });
    const { rows } = tx.table('line').query({ where: { w, d, o: { gte: next - 20 } }, select: ['i'] });
    return [...new Set(rows.map(({ i }) => i))].filter((i) => tx.table('stock').get({ w, i }).qty < 15).length;
  }),
});
