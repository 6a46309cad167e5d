import { expect, it, onTestFinished } from 'vitest';
import { startDatabase } from '../src/index.ts';

async function start() {
  const db = await startDatabase();
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'shop' });
  const columns = { id: { type: 'uuid', generated: 'uuid' }, amount: 'decimal' } as const;
  await db.tenant(1).createTable('fees', { columns, primaryKey: ['id'] });
  return { db, fees: db.tenant(1).table('fees') };
}

it('watch filters compare decimals by value and uuids in either case', async () => {
  const { fees } = await start();
  const { row, position: from } = await fees.insert({ amount: 1 }, { returning: true });
  const id = String(row.id).toUpperCase();
  const filters = [{ amount: { gt: 9 } }, { amount: '10.50' }, { amount: { in: [-2, 3] } }, { id }];
  const watches = filters.map((where) => fees.watch({ from, where })[Symbol.asyncIterator]());
  const firsts = Promise.all(watches.map(async (watch) => (await watch.next()).value.after.amount));
  await fees.insertMany(['8', '100', '10.5', '-2.0'].map((amount) => ({ amount })));
  await fees.increment({ id }, { amount: 0.1 });
  expect(await firsts).toEqual(['100', '10.5', '-2', '1.1']);
  expect(await fees.get({ id })).toEqual({ id: row.id, amount: '1.1' });
});

it('the HTTP API returns them as strings, and refuses a number that JSON would round', async () => {
  const { db } = await start();
  const post = async (path: string, members: string) => {
    const body = `{ "tenantId": 1, "table": "fees", ${members} }`;
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    const response = await fetch(`${db.endpoint.replace('ws:', 'http:')}/v1/${path}`, request);
    return [response.status, await response.text()];
  };
  const insert = (amount: string) => post('exec', `"type": "Insert", "row": { "amount": ${amount} }`);
  expect(await insert('19.90')).toEqual([200, expect.stringMatching(/"id":"[\da-f-]{36}"/)]);
  expect(await insert('"12345678901234567890.12"')).toEqual([200, expect.any(String)]);
  expect(await insert('12345678901234567890.12')).toEqual([400, expect.stringContaining('write it as a string')]);
  expect(await insert('"1,5"')).toEqual([422, expect.stringContaining('TypeMismatch')]);
  expect(await post('query', '"aggregates": { "total": { "sum": "amount" } }')).toEqual([
    200,
    expect.stringContaining('"total":"12345678901234567910.02"'),
  ]);
});
