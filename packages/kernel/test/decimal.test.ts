import fc from 'fast-check';
import { expect, test } from 'vitest';
import { PackedWriter } from '../../language/src/packed/packed.ts';
import { validateInVersion, workRowsMax } from '../src/index.ts';
import { parseDecimal } from '../../language/src/values/decimal.ts';
import { compareDecimalAt, decimalKey, decimalOfKey } from '../../language/src/packed/decimal-key.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const seed = 38_001;
const nines = '9'.repeat(38);
const tiny = `0.${'0'.repeat(37)}1`;

/** The model: a decimal as a whole number of 10^-38. */
function scaled(text: string): bigint {
  const [whole = '', fraction = ''] = text.split('.');
  return BigInt(whole + fraction.padEnd(38, '0'));
}
const order = (a: bigint, b: bigint): number => (a < b ? -1 : a > b ? 1 : 0);

/** Short values that often share digits, values near 2^53, and values of any length. */
const decimal = fc
  .oneof(
    fc.tuple(fc.bigInt(-120n, 120n), fc.nat(2)),
    fc.tuple(fc.bigInt(-(10n ** 15n), 10n ** 15n), fc.nat(14)),
    fc.tuple(fc.bigInt(-BigInt(nines), BigInt(nines)), fc.nat(38)),
  )
  .map(([units, scale]) => parseDecimal(`${units}e-${scale}`) as string);

function prices(values: readonly unknown[], type = 'decimal?') {
  const kernel = new ConstrainedKernel();
  kernel.create('t', { v: type });
  kernel.fill('t', values.length, (id) => ({ v: values[id] }), 0);
  return kernel;
}
const valuesOf = (kernel: ConstrainedKernel, query = {}) => kernel.all('t', query).map(({ v }) => v);

test.each([
  ['19.90', '19.9'],
  ['+007.', '7'],
  ['-.50', '-0.5'],
  ['-0.000', '0'],
  ['1.5E3', '1500'],
  ['0e999999999999', '0'],
  [`${nines}.000`, nines],
  ['1e-38', tiny],
  [0.1, '0.1'],
  [-0, '0'],
  [1e-7, '0.0000001'],
  [1e21, '1000000000000000000000'],
  [2n ** 63n - 1n, '9223372036854775807'],
])('%o is stored as %s', (given, stored) => {
  expect(valuesOf(prices([given]))).toEqual([stored]);
});

test.each([
  ...['', '.', '-', '1,5', ' 1', '1\n', '1e', '0x10', 'NaN', '١', true, [1]].map((v) => [v, 'is not a decimal number']),
  ...[`1${nines}`, `${nines}.5`, '1e-39', '1e38', '1e99999999999', '1'.repeat(1e5), 1e300].map((v) => [v, '38 digits']),
])('a bad value (%#) is refused', (v, text) => {
  expect(prices([1]).refuse('Insert', 't', { row: { id: 1, v } })).toMatchObject({
    code: 'TypeMismatch',
    message: expect.stringContaining(text as string),
  });
});

test('any text is refused, or becomes a canonical form of the same number', () => {
  const text = fc.string({ unit: fc.constantFrom(...'0000123459..-+eE x'), maxLength: 12 });
  const check = (given: string) => {
    const parsed = parseDecimal(given);
    const number = given === given.trim() && given !== '' && !given.includes('x') ? Number(given) : Number.NaN;
    if (parsed === undefined) return !(Math.abs(number) >= 1e-20 && Math.abs(number) < 1e20);
    return Number(parsed) === number && /^(0|-?[1-9]\d*|-?(0|[1-9]\d*)\.\d*[1-9])$/.test(parsed);
  };
  fc.assert(fc.property(text, check), { seed, numRuns: 5_000 });
});

test('keys and packed cells sort by value, and no key starts with another', () => {
  const writer = new PackedWriter();
  const check = (a: string, b: string) => {
    const [keyA, keyB, expected] = [decimalKey(a), decimalKey(b), order(scaled(a), scaled(b))];
    writer.reset().cell(a);
    expect([keyA < keyB ? -1 : Number(keyA > keyB), Math.sign(compareDecimalAt(writer.data, 0, keyB))]).toEqual([
      expected,
      expected,
    ]);
    expect([decimalOfKey(keyA), keyA.startsWith(keyB)]).toEqual([a, a === b]);
  };
  const examples: [string, string][] = [
    ['5', '5.1'],
    ['5.1', '5'],
    ['-5', '-5.1'],
    ['-5.1', '-5'],
    ['-5', '-5'],
  ];
  fc.assert(fc.property(decimal, decimal, check), { seed, numRuns: 1_000, examples });
});

test('conditions, order and cursors follow the values, with and without an index', () => {
  const check = (values: string[], bound: string) => {
    const kernel = prices(values);
    const sorted = values.toSorted((a, b) => order(scaled(a), scaled(b)));
    for (const isIndexed of [false, true]) {
      if (isIndexed) kernel.do('CreateIndex', 't', { index: 'by_v', columns: ['v'] });
      const found = (v: object) => valuesOf(kernel, { where: { v }, orderBy: ['v'] });
      expect(found({ gt: bound })).toEqual(sorted.filter((v) => scaled(v) > scaled(bound)));
      expect(found({ lte: bound })).toEqual(sorted.filter((v) => scaled(v) <= scaled(bound)));
      expect(found({ eq: `${values[0]}e0` })).toEqual(sorted.filter((v) => v === values[0]));
      expect(found({ in: [bound, values[0]] })).toEqual(sorted.filter((v) => v === bound || v === values[0]));
      const paged: unknown[] = [];
      let cursor: string | undefined;
      do {
        const orderBy = [{ column: 'v', direction: 'desc' }];
        const page = kernel.ask({ tenantId: 1, table: 't', orderBy, limit: 3, cursor }).value;
        paged.unshift(...page.rows.map(({ v }) => v).reverse());
        cursor = page.cursor;
      } while (cursor !== undefined);
      expect(paged).toEqual(sorted);
      const aggregates = { min: { min: 'v' }, max: { max: 'v' } };
      expect(kernel.all('t', { aggregates })).toEqual([{ min: sorted[0], max: sorted.at(-1) }]);
    }
  };
  fc.assert(fc.property(fc.array(decimal, { minLength: 1 }), decimal, check), { seed, numRuns: 40 });
});

const aggregates = { sum: { sum: 'v' }, avg: { avg: 'v' }, min: { min: 'v' }, max: { max: 'v' } };

test('sums are exact, and a projection agrees with a query after deletes and a restart', () => {
  const check = (values: string[], removed: string[]) => {
    const kernel = prices([...values, null, ...removed]);
    kernel.do('CreateProjection', 't', { projection: 'p', groupBy: [], aggregates });
    kernel.do('DeleteWhere', 't', { where: { id: { gt: values.length } } });
    const [row] = kernel.all('t', { aggregates });
    const total = values.reduce((sum, v) => sum + scaled(v), 0n);
    expect(scaled(row.sum as string)).toBe(total);
    expect(parseDecimal(row.avg as string)).toBe(row.avg);
    expect(Number(row.avg)).toSatisfy(
      (avg) => Math.abs(avg - Number(total) / 1e38 / values.length) <= Math.abs(avg) * 1e-14 + 1e-38,
    );
    expect(kernel.all('p')).toEqual([row]);
    kernel.restart();
    expect(kernel.all('p')).toEqual([row]);
  };
  const examples: [string[], string[]][] = [
    [Array(30).fill('999999999999999'), []],
    [['0.0000000000001', '999999999999999', '0.01', '-0.0000000000001'], [tiny]],
  ];
  const lists = [fc.array(decimal, { minLength: 1 }), fc.array(decimal, { maxLength: 3 })] as const;
  fc.assert(fc.property(...lists, check), { seed, numRuns: 60, examples });
});

test.each([
  [['0.1', '0.2'], '0.3', '0.15'],
  [['1', '1', '0'], '2', `0.${'6'.repeat(37)}7`],
  [['-10', '0', '0'], '-10', `-3.${'3'.repeat(37)}`],
  [[`-${tiny}`, '0'], `-${tiny}`, `-${tiny}`],
  [[`-${tiny}`, '0', '0'], `-${tiny}`, '0'],
  [[nines, nines], `1${'9'.repeat(37)}8`, nines],
  [[null], null, null],
])('%j has the sum %s and the mean %s', (values, sum, avg) => {
  expect(prices(values).all('t', { aggregates })).toMatchObject([{ sum, avg }]);
});

test('groups are ordered by the values of their sums and means', () => {
  const kernel = prices(['9', '10', '-2.5', '10.0']);
  for (const by of ['v', 'sum', 'avg', 'max'])
    expect(valuesOf(kernel, { groupBy: ['v'], aggregates, orderBy: [by] })).toEqual(['-2.5', '9', '10']);
});

test('increments are exact, and one that needs more digits is rejected', () => {
  const kernel = prices(['0.1']);
  const change = (members: object) =>
    kernel.do('Increment', 't', { key: { id: 0 }, returning: ['v'], ...members }).row.v;
  expect([{ add: { v: 0.2 } }, { max: { v: '10' } }, { min: { v: 9 } }, { add: { v: '-9.00' } }].map(change)).toEqual([
    '0.3',
    '10',
    '9',
    '0',
  ]);
  expect(change({ add: { v: nines }, where: { v: { lt: '0.5' } } })).toBe(nines);
  for (const v of [1, '-0.5'])
    expect(kernel.refuse('Increment', 't', { key: { id: 0 }, add: { v } })).toMatchObject({
      code: 'NumericOverflow',
      message: expect.stringContaining('more than 38 digits'),
    });
});

test('a decimal can be a primary key, a reference and the subject of a check', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('rates', { id: 'decimal' }, { checks: { small: { id: { lt: 20 } } } });
  kernel.create('t', { v: 'decimal' }, { references: { rate: { columns: ['v'], table: 'rates' } } });
  kernel.do('InsertMany', 'rates', { rows: ['19', 7.5, '-1'].map((id) => ({ id })) });
  kernel.do('Insert', 't', { row: { id: 1, v: '7.50' } });
  kernel.restart();
  expect(kernel.ids('rates')).toEqual(['-1', '7.5', '19']);
  expect(kernel.refuse('Insert', 'rates', { row: { id: '19.0' } }).key).toEqual({ id: '19' });
  expect(kernel.refuse('Insert', 'rates', { row: { id: '100' } }).code).toBe('CheckViolation');
  expect(kernel.refuse('Delete', 'rates', { key: { id: 7.5 } }).code).toBe('ReferenceViolation');
});

test('paths, related rows, long lists and having compare decimals by value', () => {
  const kernel = new ConstrainedKernel();
  kernel.create('rates', { id: 'decimal', fee: 'decimal' });
  kernel.create('t', { v: 'decimal' }, { references: { rate: { columns: ['v'], table: 'rates' } } });
  kernel.do('InsertMany', 'rates', { rows: [-1, 9, 10].map((id) => ({ id, fee: `${id}.10` })) });
  kernel.fill('t', 4, (id) => ({ v: [10, 9, -1, 9][id] }), 0);
  expect(valuesOf(kernel, { where: { 'rate.fee': { gt: 2 } }, orderBy: ['rate.fee'] })).toEqual(['9', '9', '10']);
  expect(kernel.ids('t', { v: { in: [100, '10.0', 8, 7, 6, 0.5, -10, -9, '-1.0', -2] } })).toEqual([0, 2]);
  expect(kernel.ids('rates', { t: { some: { id: { lt: 2 } } } })).toEqual(['9', '10']);
  expect(kernel.all('t', { with: { rate: true } })[2].rate).toEqual({ id: '-1', fee: '-1.1' });
  const totals = { groupBy: ['v'], aggregates: { total: { sum: 'rate.fee' } }, having: { total: { gt: 9 } } };
  expect(kernel.all('t', totals)).toEqual([
    { v: '9', total: '18.2' },
    { v: '10', total: '10.1' },
  ]);
});

test.each([
  ['int', 'decimal', [10, 2n ** 62n, 9], ['9', '10', '4611686018427387904']],
  ['float', 'decimal', [10, 0.1, -1e-7], ['-0.0000001', '0.1', '10']],
  ['text', 'decimal', ['10.50', '9', null], [null, '9', '10.5']],
  ['decimal', 'text', ['10.50', '9'], ['10.5', '9']],
])('a column of type %s becomes %s, and its index takes the new order', (from, type, values, expected) => {
  const kernel = prices(values, `${from}?`);
  kernel.do('CreateIndex', 't', { index: 'by_v', columns: ['v'], unique: true });
  const paged = { tenantId: 1, table: 't', orderBy: ['v'], limit: 1 };
  const { cursor } = kernel.ask(paged).value;
  kernel.do('AlterTable', 't', { change: { v: { type } } });
  expect(kernel.ask({ ...paged, cursor })).toMatchObject({ error: { path: 'cursor' } });
  expect(valuesOf(kernel, { orderBy: ['v'] })).toEqual(expected);
  kernel.restart();
});

test.each([
  ['float', [1, 1e300], 'CheckViolation'],
  ['text', ['1', '1,5'], 'CheckViolation'],
  ['text', ['1.5', '1.50'], 'UniqueViolation'],
])('a %s column with %j keeps its type', (type, values, code) => {
  const kernel = prices(values, type);
  kernel.do('CreateIndex', 't', { index: 'by_v', columns: ['v'], unique: true });
  expect(kernel.refuse('AlterTable', 't', { change: { v: { type: 'decimal' } } }).code).toBe(code);
  expect(valuesOf(kernel)).toEqual(values);
});

test('a change in the background finds values that become equal, and succeeds without them', () => {
  const last = workRowsMax + 50;
  const kernel = prices([...Array.from({ length: last }, (_, i) => `${i}.0`), '3.00'], 'text');
  kernel.do('CreateIndex', 't', { index: 'by_v', columns: ['v'], unique: true });
  kernel.finishWork();
  const convert = () => {
    expect(kernel.do('AlterTable', 't', { change: { v: { type: 'decimal' } } })).toEqual({ state: 'building' });
    kernel.restart();
    kernel.finishWork();
    return valuesOf(kernel, { orderBy: ['v'], limit: 3 });
  };
  expect(convert()).toEqual(['0.0', '1.0', '10.0']);
  expect(kernel.schema('t').lastFailure).toMatchObject({ code: 'UniqueViolation' });
  kernel.do('Delete', 't', { key: { id: last } });
  expect(convert()).toEqual(['0', '1', '2']);
});

test.each(['decimal', 'uuid?'])('the type %s needs protocol version 3', (v) => {
  const command = { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', v }, primaryKey: ['id'] };
  expect([1, 2, 3].map((version) => validateInVersion(command, version).ok)).toEqual([false, false, true]);
});
