import { expectTypeOf } from 'vitest';
import { type BigintTenant, defineTable, type ReadingTransaction, type Row, type Tenant } from '../src/index.ts';

// Never executed. `npm test` compiles it with tsconfig.sdk-types.json, where an unused expect-error directive fails.

const items = defineTable('items', { columns: { id: 'int', name: 'text', at: 'timestamp?' }, primaryKey: ['id'] });

export async function reads(tenant: Tenant, big: BigintTenant) {
  const item = await tenant.transact((tx) => tx.table(items).get({ id: 1 }));
  expectTypeOf(item?.at).toEqualTypeOf<Date | null | undefined>();
  const id = await big.transact(async (tx) => (await tx.table(items).get({ id: 1 }))?.id);
  expectTypeOf(id).toEqualTypeOf<bigint | undefined>();
  const { rows } = await tenant.transact((tx) => tx.table(items).query({ aggregates: { n: 'count' } }));
  expectTypeOf(rows[0]?.n).toEqualTypeOf<number | undefined>();
  expectTypeOf(await tenant.transact((tx) => tx.table('t').get({ id: 1 }))).toEqualTypeOf<Row | null>();
  await tenant.transact(async (tx) => {
    for await (const row of tx.table(items).scan({ select: ['name'] })) expectTypeOf(row).not.toHaveProperty('id');
    // @ts-expect-error: not the primary key
    await tx.table(items).get({ name: 'a' });
    // @ts-expect-error: the transaction has its own snapshot
    await tx.table(items).query({ at: 1 });
    // @ts-expect-error: the same for an untyped table
    await tx.table('t').query({ at: 1 });
  });
}

export async function values(tenant: Tenant) {
  expectTypeOf(await tenant.transact(async () => {})).toBeVoid();
  expectTypeOf(await tenant.transact(async () => ({ n: 1 }))).toEqualTypeOf<{ n: number }>();
  expectTypeOf(await tenant.transact(async () => ['a'])).toEqualTypeOf<string[]>();
  expectTypeOf(await tenant.transact(async () => JSON.parse('1'))).toBeAny();
  const { row } = await tenant.transact(async (tx) => tx.table(items).delete({ id: 1 }, { returning: ['name'] }));
  expectTypeOf(row.name).toBeString();
}

export const wrapped = <T>(tenant: Tenant, run: (tx: ReadingTransaction) => Promise<T>): Promise<T> =>
  tenant.transact(run);
