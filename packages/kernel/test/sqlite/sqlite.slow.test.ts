import { inspect } from 'node:util';
import startSqlite from '@sqlite.org/sqlite-wasm';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { branchOf, type KernelState, type Query, QueryRun, query, validateQuery } from '../../src/index.ts';
import { Kernel } from '../kernel.ts';
import { type Random, randomQuery, randomSchema, randomSource, randomValue } from './random-queries.ts';
import { literal, toSql } from './to-sql.ts';

const sqlite = await startSqlite();
const at = { tenantId: 1, table: 't' } as const;
const pagesMax = 3;

/** The same random table in the kernel and in SQLite. `disturb` writes to the kernel's only. */
function tables(random: Random, rowCount: number) {
  const { columns, primaryKey, indexes } = randomSchema(random);
  const typeOf = ({ type, nullable }) => (nullable ? `${type}?` : type);
  const rowOf = (id, width = columns.length) => ({
    ...Object.fromEntries(columns.slice(0, width).map((column) => [column.name, randomValue(random, column)])),
    id,
  });
  const rows = random.times(rowCount, (id) => rowOf(id, columns.length - (id < rowCount / 2 ? 1 : 0)));
  const inserts = rows.map((row) => ({ type: 'Insert', ...at, row }));
  const kernel = Object.assign(new Kernel(), { version: 2 });
  const first = Object.fromEntries(columns.slice(0, -1).map((column) => [column.name, typeOf(column)]));
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: first, primaryKey },
    ...inserts.slice(0, Math.ceil(rowCount / 2)),
    { type: 'AlterTable', ...at, add: { late: typeOf(columns.at(-1)) } },
    ...inserts.slice(Math.ceil(rowCount / 2)),
    ...indexes.map((indexed, i) => ({ type: 'CreateIndex', ...at, index: `i${i}`, columns: indexed })),
  );
  kernel.finishWork();
  const db = new sqlite.oo1.DB();
  db.exec(`create table t (${columns.map(({ name }) => name)}); begin`);
  for (const row of rows) db.exec(`insert into t (${Object.keys(row)}) values (${Object.values(row).map(literal)})`);
  const disturb = () => {
    const row = rows[random.below(rowCount + 5)] ?? rowOf(rowCount + random.below(100));
    const key = Object.fromEntries(primaryKey.map((name) => [name, row[name]]));
    kernel.run(
      random.oneIn(3) ? { type: 'Delete', ...at, key } : { type: 'Upsert', ...at, row: { ...rowOf(0), ...key } },
    );
  };
  return { kernel, db, columns, primaryKey, indexes, disturb };
}

/** Hides how the two represent bools and JSON, and how SQLite rounds a mean of large ints. */
function normal(row: object, asked: ReturnType<typeof randomQuery>) {
  return Object.entries(row).map(([name, value]) => {
    if (name === 'doc') return typeof value === 'string' ? JSON.parse(value) : value;
    if (value !== null && asked.aggregates?.[name]?.['avg']) return 'mean';
    return typeof value === 'boolean' ? Number(value) : value;
  });
}

const means = (rows: readonly object[], asked: ReturnType<typeof randomQuery>): number[] =>
  rows.flatMap((row) =>
    Object.entries(row).flatMap(([name, value]) => (asked.aggregates?.[name]?.['avg'] ? [value ?? 0] : [])),
  );

function compare(seed: number, rowCount: number, queryCount: number, seen: Set<string>): void {
  const random = randomSource(seed);
  const { kernel, db, columns, primaryKey, indexes, disturb } = tables(random, rowCount);
  const captured = kernel.state;
  kernel.state = branchOf(captured);
  const inSlices = (state: KernelState, asked: Query) => {
    kernel.state = branchOf(kernel.state);
    const run = new QueryRun(state, asked);
    for (let answer = run.advance(); ; answer = run.advance()) {
      if (answer !== undefined) return answer;
      seen.add('paused');
      disturb();
    }
  };
  const ways = {
    captured: (asked: Query) => inSlices(captured, asked),
    past: (asked: Query) => inSlices(kernel.state, { ...asked, at: { position: captured.position } }),
    inLog: (asked: Query) => query({ ...captured, version: 2 }, asked),
  };
  for (let i = 0; i < queryCount; i++) {
    const asked = randomQuery(random, columns, indexes);
    const way = random.pick(['captured', 'captured', 'past', 'inLog'] as const);
    const sql = toSql(asked, primaryKey, pagesMax * asked.limit);
    const context = `${way} ${inspect(asked, { depth: null })}\n${sql}`;
    const rows: object[] = [];
    let cursor: string | undefined;
    for (let page = 0; page === 0 || (page < pagesMax && cursor !== undefined); page++) {
      const valid = validateQuery({ ...at, ...asked, cursor, explain: true });
      const answer = valid.ok ? ways[way](valid.value) : valid;
      if (!answer.ok) throw new Error(`${answer.error.message}\n${context}`);
      const { plan } = answer.value;
      seen.add(`${plan.indexes ? 'union' : plan.access}${plan.sorted ? ', sorted' : ''}`);
      rows.push(...answer.value.rows);
      cursor = answer.value.cursor;
    }
    const expected = db.selectObjects(sql);
    expect(
      rows.map((row) => normal(row, asked)),
      context,
    ).toEqual(expected.map((row) => normal(row, asked)));
    const wanted = means(expected, asked);
    // SQLite converts each large int to a float first, which is off by up to 1.
    const errors = means(rows, asked).map((mean, j) => Math.abs(mean - wanted[j]) / Math.max(1, Math.abs(mean)));
    expect(Math.max(0, ...errors), context).toBeLessThan(columns.some(({ type }) => type === 'int') ? 1e-9 : 1e-15);
    if (random.oneIn(4)) disturb();
  }
  db.close();
}

test.each([
  { rowCounts: [0, 1, 40, 150], numRuns: 40, queries: 40 },
  { rowCounts: [5000], numRuns: 4, queries: 80 },
])('random queries on $rowCounts rows give the answers of SQLite', ({ rowCounts, numRuns, queries }) => {
  const seen = new Set<string>();
  const property = fc.property(fc.noShrink(fc.nat()), fc.constantFrom(...rowCounts), (seed, rowCount) =>
    compare(seed, rowCount, queries, seen),
  );
  fc.assert(property, { numRuns: numRuns * Number(process.env['SQLITE_ROUNDS'] ?? 1), endOnFailure: true });
  expect([...seen]).toEqual(
    expect.arrayContaining(['paused', 'scan', 'index', 'index, sorted', 'primary-key', 'union, sorted']),
  );
});
