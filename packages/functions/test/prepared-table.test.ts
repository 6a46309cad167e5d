import { protocolVersion } from '@kimberlite/base';
import { checkCommand, finishCommand } from '@kimberlite/client/internal';
import { checkPart, parseCommand, plainCommand } from '@kimberlite/kernel';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Step } from '../../language/src/shapes/shape-trie.ts';
import { defineFunctions, defineTable, mutation, z } from '../src/index.ts';
import { preparedTable } from '../src/runtime/tables/prepared-table.ts';
import { call, Primary } from './primary.ts';

const items = defineTable('items', {
  columns: { id: 'int', n: 'int', at: 'timestamp?', meta: 'json?' },
  primaryKey: ['id'],
});

const mostly = (usual, ...odd) => fc.oneof({ weight: 5, arbitrary: usual }, fc.constantFrom(...odd));
const value = mostly(
  fc.constantFrom(1, 2.5, 3n, 'a', new Date(5), { a: [1] }, Uint8Array.of(1)),
  null,
  undefined,
  Number.NaN,
  '\ud800',
  2n ** 70n,
  { a: 1n },
);
const name = mostly(fc.constantFrom('id', 'id', 'n', 'at'), '__proto__', 'not', '1');
const fields = mostly(
  fc.array(fc.tuple(name, value), { minLength: 1, maxLength: 2 }).map(Object.fromEntries),
  {},
  null,
  [1],
);
const option = fc.oneof(
  fc.constant({}),
  fc
    .tuple(
      fc.constantFrom('ifVersion', 'ttlMs', 'expiresAt', 'limit', 'merge', 'returning'),
      fc.constantFrom(0, 1, true, undefined, [], ['n'], ['n', 'n']),
    )
    .map(([member, given]) => ({ [member]: given })),
  fc.record({ where: mostly(fields, undefined, { n: { lt: 1 } }) }),
  fc.record({ max: fields }),
);
const draft = fc.oneof(
  fc.record({ type: fc.constantFrom('Insert', 'Upsert'), row: fields }),
  fc.record({ type: fc.constant('Update'), key: fields, set: fields }),
  fc.record({ type: fc.constant('Increment'), key: fields, add: fields }),
  fc.record({ type: fc.constant('Delete'), key: fields }),
);

function orNull(work) {
  try {
    return work();
  } catch {
    return null;
  }
}

test.each([
  ['an untyped', 'items'],
  ['a typed', items],
])('a prepared write to %s table is what the full validation gives', (_, table) => {
  const { calls, mapping } = preparedTable(table);
  let accepted = 0;
  for (const [members, options] of fc.sample(fc.tuple(draft, option), { seed: 1, numRuns: 5_000 })) {
    const prepared = orNull(() => calls.write({ ...members, ...options }, 7));
    if (prepared === null) continue;
    const command = finishCommand({ ...members, ...options, table: 'items' }, mapping);
    const valid = checkPart(command, 7, protocolVersion, false);
    expect([checkCommand(command), valid.error]).toEqual([null, undefined]);
    expect(plainCommand(prepared)).toEqual(plainCommand(parseCommand(valid.value)));
    accepted += 1;
  }
  expect(accepted).toBeGreaterThan(200);
});

const running = (handler) =>
  new Primary(defineFunctions({ run: mutation(z.any(), ({ tx }, input) => handler(tx.table(items), input)) }), [items]);

test('a getter in a row may use the table', () => {
  const primary = running((table) =>
    table.insert({
      id: 1,
      get n() {
        return table.get({ id: 9 })?.n ?? 2;
      },
    }),
  );
  primary.send([call('run')]);
  expect(primary.rows('items')).toMatchObject([{ id: 1, n: 2 }]);
});

test('a prepared table notices that a column has been altered', () => {
  const primary = running((table, id) => table.get({ id }));
  const insert = (row) => ({ type: 'Insert', tenantId: 1, table: 'items', row });
  primary.send([insert({ id: 1, n: 1, at: 5_000 })]);
  expect(primary.send([call('run', 1)])).toEqual([{ id: 1, n: 1, at: new Date(5), meta: null }]);
  const alter = { type: 'AlterTable', tenantId: 1, table: 'items', change: { n: { nullable: true } } };
  expect(primary.send([alter, insert({ id: 2 })])).toEqual([undefined, undefined]);
  expect(primary.send([call('run', 2)])[0].message).toMatch(/column "n" of table "items" has null/);
});

test('an invalid name, which may be of any size, does not enter the cache of forms', () => {
  const { calls } = preparedTable('x'.repeat(10_000));
  const steps = vi.spyOn(Step.prototype, 'to');
  onTestFinished(() => steps.mockRestore());
  expect([calls.key({ id: 1 }), calls.write({ type: 'Delete', key: { id: 1 } }, 1)]).toEqual([null, null]);
  expect(steps.mock.calls.length).toBe(0);
});
