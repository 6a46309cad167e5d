// The module that nodes load for the system `function` of transfers.mjs.
import { defineFunctions, mutation, reject, z } from '@kimberlite/functions';

export default defineFunctions({
  transfer: mutation(z.object({ from: z.int(), to: z.int() }), ({ tx }, { from, to }) => {
    const accounts = tx.table('accounts');
    const [payer, payee] = [accounts.get({ id: from }), accounts.get({ id: to })];
    if (payer.balance < 1) return reject('InsufficientFunds');
    accounts.update({ id: from }, { balance: payer.balance - 1 });
    accounts.update({ id: to }, { balance: payee.balance + 1 });
  }),
});
