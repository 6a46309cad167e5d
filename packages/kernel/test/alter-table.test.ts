import { expect, test } from 'vitest';
import { type CommandInput, columnPlacesMax, decode, encode, recomputeStateHash, stateHash } from '../src/index.ts';
import { Kernel } from './kernel.ts';

const at = { tenantId: 1, table: 'parts' } as const;
const alter = (changes: Record<string, unknown>): CommandInput =>
  ({ type: 'AlterTable', ...at, ...changes }) as CommandInput;
const insert = (row: Record<string, string | number | null>): CommandInput => ({ type: 'Insert', ...at, row });

function workshop(): Kernel {
  const kernel = new Kernel();
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'workshop' },
    {
      type: 'CreateTable',
      ...at,
      columns: { id: 'int', name: 'text', weight: 'int?' },
      primaryKey: ['id'],
    },
    insert({ id: 1, name: 'bolt', weight: 5 }),
    insert({ id: 2, name: 'nut', weight: 2 }),
  );
  return kernel;
}

/** Restores the kernel from a checkpoint, which must not change its state. */
function restored(kernel: Kernel): Kernel {
  const chunks = encode(kernel.state);
  const read = decode(chunks);
  if (!read.ok) throw new Error(read.error);
  expect(encode(read.value)).toEqual(chunks);
  expect(stateHash(read.value)).toBe(stateHash(kernel.state));
  expect(stateHash(read.value)).toBe(recomputeStateHash(kernel.state));
  expect(read.value.usedBytes).toBe(kernel.state.usedBytes);
  const copy = new Kernel();
  copy.state = read.value;
  return copy;
}

test('existing rows show the default of a new column without being rewritten', () => {
  const kernel = workshop();
  const rows = kernel.state.tables.ascend().value.rows;
  expect(kernel.run(alter({ add: { stock: { type: 'int', default: 7 }, note: 'text?' } })).ok).toBe(true);
  expect(kernel.state.tables.ascend().value.rows).toBe(rows);
  kernel.run(insert({ id: 3, name: 'pin', stock: 1 }));
  for (const each of [kernel, restored(kernel)]) {
    expect(each.rows({ ...at, orderBy: ['stock', 'id'] })).toEqual([
      { id: 3, name: 'pin', weight: null, stock: 1, note: null },
      { id: 1, name: 'bolt', weight: 5, stock: 7, note: null },
      { id: 2, name: 'nut', weight: 2, stock: 7, note: null },
    ]);
    expect(each.rows({ ...at, where: { stock: 7, note: null }, select: ['id'] })).toEqual([{ id: 1 }, { id: 2 }]);
  }
});

test('an index on a new column includes existing rows and follows later writes', () => {
  const kernel = workshop();
  kernel.run(alter({ add: { stock: { type: 'int', default: 7 } } }), {
    type: 'CreateIndex',
    ...at,
    index: 'by_stock',
    columns: ['stock'],
  });
  for (const each of [kernel, restored(kernel)]) {
    each.run({ type: 'Update', ...at, key: { id: 1 }, set: { stock: 1 } });
    const found = each.ask({ ...at, where: { stock: 7 }, select: ['id'], explain: true });
    expect(found).toMatchObject({ ok: true, value: { rows: [{ id: 2 }], plan: { access: 'index', examined: 1 } } });
    each.run({ type: 'Delete', ...at, key: { id: 2 } });
    expect(each.rows({ ...at, where: { stock: 7 } })).toEqual([]);
  }
});

test('a projection on new columns includes existing rows', () => {
  const kernel = workshop();
  const made = kernel.run(alter({ add: { stock: 'int?', shelf: { type: 'text', default: 'top' } } }), {
    type: 'CreateProjection',
    ...at,
    projection: 'by_shelf',
    where: { shelf: { prefix: 't' } },
    groupBy: ['shelf'],
    aggregates: { parts: 'count', most: { max: 'stock' }, last: { max: 'shelf' } },
  });
  expect(made).toMatchObject({ ok: true, result: { groups: 1 } });
  for (const each of [kernel, restored(kernel)]) {
    expect(each.rows({ tenantId: 1, table: 'by_shelf' })).toEqual([
      { shelf: 'top', parts: 2, most: null, last: 'top' },
    ]);
  }
});

test('a dropped column is hidden at once, and removed from a row by its next write', () => {
  const kernel = workshop();
  const used = kernel.state.usedBytes;
  kernel.run(alter({ drop: ['name'] }));
  expect(kernel.error({ ...at, type: 'Update', key: { id: 1 }, set: { name: 'x' } }).code).toBe('ColumnNotFound');
  expect(kernel.rows({ tenantId: 1, table: '$tables', select: ['columns'] })[0]).toEqual({
    columns: [
      { name: 'id', type: 'int' },
      { name: 'weight', type: 'int?' },
    ],
  });
  const before = kernel.state.usedBytes;
  kernel.run({ type: 'Update', ...at, key: { id: 1 }, set: { weight: 6 } });
  expect(kernel.state.usedBytes).toBeLessThan(before);
  expect(kernel.state.usedBytes).toBeLessThan(used);
  // A new, unrelated column may reuse the name.
  kernel.run(alter({ add: { name: 'int?' } }));
  for (const each of [kernel, restored(kernel)]) {
    expect(each.rows(at)).toEqual([
      { id: 1, weight: 6, name: null },
      { id: 2, weight: 2, name: null },
    ]);
  }
});

test('columns are renamed simultaneously, also in the primary key and indexes', () => {
  const kernel = workshop();
  kernel.run({ type: 'CreateIndex', ...at, index: 'by_weight', columns: ['weight'] });
  expect(kernel.run(alter({ rename: { id: 'no', name: 'weight', weight: 'name' } })).ok).toBe(true);
  for (const each of [kernel, restored(kernel)]) {
    expect(each.rows({ ...at, where: { no: 1 } })).toEqual([{ no: 1, weight: 'bolt', name: 5 }]);
    expect(each.ask({ ...at, where: { name: 5 }, explain: true })).toMatchObject({
      value: { plan: { access: 'index' } },
    });
  }
});

test('an invalid alteration is rejected with a reason and changes nothing', () => {
  const kernel = workshop();
  kernel.run({ type: 'CreateIndex', ...at, index: 'by_weight', columns: ['weight'] });
  const hash = kernel.state.digest.hex();
  expect(kernel.error(alter({ drop: ['id'] })).message).toContain('the primary key');
  expect(kernel.error(alter({ drop: ['name', 'weight'] })).message).toContain('index "by_weight"');
  expect(kernel.error(alter({ drop: ['ghost'] })).code).toBe('ColumnNotFound');
  expect(kernel.error(alter({ rename: { ghost: 'x' } })).code).toBe('ColumnNotFound');
  expect(kernel.error(alter({ rename: { name: 'weight' } })).code).toBe('ColumnAlreadyExists');
  expect(kernel.error(alter({ add: { name: 'int?' } })).code).toBe('ColumnAlreadyExists');
  expect(kernel.error({ ...alter({ drop: ['name'] }), table: 'ghost' } as CommandInput).code).toBe('TableNotFound');
  expect(kernel.state.digest.hex()).toBe(hash);
  expect(() => kernel.run(alter({}))).toThrow('add, rename or drop');
  expect(() => kernel.run(alter({ add: { x: 'int' } }))).toThrow('default');
  expect(() => kernel.run(alter({ drop: ['name'], rename: { name: 'x' } }))).toThrow('renamed');
});

test('dropped columns count towards the limit on column places', () => {
  const kernel = workshop();
  for (let i = 3; i < columnPlacesMax; i++) {
    expect(kernel.run(alter({ add: { passing: 'int?' } }), alter({ drop: ['passing'] })).ok).toBe(true);
  }
  expect(kernel.error(alter({ add: { passing: 'int?' } })).code).toBe('StateTransitionFailed');
  expect(restored(kernel).rows(at)).toHaveLength(2);
});
