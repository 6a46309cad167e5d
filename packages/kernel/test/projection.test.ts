import { concatBytes } from '@kimberlite/base';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyBatch,
  type CommandInput,
  decode,
  encode,
  type KernelState,
  query,
  type Row,
  recomputeStateHash,
  stateHash,
  workRowsMax,
} from '../src/index.ts';
import { accept, committed } from './arbitrary.ts';
import { Kernel } from './kernel.ts';

const sales = { tenantId: 1, table: 'sales' } as const;
const insert = (id: number, row: object): CommandInput => ({ type: 'Insert', ...sales, row: { id, ...row } });
const byShop: CommandInput = {
  type: 'CreateProjection',
  projection: 'by_shop',
  ...sales,
  where: { void: false },
  groupBy: ['shop'],
  aggregates: {
    sales: 'count',
    total: { sum: 'amount' },
    mean: { avg: 'amount' },
    least: { min: 'amount' },
    most: { max: 'amount' },
    last: { max: 'note' },
    pieces: { sum: 'pieces' },
  },
};

function shop(): Kernel {
  const kernel = new Kernel();
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 'shops' },
    {
      type: 'CreateTable',
      ...sales,
      columns: {
        id: 'int',
        shop: 'text?',
        amount: 'float?',
        pieces: { type: 'int', default: 1 },
        void: { type: 'bool', default: false },
        note: 'text?',
      },
      primaryKey: ['id'],
    },
  );
  return kernel;
}

const rowsOf = (kernel: Kernel, table = 'by_shop'): readonly Row[] => kernel.rows({ tenantId: 1, table });

test("a projection's aggregates follow inserts, updates and deletes", () => {
  const kernel = shop();
  kernel.run(insert(1, { shop: 'north', amount: 0.1 }), byShop, insert(2, { shop: 'north', amount: 0.2 }));
  kernel.run(
    insert(3, { shop: 'south', amount: 5, void: true }),
    insert(4, { shop: 'north', amount: -0.1, note: 'x' }),
  );
  const north = { shop: 'north', sales: 3, total: 0.2, least: -0.1, most: 0.2, last: 'x', pieces: 3 };
  expect(rowsOf(kernel)).toEqual([{ ...north, mean: 0.2 / 3 }]);
  kernel.run({ type: 'Update', ...sales, key: { id: 3 }, set: { void: false, amount: null } });
  kernel.run({ type: 'Delete', ...sales, key: { id: 4 } });
  expect(rowsOf(kernel)).toMatchObject([
    { shop: 'north', sales: 2, least: 0.1, most: 0.2, last: null },
    { shop: 'south', sales: 1, total: null, mean: null, least: null, most: null, pieces: 1 },
  ]);
  const asked = { tenantId: 1, table: 'by_shop', where: { shop: 'south' }, select: ['sales'], explain: true };
  expect(kernel.ask(asked)).toMatchObject({ value: { rows: [{ sales: 1 }], plan: { access: 'primary-key' } } });
  for (const id of [1, 2, 3]) kernel.run({ type: 'Delete', ...sales, key: { id } });
  expect(rowsOf(kernel)).toEqual([]);
});

test('without groupBy there is one group, and a sum is null only while it overflows', () => {
  const kernel = shop();
  const all = {
    type: 'CreateProjection',
    projection: 'all',
    ...sales,
    aggregates: { n: 'count', p: { sum: 'pieces' } },
  };
  expect(kernel.run(all as CommandInput)).toMatchObject({ ok: true, result: { groups: 0, state: 'ready' } });
  expect(rowsOf(kernel, 'all')).toEqual([{ n: 0, p: null }]);
  kernel.run(insert(1, { pieces: 2n ** 63n - 1n }), insert(2, { pieces: 1 }));
  expect(rowsOf(kernel, 'all')).toEqual([{ n: 2, p: null }]);
  kernel.run({ type: 'Delete', ...sales, key: { id: 2 } });
  expect(rowsOf(kernel, 'all')).toEqual([{ n: 1, p: 2n ** 63n - 1n }]);
});

test('names, columns and types are checked, and what a projection uses cannot be dropped', () => {
  const kernel = shop();
  kernel.run(byShop);
  const create = (changes: object): CommandInput => ({ ...byShop, projection: 'other', ...changes }) as CommandInput;
  expect(kernel.error(byShop).code).toBe('TableAlreadyExists');
  expect(kernel.error(create({ projection: 'sales' })).code).toBe('TableAlreadyExists');
  expect(
    kernel.error({ type: 'CreateTable', tenantId: 1, table: 'by_shop', columns: { id: 'int' }, primaryKey: ['id'] })
      .code,
  ).toBe('TableAlreadyExists');
  expect(kernel.error(create({ groupBy: ['ghost'] })).code).toBe('ColumnNotFound');
  expect(kernel.error(create({ aggregates: { x: { sum: 'note' } } })).code).toBe('TypeMismatch');
  expect(() => kernel.run(create({ aggregates: { x: { median: 'amount' } } }))).toThrow(
    '"count" or an object that applies one of',
  );
  expect(() => kernel.run(create({ aggregates: { shop: 'count' } }))).toThrow('groupBy');
  for (const column of ['shop', 'amount', 'void']) {
    expect(kernel.error({ type: 'AlterTable', ...sales, drop: [column] }).message).toContain('projection "by_shop"');
    expect(kernel.error({ type: 'AlterTable', ...sales, rename: { [column]: 'x' } }).message).toContain('by_shop');
  }
  const write: CommandInput = { type: 'Insert', tenantId: 1, table: 'by_shop', row: { shop: 'a' } };
  expect(kernel.error(write).message).toContain('use its source table "sales"');
  expect(kernel.error({ type: 'DropProjection', tenantId: 1, projection: 'x' }).code).toBe('ProjectionNotFound');
  const used = kernel.state.usedBytes;
  kernel.run(create({}));
  kernel.run(insert(1, { shop: 'a', amount: 1 }), { type: 'Delete', ...sales, key: { id: 1 } });
  kernel.run({ type: 'DropProjection', tenantId: 1, projection: 'other' });
  expect(kernel.state.usedBytes).toBe(used);
  kernel.run({ type: 'DropTable', ...sales });
  expect(kernel.rows({ tenantId: 1, table: '$projections' })).toEqual([]);
});

test('a value too long for a key is rejected if a projection must order it', () => {
  const kernel = shop();
  kernel.run(byShop);
  expect(kernel.error(insert(1, { note: 'x'.repeat(2_000) })).code).toBe('RowTooLarge');
  expect(kernel.run(insert(1, { note: 'x'.repeat(2_000), void: true })).ok).toBe(true);
  expect(kernel.error({ type: 'Update', ...sales, key: { id: 1 }, set: { void: false } }).code).toBe('RowTooLarge');
});

/** The same projection, rebuilt from the current rows. */
function recomputed(kernel: Kernel): readonly Row[] {
  const fresh = new Kernel();
  fresh.state = kernel.state;
  fresh.timestamp = kernel.timestamp;
  fresh.run({ ...byShop, projection: 'anew' } as CommandInput);
  fresh.finishWork();
  return rowsOf(fresh, 'anew');
}

test('on a large table it is built in slices while writes continue', () => {
  const kernel = shop();
  const count = workRowsMax + 100;
  kernel.run(...Array.from({ length: count }, (_, id) => insert(id, { shop: `s${id % 7}`, amount: id / 8 })));
  expect(kernel.run(byShop)).toMatchObject({ result: { state: 'building' } });
  expect(kernel.ask({ tenantId: 1, table: 'by_shop' })).toMatchObject({ ok: false, error: { retryable: true } });
  // Rows on both sides of the build's progress.
  for (const id of [3, count - 3, count - 2]) {
    kernel.run({ type: 'Update', ...sales, key: { id }, set: { shop: 'moved' } });
  }
  kernel.run({ type: 'Delete', ...sales, key: { id: count - 1 } }, insert(count, { shop: 's1', amount: -7 }));
  expect(kernel.finishWork()).toBeGreaterThan(5);
  expect(rowsOf(kernel)).toHaveLength(8);
  expect(rowsOf(kernel)).toEqual(recomputed(kernel));
});

const id = fc.integer({ min: 0, max: 9 });
const member = {
  shop: fc.constantFrom(null, 'a', 'b'),
  amount: fc.constantFrom(null, 0.1, -0.1, 1e300, -1e300, 5e-324, 3),
  pieces: fc.constantFrom<unknown>(1, -4, '9223372036854775807', '-9223372036854775808'),
  void: fc.boolean(),
  note: fc.constantFrom(null, 'x', 'y', '\u{1f600}'),
};
const some = fc.record(member, { requiredKeys: [] });
const command = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(id, some).map(([i, row]) => insert(i, row)) },
  {
    weight: 2,
    arbitrary: fc.tuple(id, some).map(([i, row]) => ({ type: 'Upsert', ...sales, row: { id: i, ...row } })),
  },
  {
    weight: 4,
    arbitrary: fc.tuple(id, fc.record(member)).map(([i, set]) => ({ type: 'Update', ...sales, key: { id: i }, set })),
  },
  { weight: 3, arbitrary: id.map((i) => ({ type: 'Delete', ...sales, key: { id: i } })) },
);

const bytes = (state: KernelState): string => Buffer.from(concatBytes(encode(state))).toString('latin1');

/** The same by brute force, except for sums of floats. */
function naive(rows: readonly Row[]): readonly Row[] {
  const groups = new Map<unknown, Row[]>();
  for (const row of rows) {
    if (row['void'] === false) groups.set(row['shop'], [...(groups.get(row['shop']) ?? []), row]);
  }
  const numbers = (group: readonly Row[]) =>
    group.map((row) => row['amount']).filter((amount) => typeof amount === 'number');
  return [...groups]
    .sort(([a], [b]) => (String(a ?? '') < String(b ?? '') ? -1 : 1))
    .map(([shop, group]) => {
      const pieces = group.reduce((sum, row) => sum + BigInt(row['pieces'] as number), 0n);
      const amounts = numbers(group);
      return {
        shop: shop as string | null,
        sales: group.length,
        least: amounts.length === 0 ? null : Math.min(...amounts),
        most: amounts.length === 0 ? null : Math.max(...amounts),
        pieces:
          BigInt.asIntN(64, pieces) !== pieces ? null : Number.isSafeInteger(Number(pieces)) ? Number(pieces) : pieces,
      };
    });
}

test('after any commands, single or batched, it equals a rebuilt projection and a restored one', () => {
  fc.assert(
    fc.property(fc.array(command, { maxLength: 60, size: 'max' }), fc.integer({ min: 1, max: 20 }), (raw, size) => {
      const start = shop();
      start.run(byShop);
      const entries = committed(start.state, raw.map(accept));
      const whole = applyBatch(start.state, entries).state;
      let state = start.state;
      for (let i = 0; i < entries.length; i += size) {
        const before = query(state, { tenantId: 1, table: 'by_shop' });
        const old = state;
        state = applyBatch(state, entries.slice(i, i + size)).state;
        expect(query(old, { tenantId: 1, table: 'by_shop' })).toEqual(before);
      }
      const restored = decode(encode(state));
      if (!restored.ok) throw new Error(restored.error);
      const kernel = new Kernel();
      kernel.timestamp = state.timestamp;
      kernel.state = whole;
      const anew = recomputed(kernel);
      expect(anew).toMatchObject(naive(kernel.rows(sales)));
      for (const each of [whole, state, restored.value]) {
        kernel.state = each;
        expect(rowsOf(kernel)).toEqual(anew);
        expect(each.usedBytes).toBe(whole.usedBytes);
        expect(stateHash(each)).toBe(recomputeStateHash(each));
        expect(bytes(each) === bytes(whole)).toBe(true);
      }
    }),
    { numRuns: 100 },
  );
});
