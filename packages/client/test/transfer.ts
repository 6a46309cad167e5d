import { defineTable, KimberliteError, type Tenant } from '../src/index.ts';

// The examples of docs/guides/transactions.md, word for word.

export const accounts = defineTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });

export const transfers = defineTable('transfers', {
  columns: { id: 'text', from: 'int', to: 'int', amount: 'int' },
  primaryKey: ['id'],
});

export async function transfer(bank: Tenant, id: string, from: number, to: number, amount: number): Promise<void> {
  if (!(amount > 0)) throw new Error('the amount must be positive');
  try {
    await bank.transaction((tx) => {
      tx.table(transfers).insert({ id, from, to, amount });
      tx.table(accounts)
        .increment({ id: from }, { balance: -amount }, { where: { balance: { gte: amount } } })
        .increment({ id: to }, { balance: amount });
    });
  } catch (error) {
    if (!(error instanceof KimberliteError)) throw error;
    if (error.code === 'PreconditionFailed') throw new Error('insufficient funds');
    // DuplicateKey means that this transfer has already been made.
    if (error.code !== 'DuplicateKey') throw error;
  }
}

export async function payInterest(bank: Tenant, id: number, rate: number): Promise<number> {
  return bank.transact(async (tx) => {
    const account = await tx.table(accounts).get({ id });
    if (account === null) throw new Error('unknown account');
    const balance = Math.round(account.balance * (1 + rate));
    tx.table(accounts).update({ id }, { balance });
    return balance;
  });
}
