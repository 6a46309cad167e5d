import { stateHash } from '@kimberlite/kernel';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FoundRows } from '../../kernel/src/commands/rows/found-rows.ts';
import { FieldPacker } from '../../kernel/src/fork/field-packer.ts';
import { defineFunctions, defineTable, mutation, z } from '../src/index.ts';
import { PreparedTable } from '../src/runtime/tables/prepared-table.ts';
import { call, Primary } from './primary.ts';

const items = defineTable('items', {
  columns: {
    group: 'text',
    id: 'int',
    n: { type: 'int', default: 5 },
    ratio: 'float?',
    price: 'decimal?',
    token: 'uuid?',
    at: 'timestamp?',
    meta: 'json?',
    blob: 'bytes?',
    note: 'text?',
    done: { type: 'bool', default: false },
    made: { type: 'timestamp', generated: 'now' },
  },
  primaryKey: ['group', 'id'],
});

const mostly = (usual, ...odd) => fc.oneof({ weight: 40, arbitrary: usual }, fc.constantFrom(...odd));
const of = (...values) => mostly(fc.constantFrom(...values), null, undefined, 1.5, 'x', '\ud800', Number.NaN, [1n]);
const some = (members) =>
  fc
    .shuffledSubarray(Object.keys(members), { minLength: 1, maxLength: 2 })
    .chain((names) => fc.record(Object.fromEntries(names.map((name) => [name, members[name]]))));
const uuid = '0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17';
const numbers = { n: of(1, -7, 2 ** 40, 3n, '4', 2n ** 60n), ratio: of(2, -0, 0.5), price: of('1.50', 2) };
const cells = some({
  ...numbers,
  token: of(uuid, uuid.toUpperCase()),
  at: of(new Date(5), '2030-01-01', null),
  meta: of({ b: [1], a: 'é"' }, 'text', 1, null),
  blob: of(Uint8Array.of(0, 1), 'AQI='),
  note: of('', 'é😀', 'long '.repeat(30), undefined),
  done: of(true),
});
const key = mostly(
  fc.constantFrom({ group: 'a', id: 1 }, { id: 1n, group: 'a' }, { group: 'é\0', id: -1 }),
  { group: 'a' },
  { group: 'a', id: 1, n: 1 },
  { group: 'a', id: undefined },
);
const row = fc.tuple(key, cells).map(([first, second]) => ({ ...first, ...second }));
const comparison = fc.oneof(of(2, 5), some({ lt: of(3, 2 ** 50), gte: of(-99, 2), ne: of(2, 5) }));
const where = mostly(
  some({ n: comparison, ratio: comparison }),
  { at: 1 },
  { at: { lt: new Date(9) } },
  { not: { lt: 1 } },
);
const method = (name, ...args) => fc.tuple(fc.constant(name), ...args);
const names = fc.constantFrom(['n'], ['made', 'meta', 'id'], ['at', '$expiresAt'], ['*'], ['n', 'n'], []);
const step = fc.oneof(
  { weight: 8, arbitrary: method('get', key) },
  { weight: 3, arbitrary: method('upsert', row, fc.constantFrom(undefined, { merge: true })) },
  { weight: 3, arbitrary: method('update', key, cells) },
  { weight: 2, arbitrary: method('increment', key, some(numbers), fc.record({ where })) },
  method('increment', key, some(numbers)),
  { weight: 2, arbitrary: method('get', key, fc.record({ select: names })) },
  method('update', key, cells, fc.record({ returning: names })),
  method('max', key, some(numbers)),
  method('insert', row),
  method('delete', key),
  method('updateWhere', fc.constant({}), cells),
);
const scripts = fc.sample(fc.array(step, { minLength: 1, maxLength: 6 }), { seed: 1, numRuns: 600 });

function outcomesOf(table, version?) {
  const run = mutation(z.int(), ({ tx }, i) => scripts[i].map(([name, ...args]) => tx.table(table)[name](...args)));
  const primary = new Primary(defineFunctions({ run }), [items]);
  primary.version = version ?? primary.version;
  return scripts.map((_, i) => [primary.send([call('run', i)])[0], stateHash(primary.state)]);
}

test.each([
  ['an untyped table', 'items'],
  ['a typed table', items],
  ['a table whose runs are logged as commands', items, 3],
])('calls on %s give what validated commands give', (_, table, version) => {
  const direct = outcomesOf(table, version);
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(FieldPacker.prototype, 'pack').mockReturnValue(null);
  vi.spyOn(PreparedTable.prototype, 'plainReader').mockReturnValue(null);
  vi.spyOn(FoundRows.prototype, 'take').mockReturnValue(undefined);
  expect(direct).toEqual(outcomesOf(table, version));
  expect(direct.filter(([outcome]) => Array.isArray(outcome)).length).toBeGreaterThan(150);
});

const table = (name, more) => ({ type: 'CreateTable', tenantId: 1, table: name, primaryKey: ['id'], ...more });

test('a write does not use a row that a cascade has changed since it was read', () => {
  const run = mutation(z.any(), ({ tx }) => {
    tx.table('parents').insert({ id: 1 });
    tx.table('children').insert({ id: 1, parent: 1 });
    tx.table('children').get({ id: 1 });
    tx.table('parents').delete({ id: 1 });
    tx.table('children').insert({ id: 1 });
    return tx.table('children').get({ id: 1 });
  });
  const references = { owner: { columns: ['parent'], table: 'parents', onDelete: 'cascade' } };
  const primary = new Primary(defineFunctions({ run }), []);
  primary.send([
    table('parents', { columns: { id: 'int' } }),
    table('children', { columns: { id: 'int', parent: 'int?' }, references }),
  ]);
  expect(primary.send([call('run')])).toEqual([{ id: 1, parent: null }]);
});

test.each([
  ['get', (files, id) => files.get({ id })],
  ['query', (files, id) => files.query({ where: { id } }).rows[0]],
  ['delete', (files, id) => files.delete({ id }, { returning: true }).row],
])('a handler that changes the bytes of a default from %s leaves the schema as it was', (_, rowOf) => {
  const read = mutation(z.int(), ({ tx }, id) => rowOf(tx.table('files'), id).content[0]++);
  const primary = new Primary(defineFunctions({ read }), []);
  primary.send([
    table('files', { columns: { id: 'int' } }),
    { type: 'InsertMany', tenantId: 1, table: 'files', rows: [{ id: 1 }, { id: 2 }] },
    { type: 'AlterTable', tenantId: 1, table: 'files', add: { content: { type: 'bytes', default: Uint8Array.of(7) } } },
  ]);
  expect(primary.send([call('read', 1), call('read', 2)])).toEqual([7, 7]);
});
