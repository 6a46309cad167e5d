import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';

const directory = temporaryDirectory();
afterAll(directory.remove);

const source = `
import { randomBytes } from 'node:crypto';
import { defineFunctions, defineTable, mutation, query, reject, z } from 'kimberlite/functions';

const stock = defineTable('stock', { columns: { sku: 'text', count: 'int' }, primaryKey: ['sku'] });
const holds = defineTable('holds', {
  columns: { id: 'text', sku: 'text', count: 'int', customer: 'text', note: 'text' },
  primaryKey: ['id'],
  indexes: { by_customer: { columns: ['customer'] } },
});
let calls: number = 0;

function release(tx, { id, sku, count }) {
  tx.table(holds).delete({ id });
  tx.table(stock).increment({ sku }, { count });
}

export default defineFunctions({
  hold: mutation(z.object({ sku: z.string(), count: z.int().min(1).max(3) }), ({ tx, caller }, { sku, count }) => {
    const item = tx.table(stock).get({ sku });
    if (item === null || item.count < count) return reject('SoldOut');
    const id = crypto.randomUUID();
    const note = [Math.random(), Date.now(), new Date().getTime(), randomBytes(4).toString('hex'), calls++].join();
    tx.table(stock).update({ sku }, { count: item.count - count });
    tx.table(holds).insert({ id, sku, count, customer: caller.id, note });
    tx.schedule(id, { afterMs: 900_000 }, 'expire', { id });
    return { id, note };
  }),
  cancel: mutation(z.object({ id: z.uuid() }), ({ tx, caller }, { id }) => {
    const hold = tx.table(holds).get({ id });
    if (hold?.customer !== caller.id) return reject('NotYours');
    release(tx, hold);
    tx.cancel(id);
  }),
  expire: mutation(z.object({ id: z.string() }), ({ tx }, { id }) => release(tx, tx.table(holds).get({ id })), { role: 'timer' }),
  mine: query(z.object({}), ({ tx, caller }) => tx.table(holds).query({ where: { customer: caller.id } }).rows),
});

export const tables = [stock, holds];
export const setup = ({ tx }) => tx.table(stock).insertMany([{ sku: 'green-tea', count: 20 }, { sku: 'teapot', count: 10 }]);
export const invariants = {
  'nothing is lost': ({ tx }) =>
    [stock, holds].flatMap((table) => tx.table(table).query().rows).reduce((sum, { count }) => sum + count, 0) === 30,
};
`;

let modules = 0;

/** Writes the module with one change. */
function app(from = '', to = ''): string {
  expect(source).toContain(from);
  const path = join(directory.path, `app-${++modules}.ts`);
  writeFileSync(path, source.replace(from, to));
  return path;
}

async function simulate(...args: string[]) {
  const { code, out, err } = await cli([...args, '--json']);
  expect(out, err).not.toBe('');
  return { code, ...JSON.parse(out) };
}

test('a sound module passes under faults, and every function runs, also a timer that is due much later', async () => {
  const faults = ['crash', 'partition', 'torn-write'];
  const report = await simulate('sim', '--functions', app(), '--seed', '2', '--faults', faults.join());
  expect(report).toMatchObject({ code: 0, runs: 1, failure: null, faults });
  for (const name of ['hold', 'cancel', 'expire', 'mine']) expect(report.functions[name].succeeded).toBeGreaterThan(0);
});

test('tables may refer to each other in any order and in a cycle', async () => {
  const linked = `export const tables = [
    { ...holds, references: { item: { columns: ['sku'], table: 'stock' } } },
    { ...stock, columns: { ...stock.columns, lastHold: 'text?' }, references: { last: { columns: ['lastHold'], table: 'holds' } } },
  ];`;
  const report = await simulate(
    'sim',
    '--functions',
    app('export const tables = [stock, holds];', linked),
    '--seed',
    '1',
  );
  expect(report).toMatchObject({ code: 0, failure: null });
  expect(report.functions.hold.succeeded).toBeGreaterThan(0);
});

test('a broken invariant is reported with its calls, and its seed reproduces them despite randomness', async () => {
  const path = app('increment({ sku }, { count })', 'increment({ sku }, { count: 1 })');
  const found = await simulate('sim', '--functions', path, '--seed', '1', '--runs', '5');
  expect(found).toMatchObject({
    code: 1,
    failure: { kind: 'invariant', message: expect.stringContaining('"nothing is lost" does not hold') },
  });
  expect(found.failure.recent.join('\n')).toMatch(/hold\(\{"sku":.*\) by (ann|bob|cai|admin) returned .*"note"/);
  expect(found.failure.recent.at(-1)).toMatch(/: (cancel|timer)/);
  const again = await simulate(...found.failure.replay.split(' ').slice(1));
  expect([again.failure, again.traceHash]).toEqual([found.failure, found.traceHash]);
});

test('a handler that throws is reported with its line and its call', async () => {
  const path = app('item === null || ', '');
  const { code, out } = await cli(['sim', '--functions', path, '--seed', '1']);
  expect(code).toBe(1);
  expect(out).toMatch(/function-failed: "hold" failed: Cannot read properties of null.*app-\d+\.ts:21/);
  expect(out).toContain('then: hold({"sku":');
});

test.each([
  ['export const tables', 'const tables', 'export const tables = [stock, orders]'],
  ['[stock, holds];', '[stock, 1];', 'expected a table definition'],
  ["'nothing is lost':", 'bad: 1, good:', '`invariants` must be an object of functions'],
  ['z.uuid()', "z.string().refine((id) => id === 'never')", 'No valid input for "cancel" was generated (input.id:'],
])('a module with %s replaced by %s gets advice', async (from, to, advice) => {
  const { code, err } = await cli(['sim', '--functions', app(from, to), '--seed', '1']);
  expect([code, err]).toEqual([1, expect.stringContaining(advice)]);
});
