// The module that nodes load for the system `function` of transfers.mjs.
import { defineFunctions, defineTable, mutation, reject, z } from '@kimberlite/functions';

const accounts = defineTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });

export default defineFunctions({
  transfer: mutation(z.object({ from: z.number(), to: z.number() }), ({ tx }, { from, to }) => {
    const table = tx.table(accounts);
    const payer = table.get({ id: from });
    if (payer.balance < 1) return reject('InsufficientFunds');
    table.update({ id: from }, { balance: payer.balance - 1 });
    table.update({ id: to }, { balance: table.get({ id: to }).balance + 1 });
  }),
});
