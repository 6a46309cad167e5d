import fc from 'fast-check';
import { expect, test } from 'vitest';
import { periodStart } from '../src/query/plan/calendar.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const us = (text: string) => Date.parse(text) * 1_000;
const units = ['hour', 'day', 'month', 'year'] as const;

function sales() {
  const kernel = new ConstrainedKernel();
  const times = ['1969-12-31T23:59:59.999Z', '1970-01-01T00:00Z', '1970-01-31T23:30Z', '1970-02-01T00:10Z', null];
  kernel.create('sales', { at: 'timestamp?', shop: 'text', total: 'int?' });
  kernel.fill('sales', 5, (id) => ({ at: times[id - 1], shop: id === 3 ? 'b' : 'a', total: id === 3 ? null : id }));
  return kernel;
}

test('the start of a period agrees with Date', () => {
  const anyTime = fc.bigInt({ min: -8n * 10n ** 18n, max: 8n * 10n ** 18n });
  // Times around the turn of a month, where a mistake would show.
  const nearTurn = fc
    .tuple(
      fc.constantFrom(1600, 1700, 1900, 1968, 1969, 2000, 2023, 2024, 2100),
      fc.nat(11),
      fc.integer({ min: -1, max: 0 }),
    )
    .map(([year, month, by]) => BigInt(Date.UTC(year, month)) * 1_000n + BigInt(by));
  const offsets = fc.oneof(fc.constant(0), fc.integer({ min: -1_080, max: 1_080 }));
  const property = fc.property(
    fc.oneof(anyTime, nearTurn),
    fc.constantFrom(...units),
    offsets,
    (timeUs, unit, offset) => {
      const local = new Date(Number((timeUs - (((timeUs % 1_000n) + 1_000n) % 1_000n)) / 1_000n) + offset * 60_000);
      local.setUTCMinutes(0, 0, 0);
      if (unit !== 'hour') local.setUTCHours(0);
      if (unit === 'month') local.setUTCDate(1);
      if (unit === 'year') local.setUTCMonth(0, 1);
      const cell = Number.isSafeInteger(Number(timeUs)) ? Number(timeUs) : timeUs;
      expect(BigInt(periodStart(cell, unit, { utcOffsetMinutes: offset }))).toBe(
        BigInt(local.getTime() - offset * 60_000) * 1_000n,
      );
    },
  );
  fc.assert(property, { seed: 38, numRuns: 2_000 });
  expect(periodStart(-(2n ** 63n) + 1n, 'year', {})).toBe(-(2n ** 63n));
});

test('groups by a period, while aggregates see the timestamps themselves', () => {
  const query = { groupBy: [{ column: 'at', unit: 'month' }], aggregates: { n: 'count', last: { max: 'at' } } };
  expect(sales().all('sales', query)).toEqual([
    { at: null, n: 1, last: null },
    { at: us('1969-12-01'), n: 1, last: -1_000 },
    { at: 0, n: 2, last: us('1970-01-31T23:30Z') },
    { at: us('1970-02-01'), n: 1, last: us('1970-02-01T00:10Z') },
  ]);
});

test('combines periods in local time with other columns, having and an order', () => {
  const local = (unit: string) => ({ column: 'at', unit, as: unit, utcOffsetMinutes: 60 });
  const rows = sales().all('sales', {
    groupBy: [local('year'), 'shop', local('month')],
    aggregates: { n: 'count' },
    having: { month: { gte: '1969-12-31T23:00Z' } },
    orderBy: [{ column: 'month', direction: 'desc' }],
  });
  const [year, february] = [us('1969-12-31T23:00Z'), us('1970-01-31T23:00Z')];
  expect(rows).toEqual([
    { year, shop: 'b', month: february, n: 1 },
    { year, shop: 'a', month: february, n: 1 },
    { year, shop: 'a', month: year, n: 2 },
  ]);
});

test('groups by the period of a path', () => {
  const kernel = sales();
  kernel.create('lines', { saleId: 'int?' }, { references: { sale: { columns: ['saleId'], table: 'sales' } } });
  kernel.fill('lines', 4, (id) => ({ saleId: id < 4 ? id : null }));
  const query = { groupBy: [{ column: 'sale.at', unit: 'year' }], aggregates: { total: { sum: 'sale.total' } } };
  expect(kernel.all('lines', { ...query, having: { 'sale.at': { ne: null } } })).toEqual([
    { 'sale.at': us('1969-01-01'), total: 1 },
    { 'sale.at': 0, total: 2 },
  ]);
});

test('having follows the null rule, sees unselected columns, and can remove the only group', () => {
  const kernel = sales();
  const query = {
    groupBy: ['shop'],
    aggregates: { sum: { sum: 'total' } },
    having: { sum: { lt: 99 } },
    select: ['shop'],
  };
  expect(kernel.all('sales', query)).toEqual([{ shop: 'a' }, { shop: 'b' }]);
  expect(kernel.all('sales', { ...query, nulls: 'sql' })).toEqual([{ shop: 'a' }]);
  expect(kernel.all('sales', { aggregates: { n: 'count' }, having: { n: { gt: 5 } } })).toEqual([]);
});

test('having applies before the limit, and is part of what a cursor belongs to', () => {
  const kernel = sales();
  const query = { tenantId: 1, table: 'sales', groupBy: ['id'], having: { id: { in: [2, 4, 5] } }, limit: 2 };
  const first = kernel.ask(query);
  const cursor = first.ok ? first.value.cursor : undefined;
  expect(first).toMatchObject({ value: { rows: [{ id: 2 }, { id: 4 }] } });
  expect(kernel.rows({ ...query, cursor })).toEqual([{ id: 5 }]);
  expect(kernel.ask({ ...query, cursor, having: { id: 5 } })).toMatchObject({ error: { path: 'cursor' } });
});

const day = { column: 'at', unit: 'day' };

test.each([
  [{ having: { id: 1 } }, 'having: needs groupBy or aggregates'],
  [{ groupBy: ['shop'], having: { total: 1 } }, 'unknown column "total"'],
  [{ groupBy: ['shop'], having: { shop: {} } }, 'having.shop:'],
  [{ groupBy: [{ ...day, unit: 'week' }] }, 'groupBy[0].unit: must be "hour"'],
  [{ groupBy: [{ ...day, utcOffsetMinutes: 3_600 }] }, 'must be an integer from -1080 to 1080'],
  [{ groupBy: [{ ...day, zone: 'UTC' }] }, 'groupBy[0].zone: unknown field'],
  [{ groupBy: [day, { ...day, unit: 'hour' }] }, '"at" names two groups; rename one with "as"'],
  [{ groupBy: [{ ...day, as: 'n' }], aggregates: { n: 'count' } }, 'has the same name as a groupBy column'],
  [{ groupBy: [{ ...day, column: 'total' }] }, 'has type int, so it cannot be grouped by a unit of time'],
  [{ groupBy: [{ ...day, column: 'when' }] }, 'unknown column "when"'],
])('explains the mistake in %j', (query, message) => {
  const answer = sales().ask({ tenantId: 1, table: 'sales', ...query });
  expect(answer).toMatchObject({ error: { message: expect.stringContaining(message) } });
});
