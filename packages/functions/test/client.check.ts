// Checked by the compiler only: the client's types follow from the module's type.
import type { Tenant } from '@kimberlite/client';
import { expectTypeOf } from 'vitest';
import { defineFunctions, mutation, query, reject, z } from '../src/index.ts';

const app = defineFunctions({
  order: mutation(z.object({ sku: z.string(), count: z.int().default(1) }), (_, { sku, count }) => {
    if (count > 9) return reject('TooMany', { max: 9 });
    return sku === '' ? reject('SoldOut') : { at: new Date() };
  }),
  reset: mutation(z.object({}), () => {}, { role: 'admin' }),
  expire: mutation(z.object({ id: z.string() }), () => {}, { role: 'timer' }),
  total: query(z.object({ since: z.date().optional() }), (_, { since }) => (since ? reject('TooOld') : 1n)),
  byId: query(z.string(), (_, id) => [id]),
});

declare const tenant: Tenant;
const api = tenant.functions<typeof app>();

expectTypeOf<keyof typeof api>().toEqualTypeOf<'order' | 'reset' | 'total' | 'byId'>();

const ordered = await api.order({ sku: 'tea' }, { idempotencyKey: 'k' });
if (ordered.ok) expectTypeOf(ordered.result).toEqualTypeOf<{ at: Date }>();
else if (ordered.error === 'TooMany') expectTypeOf(ordered.details).toEqualTypeOf<{ max: number }>();
else expectTypeOf(ordered.error).toEqualTypeOf<'SoldOut'>();

expectTypeOf((await api.reset()).ok).toEqualTypeOf<true>();
expectTypeOf(await api.total()).toEqualTypeOf<bigint>();
expectTypeOf(await api.byId('a', { consistency: 'local' })).toEqualTypeOf<string[]>();
expectTypeOf(await tenant.functions().anything?.({ a: 1 }, { idempotencyKey: 'k' })).toBeUnknown();

// @ts-expect-error the input is required
await api.order();
// @ts-expect-error sku is text
await api.order({ sku: 1 });
// @ts-expect-error only queries have a consistency level
await api.order({ sku: 'tea' }, { consistency: 'local' });
// @ts-expect-error only mutations have a key
await api.total({}, { idempotencyKey: 'k' });

for await (const ids of api.byId.live('a')) expectTypeOf(ids).toEqualTypeOf<string[]>();
expectTypeOf(api.total.live().getSnapshot().value).toEqualTypeOf<bigint | undefined>();
// @ts-expect-error only queries can be followed
api.order.live({ sku: 'tea' });
