import { expect, test } from 'vitest';
import { branchOf, QueryRun, queryMemoryBytesMax, rowsExaminedMax, validateQuery } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 't' } as const;
const count = rowsExaminedMax + 10_000;

function tableOf(columns: object, indexes: readonly string[][], rows: readonly object[]): Kernel {
  const kernel = Object.assign(new Kernel(), { version: 2 });
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'CreateTable', ...at, columns: { id: 'int', ...columns }, primaryKey: ['id'] },
    ...indexes.map((indexed) => ({ type: 'CreateIndex', ...at, index: indexed.join('_'), columns: indexed })),
    ...rows.map((row, id) => ({ type: 'Insert', ...at, row: { id, ...row } })),
  );
  return kernel;
}

const flights = tableOf(
  { delay: 'int?', day: 'int', gate: 'int', seats: 'int' },
  [['delay'], ['day'], ['gate']],
  Array.from({ length: count }, (_, i) => ({
    delay: i % 100 === 0 ? null : i % 1_000,
    day: Math.floor(i / 200),
    gate: i % 600,
    seats: i % 7,
  })),
);

const desc = (column: string) => ({ column, direction: 'desc' });

test.each([
  ['count', { aggregates: { n: 'count' } }, [{ n: count }], 1],
  ['max of the key', { aggregates: { n: { max: 'id' } } }, [{ n: count - 1 }], 2],
  ['min and max of an index', { aggregates: { a: { min: 'delay' }, b: { max: 'delay' } } }, [{ a: 1, b: 999 }], 3],
  ['a wide range with a limit', { where: { delay: { gt: 0 } }, select: ['id'], limit: 2 }, [{ id: 1 }, { id: 2 }], 3],
  ['the order of an index', { orderBy: [desc('gate')], select: ['id'], limit: 1 }, [{ id: count - 1 }], 1],
  ['partial index order', { orderBy: ['day', desc('seats')], select: ['id'], limit: 1 }, [{ id: 195 }], 201],
  [
    'or on one column',
    { where: { or: [{ id: { lt: 1 } }, { id: { gt: count - 2 } }] }, select: ['id'] },
    [{ id: 0 }, { id: count - 1 }],
    2,
  ],
  ['or on two indexes', { where: { or: [{ day: 0 }, { gate: 5 }] }, aggregates: { n: 'count' } }, [{ n: 299 }], 301],
])('%s reads few rows, also in the log', (_, query, rows, examined) => {
  const asked = { ...at, ...query, explain: true };
  expect(flights.ask(asked)).toMatchObject({ value: { rows, plan: { examined } } });
  expect(flights.askInLog(asked, 2)).toMatchObject({ value: { rows } });
});

test('an index does not make a query in the log fail', () => {
  // The order of `day` finds the first match after more rows than the limit, and that of the key at once.
  const asked = { ...at, where: { day: { gte: 0 }, gate: { gte: 0 }, seats: 3 }, select: ['id'], limit: 1 };
  expect(flights.askInLog(asked, 1)).toMatchObject({ error: { code: 'QueryTooExpensive' } });
  expect(flights.askInLog(asked, 2)).toMatchObject({ value: { rows: [{ id: 3 }] } });
});

test('an index whose few rows have too much text does not make a query in the log fail', () => {
  const text = 'x'.repeat(200_000);
  const kernel = tableOf(
    { n: 'int', text: 'text' },
    [['n']],
    Array.from({ length: 50 }, (_, n) => ({ n, text })),
  );
  const asked = { ...at, where: { n: { gte: 0 }, text: { contains: 'x' } }, select: ['id'], limit: 1, explain: true };
  expect(kernel.askInLog(asked, 2)).toMatchObject({ value: { rows: [{ id: 0 }], plan: { access: 'scan' } } });
});

function inSlices(kernel: Kernel, query: object) {
  const run = new QueryRun(kernel.state, validateQuery({ ...at, ...query }).value);
  const works: number[] = [];
  for (;;) {
    const { work } = run;
    const answer = run.advance();
    works.push(run.work - work);
    if (answer !== undefined) return { answer, works };
  }
}

test.each([
  [{ aggregates: { n: { sum: 'seats' } } }],
  [{ groupBy: ['id'], aggregates: { n: { avg: 'delay' } }, orderBy: ['n'], limit: 10_000 }],
  [{ aggregates: { n: { countDistinct: 'id' } } }],
  [{ orderBy: [desc('seats')], limit: 10_000 }],
  [{ at: 10, limit: 1 }],
])('%j is answered in many short slices', (query) => {
  const { answer, works } = inSlices(flights, query);
  expect(answer.ok).toBe(true);
  expect(works.length).toBeGreaterThan(5);
  expect(Math.max(...works)).toBeLessThan(8_500);
});

test.each([
  ['id', 'asc'],
  ['id', 'desc'],
  ['day', 'asc'],
  ['day', 'desc'],
])('a scan by %s, %s, resumes at the row where it paused', (column, direction) => {
  const { answer, works } = inSlices(flights, { orderBy: [{ column, direction }], select: ['id'], limit: 5_000 });
  expect(works.length).toBeGreaterThan(5);
  expect(answer.value.rows).toEqual(
    Array.from({ length: 5_000 }, (_, i) => ({ id: direction === 'asc' ? i : count - 1 - i })),
  );
});

test('a sort column that only the filter fixes does not end a scan early', () => {
  const rows = [
    [2, 'open', 1],
    [1, 'open', 9],
    [1, 'open', 8],
    [1, 'waiting', 5],
  ];
  const kernel = tableOf(
    { owner: 'int', status: 'text', rank: 'int' },
    [['owner', 'status']],
    rows.map(([owner, status, rank]) => ({ owner, status, rank })),
  );
  const first = (orderBy: string[]) =>
    kernel.rows({ ...at, where: { status: 'open' }, orderBy, select: ['id'], limit: 1 });
  expect([first(['status', 'rank']), first(['owner', 'status', 'rank'])]).toEqual([[{ id: 0 }], [{ id: 2 }]]);
});

test('writes since the capture are undone over several slices, and count as memory', () => {
  const kernel = tableOf(
    { n: 'int' },
    [],
    Array.from({ length: 20_000 }, () => ({ n: 1 })),
  );
  const run = new QueryRun(kernel.state, validateQuery({ ...at, aggregates: { n: { sum: 'n' } } }).value);
  kernel.state = branchOf(kernel.state);
  for (const where of [{ id: { lt: 10_000 } }, { id: { gte: 10_000 } }])
    kernel.run({ type: 'UpdateWhere', ...at, where, set: { n: 2 } });
  const memory: number[] = [];
  let answer;
  while ((answer = run.advance()) === undefined) memory.push(run.memoryBytes);
  expect(answer.value.rows).toEqual([{ n: 20_000 }]);
  expect(memory[0]).toBeGreaterThan(0);
  expect(memory[0]).toBeLessThan(memory.at(-1) / 2);
});

test('in the log, costly planning counts as rows examined', () => {
  const many = Array.from({ length: 80 }, (_, i) => -i - 1);
  const where = { delay: { in: many }, day: { in: many }, gate: { in: many } };
  expect(flights.askInLog({ ...at, where, explain: true }, 2).value.plan.examined).toBeGreaterThan(500);
});

test('a query that needs too much memory is rejected with the name of the limit, and a smaller one succeeds', () => {
  const text = 'x'.repeat(250_000);
  const wide = tableOf(
    { text: 'text' },
    [],
    Array.from({ length: 550 }, (_, i) => ({ text: `${i}${text}` })),
  );
  const refused = { error: { code: 'QueryTooExpensive', bound: 'queryMemoryBytesMax', limit: queryMemoryBytesMax } };
  expect(inSlices(wide, { aggregates: { n: { countDistinct: 'text' } } }).answer).toMatchObject(refused);
  expect(inSlices(wide, { orderBy: ['text'], select: ['id'] }).answer).toMatchObject(refused);
  expect(wide.rows({ ...at, orderBy: ['text'], select: ['id'], limit: 1 })).toEqual([{ id: 0 }]);
});
