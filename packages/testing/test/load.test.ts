import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

async function notes() {
  const db = await startDatabase();
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('notes', { columns: { id: 'int', text: 'text?', doc: 'json?' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('notes');
  const count = async () => (await table.query({ aggregates: { n: 'count' } })).rows[0]?.['n'];
  return { db, table, count };
}

const ids = (length: number) => Array.from({ length }, (_, id) => ({ id }));

test('load splits rows by bytes and by number', async () => {
  const { table, count } = await notes();
  async function* rows() {
    for (let id = -20; id < -10; id++) yield { id, text: '€'.repeat(80_000) };
    for (let id = -10; id < 0; id++) yield { id, doc: Array<number>(40_000).fill(1) };
    yield* ids(2_500);
  }
  const loaded = await table.load(rows());
  expect([loaded.count, await count()]).toEqual([2_520, 2_520]);
  expect(loaded.batches).toBeLessThan(25);
  expect(await table.load([])).toEqual({ count: 0, batches: 0, position: null });
  await expect(table.load(5 as never)).rejects.toThrow('must be a list');
});

test('a failed load says which rows are stored, and a key lets it continue', async () => {
  const { table, count } = await notes();
  await table.insert({ id: 2_100 });
  await expect(table.load(ids(2_500), { idempotencyKey: 'first' })).rejects.toMatchObject({
    code: 'DuplicateKey',
    message: expect.stringMatching(/^rows\[2100\]: .*not atomic: the first 2000 rows are stored\)$/),
    retryable: false,
    details: { loaded: 2_000, at: 'rows[2100]' },
  });
  expect(await count()).toBe(2_001);
  expect(await table.load(ids(2_000), { idempotencyKey: 'first' })).toMatchObject({ count: 2_000 });
  expect(await count()).toBe(2_001);
});

test('merge works alone and in a transaction', async () => {
  const { db, table } = await notes();
  await table.upsert({ id: 1, text: 'a' }, { merge: true });
  await table.upsert({ id: 1, doc: [1] }, { merge: true });
  await db.tenant(1).transaction((tx) => void tx.table('notes').upsert({ id: 1 }, { merge: true }));
  expect(await table.get({ id: 1 })).toEqual({ id: 1, text: 'a', doc: [1] });
});
