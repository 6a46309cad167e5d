import { expect, test } from 'vitest';
import { validateQuery } from '../src/index.ts';
import { Effort } from '../src/query/plan/effort.ts';
import { queryWith } from '../src/query/query.ts';
import { Kernel } from './kernel.ts';

// The table is large enough for an index scan to fetch its rows in batches.
const at = { tenantId: 1, table: 'posts' } as const;
const rows = Array.from({ length: 1_500 }, (_, id) => ({
  id,
  by: id % 3,
  n: id % 7,
  text: 'x'.repeat(100 + (id % 200)),
}));
const kernel = Object.assign(new Kernel(), { version: 4 });
kernel.run(
  { type: 'CreateTenant', tenantId: 1, name: 't' },
  { type: 'CreateTable', ...at, table: 'users', columns: { id: 'int' }, primaryKey: ['id'] },
  { type: 'InsertMany', ...at, table: 'users', rows: [0, 1, 2].map((id) => ({ id })) },
  {
    type: 'CreateTable',
    ...at,
    columns: { id: 'int', by: 'int', n: 'int', text: 'text' },
    primaryKey: ['id'],
    references: { user: { columns: ['by'], table: 'users' } },
  },
  { type: 'CreateIndex', ...at, index: 'i', columns: ['by', 'n'] },
);
for (const from of [0, 750]) kernel.run({ type: 'InsertMany', ...at, rows: rows.slice(from, from + 750) });
const { state } = kernel;

function outcome(query, isInLog: boolean) {
  const effort = Object.assign(new Effort(isInLog), { pageBytesMax: 60_000 });
  const answer = queryWith(effort, state, validateQuery({ ...at, explain: true, ...query }).value).value;
  return { answer, counts: [effort.work, effort.examined, effort.bytesRead] };
}

function expectPages(query, ids: number[], isInLog: boolean): void {
  const found = [];
  for (let cursor: string | undefined; found.length === 0 || cursor !== undefined;) {
    const page = outcome({ ...query, cursor }, isInLog);
    // An offset needs the planner.
    expect(JSON.stringify(page)).toBe(JSON.stringify(outcome({ ...query, cursor, offset: 0 }, isInLog)));
    found.push(...page.answer.rows.map(({ id }) => id));
    ({ cursor } = page.answer);
  }
  expect(found).toEqual(ids);
}

test.each(['in the log', 'outside it', 'after later writes'])(
  "pages have each row once, with the planner's counts, %s",
  (where) => {
    if (where === 'after later writes') kernel.run({ type: 'DeleteWhere', ...at, where: { n: 2 } });
    for (const [by, column] of [
      [1, 'id'],
      [1, 'n'],
      [2, 'by'],
      [undefined, 'id'],
    ]) {
      const matching = rows.filter((row) => row.by === (by ?? row.by));
      const ids = matching.sort((a, b) => a[column] - b[column]).map(({ id }) => id);
      for (const direction of ['asc', 'desc']) {
        for (const more of [{ limit: 97 }, { limit: 1_000 }, { limit: 200, with: { user: true } }]) {
          const query = { where: by && { by }, orderBy: [{ column, direction }], ...more };
          expectPages(query, direction === 'asc' ? ids : ids.toReversed(), where === 'in the log');
        }
      }
    }
  },
);
