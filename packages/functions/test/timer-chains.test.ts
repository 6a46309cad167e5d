import { expect, test } from 'vitest';
import { defineFunctions, defineTable, mutation, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

const steps = defineTable('steps', { columns: { n: 'int' }, primaryKey: ['n'] });

const app = defineFunctions({
  start: mutation(z.any(), ({ tx }, { timer, timing, name, input }) => void tx.schedule(timer, timing, name, input)),
  /** Records its number, and schedules the next step under the next of `names`. */
  step: mutation(z.any(), ({ tx }, { n, last, names, timing }) => {
    tx.table(steps).insert({ n });
    if (n < last) tx.schedule(names[n % names.length], timing, 'step', { n: n + 1, last, names, timing });
  }),
  ensure: mutation(z.any(), ({ tx }) => void tx.schedule('a', { everyMs: 1_000, ifNotExists: true }, 'ensure')),
  count: mutation(z.any(), ({ tx }) => void tx.table(steps).insert({ n: tx.table(steps).query().rows.length })),
  peek: mutation(z.string(), ({ tx }, table) => tx.table(table).query().rows),
});

function started(...timers) {
  const primary = new Primary(app, [steps]);
  primary.send(timers.map((timer) => call('start', { timer: 'a', timing: { afterMs: 10 }, name: 'step', ...timer })));
  return primary;
}

function advance(primary, ops, ms = 20) {
  for (let op = 0; op < ops; op++) primary.commit(primary.dueAfter(ms));
  return primary.rows('steps').map(({ n }) => n);
}

test.each([
  { names: ['a'], timing: { afterMs: 10 } },
  { names: ['a'], timing: { afterMs: 10, ifNotExists: true } },
  { names: ['a'], timing: { afterMs: 0 } },
  { names: ['a', 'b'], timing: { afterMs: 0 } },
  { names: ['b', 'c'], timing: { afterMs: 0 } },
])('every step of a chain of timers commits once: %j', (chain) => {
  const primary = started({ input: { n: 1, last: 5, ...chain } });
  expect(advance(primary, 8)).toEqual([1, 2, 3, 4, 5]);
  expect(primary.runs.filter(({ name }) => name === 'step')).toHaveLength(5);
});

test('a chain that schedules itself for the past does not keep other timers waiting', () => {
  const primary = started(
    { input: { n: 1, last: 99, names: ['a'], timing: { at: new Date('2029-01-01') } } },
    { timer: 'other', timing: { afterMs: 11 }, input: { n: 100, last: 0 } },
  );
  expect(advance(primary, 2)).toEqual([1, 2, 100]);
});

test('a repeating timer exists while it runs', () => {
  const primary = started({ timing: { everyMs: 1_000 }, name: 'ensure' });
  advance(primary, 3, 1_000);
  expect(primary.rows('$timers')).toMatchObject([{ state: 'pending', runs: 3 }]);
});

test('a timer that keeps conflicting steps back, and later timers run', () => {
  const primary = started({ name: 'count' }, { timer: 'b', timing: { afterMs: 100 }, input: { n: 100, last: 0 } });
  for (const n of [50, 51]) {
    const run = primary.dueAfter(20);
    primary.send([{ type: 'Insert', tenantId: 1, table: 'steps', row: { n } }]);
    primary.commit(run);
  }
  expect(primary.rows('$timers')[0]).toMatchObject({ state: 'pending', lastError: 'Conflict' });
  expect(advance(primary, 1, 1)).toEqual([50, 51]);
  expect(advance(primary, 1, 100)).toEqual([2, 50, 51, 100]);
});

test.each(['$tenants', '$timers'])('a mutation cannot read %s', (table) => {
  expect(started().send([call('peek', table)])).toMatchObject([
    { code: 'FunctionFailed', message: expect.stringContaining('cannot read the system table') },
  ]);
});
