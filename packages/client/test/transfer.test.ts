import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startTenant } from './tenant-fixture.ts';
import { accounts, payInterest, transfer, transfers } from './transfer.ts';

const textOf = (file: string): string => readFileSync(new URL(file, import.meta.url), 'utf8');

async function openBank() {
  const { tenant: bank, server } = await startTenant();
  await bank.migrate([accounts, transfers]);
  await bank.table(accounts).insertMany([1, 2, 3].map((id) => ({ id, balance: 100 })));
  const balances = async () => (await bank.table(accounts).query()).rows.map(({ balance }) => balance);
  return { bank, balances, server };
}

it('the guide has the examples that are tested', () => {
  const [, ...examples] = textOf('./transfer.ts').split('export ');
  const guide = textOf('../../../docs/guides/transactions.md');
  expect(examples.map((example) => guide.includes(example.trim()))).toEqual([true, true, true, true]);
});

it('concurrent transfers lose nothing, and each takes effect once', async () => {
  const { bank, balances } = await openBank();
  await Promise.all([1, 3, 1, 3].map((from) => transfer(bank, `from-${from}`, from, 2, 10)));
  expect(await balances()).toEqual([90, 120, 90]);
  // The repeat finds an empty account, and must still count as done.
  await Promise.all([1, 1].map((from) => transfer(bank, 'the-rest', from, 2, 90)));
  await expect(transfer(bank, 'too-much', 1, 2, 1)).rejects.toThrow('insufficient funds');
  expect(await balances()).toEqual([0, 210, 90]);
});

it('concurrent transactions that read lose no update', async () => {
  const { bank, balances } = await openBank();
  await Promise.all([payInterest(bank, 1, 0.1), payInterest(bank, 1, 0.1)]);
  expect(await balances()).toEqual([121, 100, 100]);
});

it('a released node refuses the commit of transact, and the error names the release', async () => {
  const { bank, server } = await openBank();
  server.refusesRequests = true;
  expect(await bank.transact((tx) => tx.table(accounts).get({ id: 1 }))).toEqual({ id: 1, balance: 100 });
  await expect(payInterest(bank, 1, 0.1)).rejects.toMatchObject({
    outcome: 'not-applied',
    message: expect.stringMatching(/^transact needs protocol version 3 \(release 0\.3\.0/),
  });
});
