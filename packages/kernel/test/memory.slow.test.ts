import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { ChangeReading, namedKey } from '../src/index.ts';
import { Kernel } from './kernel.ts';
import { buffersOf, reachableFrom } from './reachable.ts';

const at = { tenantId: 1, table: 'jobs' } as const;
const ids = Array.from({ length: 500 }, (_, id) => id);
const deletes = ids.map((id) => ({ type: 'Delete', ...at, key: { id } }) as const);

test.each([
  ['one by one', deletes],
  [
    'in transactions',
    [0, 250].map((from) => ({ type: 'Transaction', tenantId: 1, commands: deletes.slice(from, from + 250) }) as const),
  ],
])('a table that was emptied %s and not written again keeps none of its rows in memory', (_, commands) => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int', task: 'text' }, primaryKey: ['id'] });
  kernel.run({ type: 'CreateTable', tenantId: 1, table: 'other', columns: { id: 'int' }, primaryKey: ['id'] });
  kernel.run(...ids.map((id) => ({ type: 'Insert', ...at, row: { id, task: 'to do' } }) as const));
  // The last command does not touch this table.
  const inserts = [1, 2].map((id) => ({ type: 'Insert', tenantId: 1, table: 'other', row: { id } }) as const);
  const last = { type: 'Transaction', tenantId: 1, commands: inserts } as const;
  expect(kernel.run(...commands, last).ok).toBe(true);
  const rows = kernel.state.tables.get(namedKey(1, 'jobs'))?.rows;
  expect(rows?.size).toBe(0);
  expect(reachableFrom(rows).size).toBeLessThan(100);
  expect(buffersOf(rows).bytes).toBeLessThan(2_048);
});

test('after a rejected transaction, a table does not keep the rows of other tables alive', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  for (const table of ['jobs', 'other']) {
    kernel.run({ type: 'CreateTable', tenantId: 1, table, columns: { id: 'int' }, primaryKey: ['id'] });
    kernel.run(...ids.map((id) => ({ type: 'Insert', tenantId: 1, table, row: { id } }) as const));
  }
  const insert = (table: string, id: number) => ({ type: 'Insert', tenantId: 1, table, row: { id } }) as const;
  const commands = [insert('jobs', -1), insert('other', -1), insert('jobs', 1)];
  expect(kernel.error({ type: 'Transaction', tenantId: 1, commands }).code).toBe('DuplicateKey');
  const reached = reachableFrom(kernel.state.tables.get(namedKey(1, 'jobs'))?.rows);
  const row = kernel.state.tables.get(namedKey(1, 'other'))?.rows.ascend().value;
  expect(row?.cells).toEqual([0]);
  expect(reached.has(row?.memory)).toBe(false);
});

/** Heap bytes that a schema may take for each byte that it counts for. */
const heapPerBudgetByte = 3;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

test('the state keeps no reference to the bytes of a command', () => {
  const kernel = new Kernel();
  const given = new Uint8Array([1, 2]);
  const columns = { id: 'bytes', extra: { type: 'bytes', default: given } } as const;
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns, primaryKey: ['id'] });
  kernel.run({
    type: 'CreateProjection',
    ...at,
    projection: 'p',
    where: { id: given },
    groupBy: ['id'],
    aggregates: { n: 'count' },
  });
  kernel.run({ type: 'Insert', ...at, row: { id: given } });
  const error = kernel.error({ type: 'Insert', ...at, row: { id: given } });
  expect(reachableFrom([kernel.state, error]).has(given)).toBe(false);
});

test('the conditions of a projection take no more memory than their part of the budget allows', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int' }, primaryKey: ['id'] });
  const { usedBytes } = kernel.state;
  const empty = heapBytes();
  for (let i = 0; i < 5; i++) {
    const where = { and: Array.from({ length: 200_000 }, () => ({})) };
    kernel.run({ type: 'CreateProjection', ...at, projection: `p${i}`, where, aggregates: { n: 'count' } });
  }
  expect((heapBytes() - empty) / (kernel.state.usedBytes - usedBytes)).toBeLessThan(heapPerBudgetByte);
});

test('column defaults take no more memory than their part of the budget allows', () => {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  const empty = heapBytes();
  for (let i = 0; i < 12; i++) {
    const doc = { type: 'json', default: Array.from({ length: 200_000 }, () => ({})) } as const;
    const columns = { id: 'int', doc } as const;
    kernel.run({ type: 'CreateTable', tenantId: 1, table: `t${i}`, columns, primaryKey: ['id'] });
  }
  expect((heapBytes() - empty) / kernel.state.usedBytes).toBeLessThan(heapPerBudgetByte);
});

/** A reader of changes that has seen a table before it was dropped, and that table's columns. */
function readerOfThePast() {
  const kernel = new Kernel();
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...at, columns: { id: 'int', task: 'text' }, primaryKey: ['id'] });
  kernel.run({ type: 'Insert', ...at, row: { id: 1, task: 'sleep' } });
  const reading = new ChangeReading({ ...at, where: { task: 'sleep' } });
  expect(reading.next(kernel.state, { through: 0, taken: 0 })).toMatchObject({ changes: [{ table: 'jobs' }] });
  return { reading, columns: new WeakRef(kernel.state.tables.get(namedKey(1, 'jobs'))?.columns ?? []) };
}

test("a watch does not keep a table's earlier columns alive", async () => {
  const { reading, columns } = readerOfThePast();
  // The target of a WeakRef stays alive until the current event-loop iteration ends.
  await new Promise((resolve) => setTimeout(resolve, 10));
  collect();
  expect(columns.deref()).toBeUndefined();
  expect(reading).toBeInstanceOf(ChangeReading);
});
