// The module that nodes load for move.mjs.
import { defineFunctions, mutation, z } from '@kimberlite/functions';

export default defineFunctions({
  deposit: mutation(z.object({ id: z.int() }), ({ tx }, { id }) => {
    const accounts = tx.table('accounts');
    accounts.update({ id }, { balance: accounts.get({ id }).balance + 1 });
  }),
  tick: mutation(z.object({ id: z.int() }), ({ tx }, { id }) => {
    const count = (tx.table('ticks').get({ id })?.count ?? 0) + 1;
    tx.table('ticks').upsert({ id, count });
    tx.publish('ticks', { id, count });
  }),
});
