import { defineFunctions, defineSchema, defineTable, mutation, z } from '@kimberlite/functions';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { startDatabase, type TestDatabase } from '../src/index.ts';

const { owners, items } = defineSchema({
  owners: defineTable('owners', { columns: { id: 'int' }, primaryKey: ['id'] }),
  items: defineTable('items', {
    columns: { id: 'int', ownerId: 'int', big: 'int', rank: 'int?', share: 'float', code: 'text' },
    primaryKey: ['id'],
    references: { owner: { columns: ['ownerId'], table: 'owners' } },
  }),
});
const itemsAs = (columns: object) => defineTable('items', { columns: { id: 'int', ...columns }, primaryKey: ['id'] });
const big = 2n ** 60n;
const key = { id: 1 };
const below = { where: { rank: { lt: 3 } } };

describe.each([undefined, '0.6'] as const)('with the edition %s', (edition) => {
  let db: TestDatabase;
  let work;

  async function run(given): Promise<unknown> {
    work = given;
    return (await db.tenant(1).functions().run({})).result;
  }

  beforeAll(async () => {
    vi.spyOn(console, 'error').mockImplementation(() => {});
    const functions = defineFunctions({ run: mutation(z.object({}), ({ tx }) => work(tx)) }, { edition });
    db = await startDatabase({ functions });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.tenant(1).migrate({ owners, items });
    await db.tenant(1).table('owners').insert(key);
    await db.tenant(1).table('items').insert({ id: 1, ownerId: 1, big, rank: null, share: 0.5, code: 'x' });
  });
  afterAll(() => db.close());

  it.each([
    ['a large int', 'big', big, (tx) => tx.table(items).get(key).big],
    ['a selected one', 'big', big, (tx) => tx.table(items).get(key, { select: ['big'] }).big],
    ['a listed one', 'big', big, (tx) => tx.table(items).query().rows[0].big],
    ['a related one', 'big', big, (tx) => tx.table(owners).query({ with: { items: true } }).rows[0].items[0].big],
    ['a returned one', 'big', big, (tx) => tx.table(items).update(key, { code: 'x' }, { returning: true }).row.big],
    ['a large sum', 'n', big, (tx) => tx.table(items).query({ aggregates: { n: { sum: 'big' } } }).rows[0].n],
    ['a required null', 'rank', null, (tx) => tx.table(itemsAs({ rank: 'int' })).get(key).rank],
    ['a fraction as an int', 'share', 0.5, (tx) => tx.table(itemsAs({ share: 'int' })).get(key).share],
    ['text as a uuid', 'code', 'x', (tx) => tx.table(itemsAs({ code: 'uuid' })).get(key).code],
    ['an int as a time', 'ownerId', 0, (tx) => +tx.table(itemsAs({ ownerId: 'timestamp' })).get(key).ownerId],
  ])(`a typed table ${edition ? 'refuses' : 'returns'} %s`, async (_, column, value, read) => {
    if (edition) await expect(run(read)).rejects.toThrow(`"${column}"`);
    else expect(await run(read)).toBe(value);
  });

  it('a large int can be read by name or as a decimal, and does not stop code that lacks its column', async () => {
    expect(await run((tx) => tx.table('items').get(key).big)).toBe(big);
    expect(await run((tx) => tx.table(itemsAs({ big: 'decimal' })).get(key).big)).toBe(String(big));
    expect(await run((tx) => tx.table(itemsAs({})).query().rows[0].id)).toBe(1);
  });

  it(`a bound ${edition ? 'does not match' : 'matches'} a null in an untyped table`, async () => {
    const count = (more = {}) => run((tx) => tx.table('items').query({ ...below, ...more }).rows.length);
    const update = () => run((tx) => tx.table('items').updateWhere(below.where, { code: 'x' }).count);
    const guarded = () => run((tx) => tx.table('items').increment(key, { share: 0 }, below) && 1).catch(() => 0);
    // A repeated call takes its prepared form.
    for (const call of [count, count, update, update, guarded, guarded]) expect(await call()).toBe(edition ? 0 : 1);
    expect(await count({ nulls: 'lowest' })).toBe(1);
  });
});
