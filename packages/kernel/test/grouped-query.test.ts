import { expect, test } from 'vitest';
import { type CommandInput, rowsExaminedMax } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 'visits' } as const;

function visits(rows: readonly object[]): Kernel {
  const kernel = new Kernel();
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
    { type: 'CreateTable', ...at, columns: { id: 'int', ward: 'text?', cost: 'float?' }, primaryKey: ['id'] },
    { type: 'CreateIndex', ...at, index: 'by_ward', columns: ['ward'] },
    ...rows.map((row, id): CommandInput => ({ type: 'Insert', ...at, row: { id, ...row } })),
  );
  return kernel;
}

const some = [{ ward: 'a', cost: 0.1 }, { ward: 'b', cost: 5 }, { ward: 'a', cost: 0.2 }, {}, { ward: 'c' }];

test('groups are ordered, selected and paged like rows', () => {
  const kernel = visits(some);
  const aggregates = { n: 'count', cost: { sum: 'cost' } };
  expect(kernel.rows({ ...at, groupBy: ['ward'], aggregates })).toEqual([
    { ward: null, n: 1, cost: null },
    { ward: 'a', n: 2, cost: 0.1 + 0.2 },
    { ward: 'b', n: 1, cost: 5 },
    { ward: 'c', n: 1, cost: null },
  ]);
  const busiest = { ...at, groupBy: ['ward'], aggregates, orderBy: [{ column: 'n', direction: 'desc' }], limit: 1 };
  expect(kernel.rows({ ...busiest, select: ['ward'] })).toEqual([{ ward: 'a' }]);
  expect(kernel.rows({ ...at, groupBy: ['ward'] })).toHaveLength(4);
  expect(kernel.ask({ ...busiest, orderBy: ['id'] })).toMatchObject({ ok: false, error: { code: 'ColumnNotFound' } });
});

test('a grouped query uses an index, which explain reports, and only in the log are its rows limited', () => {
  const kernel = visits(some);
  const asked = { ...at, where: { ward: 'a' }, aggregates: { n: 'count' }, explain: true };
  expect(kernel.ask(asked)).toMatchObject({
    value: { rows: [{ n: 2 }], plan: { access: 'index', index: 'by_ward', examined: 3 } },
  });
  expect(kernel.rows({ ...at, where: { ward: 'nowhere' }, aggregates: { n: 'count' } })).toEqual([{ n: 0 }]);
  const full = visits(Array.from({ length: rowsExaminedMax + 1 }, () => ({})));
  const all = { ...at, aggregates: { n: 'count' } };
  const grouped = { ...all, groupBy: ['cost'] };
  const refused = { ok: false, error: { code: 'QueryTooExpensive', bound: 'rowsExaminedMax' } };
  expect(full.rows(grouped)).toEqual([{ cost: null, n: rowsExaminedMax + 1 }]);
  expect(full.askInLog(all, 1)).toMatchObject(refused);
  expect(full.askInLog(all, 2)).toMatchObject({ value: { rows: [{ n: rowsExaminedMax + 1 }] } });
  expect(full.askInLog(grouped, 2)).toMatchObject(refused);
});

test('a cursor is valid only for the same grouping', () => {
  const kernel = visits(some);
  const first = kernel.ask({ ...at, groupBy: ['ward'], limit: 1 });
  const cursor = first.ok ? first.value.cursor : undefined;
  expect(kernel.rows({ ...at, groupBy: ['ward'], cursor })).toHaveLength(3);
  const other = kernel.ask({ ...at, groupBy: ['cost'], cursor });
  expect(other).toMatchObject({ ok: false, error: { path: 'cursor' } });
});
