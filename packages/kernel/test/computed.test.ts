import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { signatures } from '../../language/src/queries/signatures.ts';
import {
  answerTypes,
  computedTypes,
  QueryRun,
  queryTables,
  storeOutcome,
  validateInVersion,
  validateQuery,
} from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';
import { asReadBack } from './kernel.ts';

// The comparison with SQLite covers ordinary values. These tests cover what SQLite cannot judge.

const columns = {
  n: 'int',
  big: 'int',
  x: 'float',
  price: 'decimal',
  name: 'text',
  none: 'int?',
  at: 'timestamp',
  doc: 'json',
  up: 'int?',
};
const doc = { size: 2.5, tags: ['a'], flag: true, digits: '12' };
const row = { n: 7, big: 2n ** 53n + 1n, x: 1.005, price: '19.9', name: 'Ada', at: '2024-02-29T23:30Z', doc };

function filled(count = 1, more = (_id: number) => ({})) {
  const kernel = new ConstrainedKernel();
  kernel.version = 4;
  kernel.create('t', columns, { references: { parent: { columns: ['up'], table: 't', inverse: 'children' } } });
  for (let done = 0; done < count; done += 2_000)
    kernel.fill('t', Math.min(2_000, count - done), (id) => ({ ...row, ...more(id) }), done + 1);
  return kernel;
}

const one = filled();
const t = { tenantId: 1, table: 't' };
const decimal = (value: string) => ({ cast: [{ value }, 'decimal'] });

test.each([
  [{ add: ['big', 2] }, 2n ** 53n + 3n],
  [{ subtract: ['big', 'big'] }, 0],
  [{ multiply: [94_906_267, 94_906_267] }, 9_007_199_515_875_289n],
  [{ multiply: [0, -1] }, 0],
  [{ quotient: ['big', -3] }, -3_002_399_751_580_331],
  [{ gt: ['big', { cast: ['big', 'float'] }] }, true],
  [{ multiply: ['price', 1.1, 'n'] }, '153.23'],
  [{ multiply: ['price', 'price'] }, '396.01'],
  [{ multiply: ['price', 1e-7] }, '0.00000199'],
  [{ multiply: [decimal('5e-20'), decimal('1e-19')] }, `0.${'0'.repeat(37)}1`],
  [{ divide: [decimal('-20'), 3] }, `-6.${'6'.repeat(36)}7`],
  [{ divide: ['price', decimal('0.00')] }, null],
  [{ quotient: ['price', 0.3] }, '66'],
  [{ round: ['x', 2] }, 1.01],
  [{ round: [-15, -1] }, -20],
  [{ toFixed: ['price', 2] }, '19.90'],
  [{ toFixed: [-0.001, 2] }, '0.00'],
  [{ coalesce: ['none', 'n', 'price'] }, '7'],
  [{ if: [false, 1, { eq: ['none', null] }, 2, { multiply: ['big', 'big'] }] }, 2],
  [{ eq: ['none', 'none'] }, null],
  [{ lt: [{ value: '\uffff' }, { value: '😀' }] }, true],
  [{ gt: ['at', { value: '2024-02-29' }] }, true],
  [{ datePart: ['at', 'month'], utcOffsetMinutes: 60 }, 3],
  [{ subtract: ['at', { cast: [{ value: '2024-02-29T23:29Z' }, 'timestamp'] }] }, 60e6],
  ['doc.tags', ['a']],
  [{ multiply: ['doc.size', 'price'] }, '49.75'],
  [{ add: ['doc.digits', 1] }, null],
  [{ cast: ['doc.digits', 'int'] }, 12],
  [{ cast: ['price', 'int'] }, null],
  [{ concat: ['doc.tags[0]', 'doc.size', 'doc.flag'] }, 'a2.5true'],
  [{ coalesce: ['parent.doc.size', 'doc.missing', 'name'] }, 'Ada'],
  [{ if: ['doc.flag', 'doc.size', 0] }, 2.5],
  [{ eq: ['doc.tags', 'doc.tags'] }, true],
])('%o is %o', (c, value) => {
  expect(one.all('t', { computed: { c }, select: ['c'] })).toEqual([{ c: value }]);
});

test.each([
  [{ c: { multiply: ['big', 'big'] } }, 'outside the range of int'],
  [{ c: { multiply: ['price', 1e37] } }, 'outside the range of decimal'],
  [{ c: { multiply: [1e300, 1e300] } }, 'outside the range of float'],
  [{ c: { add: ['n', 'name'] } }, 'but got int, text'],
  [{ c: { lt: ['at', { value: 'soon' }] } }, 'not a valid timestamp'],
  [{ c: { coalesce: ['name', 'nobody'] } }, 'write constant text as { "value": "nobody" }'],
  [{ c: { concat: ['name', ' '] } }, 'computed.c.concat[1]: is not a column'],
  [{ c: { plus: [1, 2] } }, 'one of: value, count, add'],
  [{ c: { if: [true, 1, false, 2] } }, 'must be a list of pairs'],
  [{ c: { count: 'parent' } }, 'at most one "parent"'],
  [{ c: 'children.n' }, 'can have many "children"'],
  [{ c: { datePart: ['at', 'day'], timeZone: 'Europe/Berlin' } }, 'must be resolved'],
  [{ c: { datePart: ['at', 'day'], offsetChanges: [5, 60, 0, 0] } }, 'ascending'],
  [{ c: { add: Array(2_000).fill(1) } }, 'limit of 1024'],
  [{ a: 'b', b: 'a' }, 'depends on itself'],
  [{ n: 1 }, 'already a column'],
])('mistake %# is explained', (computed, message) => {
  const { error } = one.ask({ ...t, computed });
  expect(error.message).toContain(message);
  expect(asReadBack(storeOutcome({ ok: false, error, position: 1 })).error).toEqual(error);
});

test('text that doubles in each column reaches a limit', () => {
  const doubling = Array.from({ length: 60 }, (_, i) => [`c${i + 1}`, { concat: [`c${i}`, `c${i}`] }]);
  const ask = (c: string) => one.ask({ ...t, computed: { c0: 'name', ...Object.fromEntries(doubling) }, groupBy: [c] });
  expect(ask('c16').ok).toBe(true);
  expect(ask('c17').error.bound).toBe('rowBytesMax');
  expect(ask('c60').error.bound).toBe('computedRowWorkMax');
});

test('any expression is answered or rejected, and the SDK infers the type that the kernel gives it', () => {
  const leaf = fc.constantFrom(
    ...Object.keys(columns),
    'doc.size',
    'doc.tags',
    0,
    -3,
    0.1,
    1e308,
    5e-324,
    -(2n ** 63n),
    null,
    true,
    { value: '1' },
    { count: 'children' },
  );
  const setting = fc.constantFrom(2, -38, 'year', ...signatures.cast.setting.words);
  const { expression } = fc.letrec((tie) => ({
    expression: fc.oneof({ maxDepth: 3 }, { weight: 10, arbitrary: leaf }, fc.anything({ maxDepth: 1 }), {
      weight: 20,
      arbitrary: tie('operation'),
    }),
    operation: fc
      .tuple(fc.constantFrom(...Object.entries(signatures)), tie('expression'), leaf, leaf, setting)
      .map(([[name, rules], a, b, c, last]) => ({
        [name]: name === 'not' ? a : rules.setting ? [a, last] : name === 'if' ? [a, b, c] : [b, a],
      })),
  }));
  let answered = 0;
  for (const c of fc.sample(expression, { seed: 1, numRuns: 2_500 })) {
    const asked = { ...t, computed: { c } };
    const type = computedTypes(
      asked.computed,
      (name) => (typeof name === 'string' && columns[name]?.replace?.('?', '')) || 'json',
    ).get('c');
    expect(queryTables(one.state, asked)).toEqual(['t']);
    if (c === undefined || !one.ask(asked).ok) continue;
    answered++;
    const valid = validateQuery(asked).value;
    expect(validateQuery(valid).value).toEqual(valid);
    expect(type ?? 'text').toBe(answerTypes(one.state, valid).types['c']);
  }
  expect(answered).toBeGreaterThan(500);
});

test('groups, projections and system tables have computed columns', () => {
  const kernel = filled(5, (id) => ({ n: id % 2 }));
  const aggregates = { rows: 'count', total: { sum: 'id' } };
  const score = { if: [{ eq: ['n', null] }, 0, { multiply: ['total', 'rows'] }] };
  const asked = { groupBy: ['n'], aggregates: { ...aggregates, score }, select: ['score'] };
  expect(kernel.all('t', { ...asked, having: { score: { gt: 12 } } })).toEqual([{ score: 27 }]);
  const paged = { ...t, ...asked, orderBy: [{ column: 'score', direction: 'desc' }], limit: 1 };
  expect(kernel.rows({ ...paged, cursor: kernel.ask(paged).value.cursor })).toEqual([{ score: 12 }]);
  kernel.do('CreateProjection', 't', { projection: 'p', groupBy: ['n'], aggregates });
  expect(kernel.all('p', { computed: { score }, where: { score: 12 } })).toEqual([
    { n: 0, rows: 2, total: 6, score: 12 },
  ]);
  expect(kernel.all('$tables', { computed: { c: { concat: ['table', 1] } }, select: ['c'] })).toEqual([{ c: 't1' }]);
});

test('aggregates that only compute need a group', () => {
  const aggregates = { three: { add: [1, 2] } };
  expect(one.askInLog({ ...t, aggregates }, 4).error.message).toContain('needs groupBy or an aggregate');
  expect(one.all('t', { groupBy: ['n'], aggregates })).toEqual([{ n: 7, three: 3 }]);
});

test('an outcome does not depend on an earlier query whose constants spell its aggregates', () => {
  const spelled = (column: string, length: number) => ['b', -2, 'max', column, 'z', -2, 'add', length];
  const asked = (a, column, z) => ({ ...t, aggregates: { a: { add: a }, b: { max: column }, z: { add: z } } });
  const late = asked(Array(4).fill([-2, 'value', 1]).flat(), 'missing', [...spelled('id', 2), 0, 0]);
  const expected = one.ask(late);
  one.ask(asked([...Array(4).fill({ value: 1 }), ...spelled('missing', 10)], 'id', [0, 0]));
  expect(one.ask(late)).toEqual(expected);
});

test('a count in `with` names the tables along its path before it is validated', () => {
  const kernel = filled();
  kernel.create('notes', { of: 'int' }, { references: { owner: { columns: ['of'], table: 't', inverse: 'notes' } } });
  const asked = { ...t, with: { 'parent.notes': { count: true } } };
  expect([kernel.ask(asked).ok, queryTables(kernel.state, asked)]).toEqual([true, ['t', 'notes']]);
});

test('the other conditions still use indexes, and a cursor belongs to its expressions', () => {
  const kernel = filled(500, (id) => ({ name: `N${id % 100}` }));
  kernel.do('CreateIndex', 't', { index: 'names', columns: ['name'], ignoreCase: true });
  const where = { c: { lt: -200 }, name: { eq: 'n7', ignoreCase: true } };
  const asked = { ...t, computed: { c: { multiply: ['id', -1] } }, where, orderBy: ['c'], limit: 1, explain: true };
  const { value } = kernel.ask(asked);
  expect(value).toMatchObject({ rows: [{ id: 407 }], plan: { index: 'names', examined: 5 } });
  expect(kernel.ask({ ...asked, computed: { c: 'id' }, cursor: value.cursor }).error.path).toBe('cursor');
});

test('a count pauses among the rows of one parent, and is limited in the log', () => {
  const kernel = filled(12_000, (id) => (id < 4 ? { name: 'a'.repeat(200_000) } : { up: 1 + Math.sign(id % 3) }));
  const children = { count: true, where: { n: 7 } };
  const base = { ...t, where: { id: { lt: 4 } }, with: { children }, select: ['id'] };
  // Computing it takes more than a slice, each time that the row is offered.
  const costly = {
    computed: { c: { eq: ['name', 'name'] } },
    where: { id: 1, or: [{ c: false }, { children: { none: { n: 0 } } }] },
  };
  for (const [more, counts] of [
    [{}, [3_999, 7_998, 0]],
    [{ orderBy: ['x'], limit: 2 }, [3_999, 7_998]],
    [{ orderBy: ['children'], limit: 2 }, [0, 3_999]],
    [{ where: { id: { lt: 4 }, children: { gt: 4_000 } } }, [7_998]],
    [costly, [3_999]],
  ]) {
    const run = new QueryRun(kernel.state, validateQuery({ ...base, ...more }).value);
    let [slices, answer] = [1, run.advance()];
    for (; answer === undefined && slices < 1_000; slices++) answer = run.advance();
    expect(answer.value.rows.map((each) => each.children)).toEqual(counts);
    expect(slices).toBeGreaterThan(10);
  }
  const often = { ...base, orderBy: ['x'], computed: { c: { add: Array(5).fill({ count: 'children' }) } } };
  expect(kernel.askInLog(base, 4).ok).toBe(true);
  expect(kernel.askInLog(often, 4).error.bound).toBe('rowsExaminedMax');
});

test('assign reads every row as it was before the command', () => {
  const kernel = filled(3, (id) => ({ n: 10 * id, up: id > 1 ? id - 1 : null }));
  const assign = { n: { coalesce: ['parent.n', 0] }, none: 'n', price: { divide: ['twice', 8] }, doc: 'doc.tags' };
  const computed = { twice: { multiply: ['n', 2] } };
  const command = { where: { twice: { gt: 20 } }, computed, assign, returning: Object.keys(assign) };
  expect(kernel.do('UpdateWhere', 't', command).rows).toEqual([
    { n: 10, none: 20, price: '5', doc: ['a'] },
    { n: 20, none: 30, price: '7.5', doc: ['a'] },
  ]);
  expect(kernel.do('DeleteWhere', 't', { computed, where: { twice: 40 } }).count).toBe(1);
  expect(kernel.ids('t')).toEqual([1, 2]);
});

test('assign reaches more rows than fit in a page', () => {
  const kernel = filled(2_000, () => ({ name: 'a'.repeat(1_000) }));
  const command = { where: {}, assign: { name: { concat: ['name', 'id'] } } };
  expect(kernel.do('UpdateWhere', 't', command)).toEqual({ count: 2_000, more: false });
});

test.each([
  [{ n: { divide: [3, 'id'] } }, 'TypeMismatch'],
  [{ none: { multiply: ['id', 2n ** 62n] } }, 'TypeMismatch'],
  [{ n: { quotient: [1, { subtract: ['id', 2] }] } }, 'NotNullViolation'],
  [{ up: { add: ['id', 1] } }, 'ReferenceViolation'],
  [{ at: 'n' }, 'TypeMismatch'],
  [{ id: 'n' }, 'InvalidCommand'],
  [{ nn: 'n' }, 'ColumnNotFound'],
])('assigning %o changes no row', (assign, code) => {
  expect(filled(2).refuse('UpdateWhere', 't', { where: {}, assign }).code).toBe(code);
});

test.each([
  { type: 'Query', computed: { c: 1 } },
  { type: 'Query', offset: 1 },
  { type: 'Query', with: { children: { count: true } } },
  { type: 'Query', with: { children: { offset: 1 } } },
  { type: 'Query', aggregates: { n: 'count', c: { add: ['n', 2] } } },
  { type: 'Query', groupBy: [{ column: 'at', unit: 'day', offsetChanges: [0, 60] }] },
  { type: 'UpdateWhere', where: {}, assign: { n: 1 } },
  { type: 'DeleteWhere', where: {}, computed: { c: 1 } },
])('%j needs protocol version 4', (command) => {
  expect([3, 4].map((version) => validateInVersion({ ...t, ...command }, version).ok)).toEqual([false, true]);
});

const multiplied = { multiply: ['n', 2] };

test.each([
  { type: 'Query', computed: { c: { add: [1, multiplied] } } },
  { type: 'Query', with: { children: { computed: { c: multiplied } } } },
  { type: 'Query', aggregates: { n: 'count', c: multiplied } },
  { type: 'UpdateWhere', where: {}, assign: { n: multiplied } },
  { type: 'DeleteWhere', where: {}, computed: { c: multiplied } },
])('an operator of a later version is an unknown name in %j', (command) => {
  const { since } = signatures.multiply;
  onTestFinished(() => void Object.assign(signatures.multiply, { since }));
  Object.assign(signatures.multiply, { since: 5 });
  const text = JSON.stringify({ ...t, ...command });
  const check = (given: string, version: number) => JSON.stringify(validateInVersion(JSON.parse(given), version));
  expect(check(text, 4).replaceAll('multiply', 'unknown')).toBe(check(text.replace('multiply', 'unknown'), 4));
  expect([4, 5].map((version) => JSON.parse(check(text, version)).ok)).toEqual([false, true]);
});

test('protocol version 4 has the operators of release 0.4.0, and no others', () => {
  const released = Object.entries(signatures).flatMap(([name, { since }]) => (since <= 4 ? name : []));
  expect(released.join(' ')).toBe(
    'add subtract multiply divide quotient remainder round toFixed concat coalesce if eq ne lt lte gt gte and or not cast datePart',
  );
});
