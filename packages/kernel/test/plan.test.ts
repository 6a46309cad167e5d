import { expect, test } from 'vitest';
import type { CommandInput } from '../src/index.ts';
import { Kernel } from './kernel.ts';

// How many rows a query examines. A poor plan soon reaches the limit on a large table.

const at = { tenantId: 1, table: 'users' } as const;
const count = 100;
const index = (name: string, columns: readonly string[], unique = false): CommandInput => ({
  type: 'CreateIndex',
  ...at,
  index: name,
  columns,
  unique,
});

/** All are active members; every second one has an e-mail address. */
const users = ((): Kernel => {
  const kernel = new Kernel();
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    {
      type: 'CreateTable',
      ...at,
      columns: { id: 'int', state: 'text', role: 'text', email: 'text?' },
      primaryKey: ['id'],
    },
    index('a_state', ['state']),
    index('b_state_role', ['state', 'role']),
    index('c_email', ['email'], true),
  );
  for (let id = 0; id < count; id++) {
    const email = id % 2 === 0 ? null : `${id}@example.org`;
    kernel.run({ type: 'Insert', ...at, row: { id, state: 'active', role: 'member', email } });
  }
  return kernel;
})();

function asked(query: Record<string, unknown>) {
  const answer = users.ask({ ...at, select: ['id'], explain: true, ...query });
  if (!answer.ok) throw new Error(answer.error.message);
  const { rows, cursor, plan } = answer.value;
  return { ids: rows.map((row) => row['id']), cursor, examined: plan?.examined };
}

test.each([
  [{}, ['asc', 'desc']],
  [{ role: 'member' }, ['asc', 'desc']],
])('a page examines only its own rows, however many pages came before: %j', (where, directions) => {
  for (const direction of directions) {
    const ids: unknown[] = [];
    let cursor: string | undefined;
    do {
      const orderBy = [{ column: 'id', direction }];
      const page = asked({ where: { state: 'active', ...where }, orderBy, limit: 10, ...(cursor && { cursor }) });
      expect(page.examined).toBeLessThanOrEqual(11);
      ids.push(...page.ids);
      cursor = page.cursor;
    } while (cursor !== undefined);
    const all = Array.from({ length: count }, (_, id) => id);
    expect(ids).toEqual(direction === 'desc' ? all.reverse() : all);
  }
});

test.each([
  ['keys', { id: { in: [3, 5] } }, [3, 5]],
  ['a range of keys', { id: { gte: 3, lt: 5 } }, [3, 4]],
  ['a unique value', { email: '3@example.org' }, [3]],
  ['unique values', { email: { in: ['3@example.org', '5@example.org'] } }, [3, 5]],
  ['nulls in a column that is never null', { id: null }, []],
])('%s are looked up directly, even beside conditions that most rows match', (_, where, ids) => {
  const also = { state: 'active', role: 'member' };
  expect(asked({ where: { ...also, ...where } })).toMatchObject({ ids, examined: ids.length });
  expect(asked({ where })).toMatchObject({ ids, examined: ids.length });
});

test('a search for null in a unique index finds all matching rows', () => {
  const { ids, examined } = asked({ where: { email: null, id: { gte: 90 } } });
  expect(ids).toEqual([90, 92, 94, 96, 98]);
  expect(examined).toBe(5);
});
