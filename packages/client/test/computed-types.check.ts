import { expectTypeOf } from 'vitest';
import type { BigintTenant, ExpressionOf, JsonValue, Tenant } from '../src/index.ts';
import { shop } from './shop-schema.ts';

// Never executed. `npm test` compiles it with tsconfig.sdk-types.json, where an unused expect-error directive fails.

declare const tenant: Tenant;
declare const exact: BigintTenant;
declare const factor: number;
declare function rowOf<R>(result: Promise<{ readonly rows: readonly R[] }>): R;
const orders = tenant.table(shop.orders);

export function inferred(): void {
  const asked = exact.table(shop.orderLines).query({
    computed: {
      units: { coalesce: ['quantity', 0] },
      twice: { multiply: ['units', 2] },
      scaled: { multiply: ['units', factor] },
      half: { divide: ['units', 2] },
      each: { divide: ['order.total', 'units'] },
      label: { concat: ['order.customer.email', { value: ' ' }, 'id'] },
      late: { gt: ['shipped', 'order.placed'] },
      when: { if: ['late', new Date(), 'order.placed'] },
      month: { datePart: ['when', 'month'], timeZone: 'Europe/Berlin' },
    },
    where: { twice: { gt: 2 }, when: { lt: new Date() }, 'order.status': 'open' },
    orderBy: [{ column: 'each', direction: 'desc' }],
    select: ['twice', 'scaled', 'half', 'each', 'label', 'late', 'when', 'month'],
    offset: 20,
  });
  expectTypeOf(rowOf(asked)).toEqualTypeOf<{
    twice: bigint;
    scaled: number | bigint;
    half: number;
    each: string | null;
    label: string;
    late: boolean | null;
    when: Date;
    month: bigint;
  }>();
  const city = 'customer.address.city';
  const inJson = orders.query({
    computed: { raw: city, city: { coalesce: [city, { value: '' }] } },
    orderBy: ['city'],
  });
  expectTypeOf(rowOf(inJson).raw).toEqualTypeOf<JsonValue>();
  expectTypeOf(rowOf(inJson).city).toEqualTypeOf<string>();
}

export function groupsAndCounts(): void {
  const grouped = orders.query({
    computed: { large: { gt: ['total', 100] }, items: { count: 'lines', where: { quantity: { gt: 0 } } } },
    groupBy: ['large', { column: 'placed', unit: 'day', timeZone: 'Asia/Tokyo' }],
    aggregates: { n: { sum: 'items' }, revenue: { sum: 'total' }, each: { divide: ['revenue', 'n'] } },
    having: { each: { gt: '1.5' } },
    orderBy: ['each'],
  });
  expectTypeOf(rowOf(grouped)).toEqualTypeOf<{
    large: boolean;
    placed: Date;
    n: number | null;
    revenue: string | null;
    each: string | null;
  }>();
  const counted = orders.query({
    with: { lines: { count: true } },
    where: { lines: { gt: 1 } },
    orderBy: ['lines'],
    select: ['id'],
  });
  expectTypeOf(rowOf(counted)).toEqualTypeOf<{ id: number; lines: number }>();
  orders.query({ with: { lines: { count: true } }, where: { lines: { some: { quantity: 1 } } } });
  const nested = orders.query({
    with: { lines: { computed: { n: { add: ['quantity', 1] } }, orderBy: ['n'], select: ['n'], offset: 1 } },
  });
  expectTypeOf(rowOf(nested).lines).toEqualTypeOf<readonly { n: number | null }[]>();
}

export function writes(): void {
  orders.updateWhere(
    { net: { gt: 1 } },
    {},
    { computed: { net: { divide: ['total', 1.19] } }, assign: { total: { round: ['net', 2] } } },
  );
  orders.deleteWhere({ n: 0 }, { computed: { n: { count: 'lines' } }, orderBy: ['n'] });
  tenant.table('orders').updateWhere({}, {}, { assign: { placed: { coalesce: ['placed', new Date()] } } });
  tenant.table('orders').query({ computed: { n: { add: ['id', 1] } }, offset: 1 });
}

export function mistakes(): void {
  // @ts-expect-error: unknown operand
  orders.query({ computed: { c: { add: ['totl', 1] } } });
  // @ts-expect-error: unknown operator
  orders.query({ computed: { c: { plus: ['total', 1] } } });
  // @ts-expect-error: the name of a column
  orders.query({ computed: { total: 1 } });
  // @ts-expect-error: text for a computed int
  orders.query({ computed: { c: { add: ['id', 1] } }, where: { c: 'one' } });
  // @ts-expect-error: unknown column beside a computed one
  orders.query({ computed: { c: 1 }, where: { c: 1, d: 1 } });
  // @ts-expect-error: a sum of text
  orders.query({ computed: { c: { concat: ['id'] } }, aggregates: { n: { sum: 'c' } } });
  // @ts-expect-error: a list has no order
  orders.query({ with: { lines: true }, orderBy: ['lines'] });
  // @ts-expect-error: a key cannot be assigned
  orders.updateWhere({}, {}, { assign: { id: 1 } });
}

export function looselyTyped(expression: ExpressionOf<typeof shop.orders>): void {
  expectTypeOf(rowOf(orders.query({ computed: { c: expression } })).id).toEqualTypeOf<number>();
  expectTypeOf(rowOf(orders.query({ computed: JSON.parse('{}') })).id).toEqualTypeOf<number>();
}

declare function lazily<R>(read: (range: { limit: number }) => Promise<{ readonly rows: readonly R[] }>): R;

export function insideGenericCalls(): void {
  const computed = { c: { add: ['id', 1] } } as const;
  const row = lazily((range) => orders.query({ computed, with: { lines: { count: true } }, select: ['c'], ...range }));
  expectTypeOf(row).toEqualTypeOf<{ c: number; lines: number }>();
  const group = lazily(() => orders.query({ aggregates: { n: 'count', half: { divide: ['n', 2] } } }));
  expectTypeOf(group).toEqualTypeOf<{ n: number; half: number }>();
}
