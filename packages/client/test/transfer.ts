import { KimberliteError, type Tenant } from '../src/index.ts';

// The example of docs/guides/transactions.md, word for word.

export async function transfer(bank: Tenant, id: string, from: number, to: number, amount: number): Promise<void> {
  if (from === to) throw new Error('the accounts must differ');
  const accounts = bank.table<{ id: number; balance: number }>('accounts');
  const select = ['balance', '$version'] as const;
  for (;;) {
    const payer = await accounts.get({ id: from }, { select });
    const payee = await accounts.get({ id: to }, { select });
    // Check this last: if the balances already include this transfer, its row exists too.
    if ((await bank.table('transfers').get({ id })) !== null) return;
    if (payer === null || payee === null || payer.balance < amount)
      throw new Error('unknown account or insufficient funds');
    try {
      await bank.transaction((tx) => {
        tx.table('transfers').insert({ id, from, to, amount });
        tx.table('accounts')
          .update({ id: from }, { balance: payer.balance - amount }, { ifVersion: payer.$version })
          .update({ id: to }, { balance: payee.balance + amount }, { ifVersion: payee.$version });
      });
    } catch (error) {
      // Another client changed an account or made this transfer first: read again.
      const isOvertaken =
        error instanceof KimberliteError && ['PreconditionFailed', 'DuplicateKey'].includes(error.code);
      if (!isOvertaken) throw error;
    }
  }
}
