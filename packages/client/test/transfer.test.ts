import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { connect } from '../src/index.ts';
import { freePort, OneNodeServer } from './one-node-server.ts';
import { transfer } from './transfer.ts';

const textOf = (file: string): string => readFileSync(new URL(file, import.meta.url), 'utf8');

it('the guide has the transfer that is tested', () => {
  const [, example = ''] = textOf('./transfer.ts').split('export ');
  expect(textOf('../../../docs/guides/transactions.md')).toContain(example);
});

it('transfers at the same time lose nothing, and each takes effect once', async () => {
  const server = await OneNodeServer.start(await freePort());
  const db = await connect({ endpoints: [server.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'bank' });
  const bank = db.tenant(1);
  await bank.createTable('accounts', { columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] });
  const columns = { id: 'text', from: 'int', to: 'int', amount: 'int' } as const;
  await bank.createTable('transfers', { columns, primaryKey: ['id'] });
  const accounts = bank.table<{ id: number; balance: number }>('accounts');
  for (const id of [1, 2, 3]) await accounts.insert({ id, balance: 100 });
  // Both write account 2, and each is called by two that do not know of each other.
  await Promise.all([1, 3, 1, 3].map((from) => transfer(bank, `from-${from}`, from, 2, 10)));
  await transfer(bank, 'from-1', 1, 2, 10);
  const { rows } = await accounts.query({ select: ['balance'], orderBy: ['id'] });
  expect(rows.map(({ balance }) => balance)).toEqual([90, 120, 90]);
  // All there is, by two that do not know of each other: neither takes what the other has left for too little.
  await Promise.all([1, 1].map((from) => transfer(bank, 'the-rest', from, 2, 90)));
  await expect(transfer(bank, 'too-much', 1, 2, 1)).rejects.toThrow('insufficient funds');
  await db.close();
  await server.stop();
});
