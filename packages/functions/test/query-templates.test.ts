import { defineSchema, defineTable } from '@kimberlite/client';
import { encodeValue } from '@kimberlite/client/internal';
import { validateQuery } from '@kimberlite/kernel';
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { defineFunctions, query, z } from '../src/index.ts';
import { PreparedTable } from '../src/runtime/tables/prepared-table.ts';
import { Primary } from './primary.ts';

const { users, posts } = defineSchema({
  users: defineTable('users', { columns: { id: 'int', at: 'timestamp' }, primaryKey: ['id'] }),
  posts: defineTable('posts', {
    columns: { id: 'int', by: { type: 'int', nullable: true }, at: { type: 'timestamp', nullable: true } },
    primaryKey: ['id'],
    references: { user: { columns: ['by'], table: 'users' } },
  }),
});

function outcome(work: () => unknown): string {
  try {
    return encodeValue(work());
  } catch (error) {
    return error.message;
  }
}

const operands = [
  1,
  2.5,
  'a',
  '2030-01-01',
  true,
  false,
  null,
  Number.NaN,
  '\ud800',
  undefined,
  1n,
  new Date(5),
  {
    get eq() {
      throw new Error('a getter');
    },
  },
  [1],
  {},
];
const forms = fc.record(
  {
    where: fc.dictionary(
      fc.constantFrom('id', 'by', 'at', 'not', 'user.at', '1', '__proto__'),
      fc.constantFrom('', '', '', 'eq', 'ne', 'gte', 'lt', 'in', 'prefix'),
      { maxKeys: 2 },
    ),
    orderBy: fc.constantFrom(['id'], [{ column: 'id', direction: 'desc' }], [{ column: 'id' }], [], undefined),
    other: fc.constantFrom(
      { select: ['id', 'by'] },
      { select: [['id'], 'by'] },
      { with: { user: true } },
      { with: { user: { limit: 2 } } },
      { with: { user: { count: true } } },
      { aggregates: { n: { sum: 'id' } } },
      { nulls: 'sql' },
      { tenantId: 9 },
    ),
  },
  { requiredKeys: [] },
);

test.each([posts, 'posts'])('a template gives the query or the error of the general path (%#)', (table) => {
  const { queries, mapping } = new PreparedTable(table);
  const { input } = mapping;
  const general = vi.spyOn(mapping, 'input');
  let asked = 0;
  for (const { where, other, ...form } of fc.sample(forms, { seed: 1, numRuns: 150 })) {
    const whereWith = (operand) =>
      where && Object.fromEntries(Object.entries(where).map(([name, op]) => [name, op ? { [op]: operand } : operand]));
    for (const values of [
      ...[...operands, ...operands.toReversed()].map((operand) => ({ where: whereWith(operand) })),
      ...[1, 2, 0, 1.5, 10_001, '1'].map((limit) => ({ limit })),
      ...['a', 'b', 1].map((cursor) => ({ cursor })),
    ]) {
      const [given, tenantId] = [{ ...form, ...other, ...values }, ++asked];
      const expected = outcome(() => validateQuery(input({ ...given, tenantId, table: 'posts' })));
      expect(outcome(() => queries.check(given, tenantId))).toBe(expected);
    }
  }
  expect(asked - general.mock.calls.length).toBeGreaterThan(500);
  general.mockRestore();
});

test("a handler's later changes reach neither its query nor the template", () => {
  const { queries } = new PreparedTable('posts');
  const make = () => ({ where: { id: { gt: 1 } }, select: ['id'] });
  for (const given of [make(), make()]) {
    const checked = queries.check(given, 1);
    given.where.id.gt = 2;
    given.select[0] = 'by';
    expect(checked.value).toEqual({ tenantId: 1, table: 'posts', ...make() });
  }
});

test('related rows get their Dates, and a related table that differs from its definition is refused', () => {
  const primary = new Primary(
    defineFunctions({ list: query(z.any(), ({ tx }, given) => tx.table(posts).query(given).rows) }),
    [],
  );
  const run = (type, table, rest) => expect(primary.send([{ type, tenantId: 1, table, ...rest }])).toEqual([undefined]);
  for (const { name, columns, primaryKey, references = {} } of [users, posts])
    run('CreateTable', name, { columns, primaryKey, references });
  run('Insert', 'users', { row: { id: 1, at: 1_000 } });
  run('InsertMany', 'posts', { rows: [{ id: 1, by: 1, at: 2_000 }, { id: 2 }] });
  const nested = { select: ['at'], with: { user: { with: { posts: { select: ['at', '$expiresAt'] } } } } };
  expect(primary.ask('list', nested)).toEqual([
    { at: new Date(2), user: { id: 1, at: new Date(1), posts: [{ at: new Date(2), $expiresAt: null }] } },
    { at: null, user: null },
  ]);
  run('AlterTable', 'users', { drop: ['at'] });
  run('AlterTable', 'users', { add: { at: { type: 'text', default: '' } } });
  expect(primary.ask('list', {})).toHaveLength(2);
  for (const given of [
    nested,
    { select: ['user.at'] },
    { orderBy: ['user.at'] },
    { where: { or: [{ 'user.at': '' }] } },
  ])
    expect(primary.ask('list', given).message).toContain('"at"');
});
