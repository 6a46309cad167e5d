import { fc, test as property } from '@fast-check/vitest';
import { expect, test } from 'vitest';
import { validateInVersion, workRowsMax } from '../src/index.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

/** More than one command checks at once. */
const large = workRowsMax + 200;

function table(rows: number, columns: object, rowOf: (id: number) => object, members: object = {}) {
  const kernel = new ConstrainedKernel();
  kernel.create('t', columns, members);
  kernel.fill('t', rows, rowOf);
  return kernel;
}

test('checks and allowed values hold for every write, and a null passes both', () => {
  const columns = { total: 'int?', status: { type: 'text?', values: ['open', 'paid'] }, meta: 'json?' };
  const checks = { positive: { total: { gte: 0 } }, tagged: { not: { 'meta.tag': 'bad' } } };
  const kernel = table(1, columns, () => ({}), { checks });
  kernel.restart();
  expect(kernel.refuse('Increment', 't', { key: { id: 1 }, add: { total: -5 } })).toMatchObject({
    code: 'CheckViolation',
    check: 'positive',
    key: { id: 1 },
  });
  expect(kernel.refuse('Insert', 't', { row: { id: 2, status: 'opne' } }).message).toBe(
    'row id=2 of table "t" has "opne" in column "status", which allows only: open, paid; use one of them',
  );
  kernel.do('AlterTable', 't', { rename: { meta: 'total', total: 'meta' }, add: { 'total.tag': 'text?' } });
  kernel.do('Insert', 't', { row: { id: 2, meta: 0, status: 'open', 'total.tag': 'bad' } });
  expect(kernel.refuse('Insert', 't', { row: { id: 3, total: { tag: 'bad' } } })).toMatchObject({ check: 'tagged' });
  expect(kernel.refuse('AlterTable', 't', { drop: ['meta'] }).message).toContain('used by check "positive"');
  kernel.do('AlterTable', 't', { drop: ['meta'], dropChecks: ['positive'] });
  kernel.restart();
});

test('the work of checks is bounded, and an UpdateWhere leaves the rest for later', () => {
  const kind = (name: string) => ({ [`doc.${name}`]: { ne: 'bad' } });
  const checks = Object.fromEntries(['a', 'b', 'c', 'd'].map((name) => [name, kind(name)]));
  const doc = { body: 'x'.repeat(100_000) };
  const kernel = table(9, { doc: 'json', n: 'int?' }, () => ({ doc }), { checks });
  for (const first of [10, 19, 28, 37]) kernel.fill('t', 9, () => ({ doc }), first);
  const update = () => kernel.do('UpdateWhere', 't', { where: { n: null }, set: { n: 1 } });
  expect([update(), update()]).toEqual([
    { count: 32, more: true },
    { count: 13, more: false },
  ]);
  const commands = kernel
    .all('t', { select: ['id'] })
    .map(({ id }) => ({ type: 'Update', table: 't', key: { id }, set: { n: 2 } }));
  expect(kernel.error({ type: 'Transaction', tenantId: 1, commands }).message).toContain('write fewer rows at once');
  const many = { and: Array.from({ length: 100 }, (_, i) => ({ n: { ne: -i } })) };
  kernel.do('AlterTable', 't', { addChecks: { e: many, f: many } });
  kernel.finishWork();
  expect(kernel.refuse('AlterTable', 't', { addChecks: { g: many } }).message).toContain('256 conditions together');
});

test('a new default changes no existing row, not even one that is older than the column', () => {
  const kernel = table(1, {}, () => ({}));
  kernel.do('AlterTable', 't', {
    add: { n: { type: 'int', default: 1 }, doc: { type: 'json?', default: [1] }, s: 'text?' },
  });
  kernel.do('AlterTable', 't', { change: { n: { default: 2 }, doc: { default: [2] }, s: { default: 'b' } } });
  kernel.do('Insert', 't', { row: { id: 2 } });
  kernel.do('AlterTable', 't', { change: { n: { default: null }, doc: { default: null } } });
  kernel.restart();
  const expected = [
    { id: 1, n: 1, doc: [1], s: null },
    { id: 2, n: 2, doc: [2], s: 'b' },
  ];
  expect(kernel.all('t')).toEqual(expected);
  kernel.do('Update', 't', { key: { id: 1 }, set: { s: null } });
  expect(kernel.all('t')).toEqual(expected);
  expect(kernel.refuse('Insert', 't', { row: { id: 3 } })).toMatchObject({ code: 'NotNullViolation', column: 'n' });
});

const stricter = [
  [{ change: { s: { nullable: false } } }, { s: null }, 'NotNullViolation'],
  [{ change: { s: { values: ['a'] } } }, { s: 'b' }, 'CheckViolation'],
  [{ change: { n: { type: 'float' } } }, { n: 2n ** 60n }, 'CheckViolation'],
  [{ addChecks: { small: { n: { lt: 5 } } } }, { n: 5 }, 'CheckViolation'],
  [{ addReferences: { other: { columns: ['n'], table: 't' } } }, { n: 0 }, 'ReferenceViolation'],
] as const;
const plain = (rows: number) => table(rows, { n: 'int', s: 'text?' }, () => ({ n: 1, s: 'a' }));

test.each(stricter)('%j names the row that violates it, and leaves the schema', (alter, bad, code) => {
  const small = plain(3);
  small.do('Update', 't', { key: { id: 3 }, set: bad });
  expect(small.refuse('AlterTable', 't', alter)).toMatchObject({ code, key: { id: 3 } });

  const kernel = plain(large);
  kernel.do('Update', 't', { key: { id: large }, set: bad });
  const before = kernel.schema('t');
  expect(kernel.do('AlterTable', 't', alter)).toEqual({ state: 'building' });
  const { position } = kernel.state;
  // The write does not cause the violation.
  kernel.do('Update', 't', { key: { id: large }, set: bad });
  kernel.restart();
  kernel.finishWork();
  kernel.restart();
  const lastFailure = { position, code, key: { id: large }, problem: expect.stringContaining(`row id=${large} of`) };
  expect(kernel.schema('t')).toEqual({ ...before, lastFailure });
  expect(kernel.state.indexes.size).toBe(0);
  kernel.do('Update', 't', { key: { id: 1 }, set: bad });
});

test.each(stricter)('%j rejects violations from its start', (alter, bad, code) => {
  const kernel = plain(large);
  kernel.do('AlterTable', 't', alter);
  expect(kernel.schema('t')['alteringSince']).toBe(kernel.state.position);
  for (const id of [1, large]) expect(kernel.refuse('Update', 't', { key: { id }, set: bad }).code).toBe(code);
  expect(kernel.refuse('AlterTable', 't', { add: { x: 'int?' } })).toMatchObject({
    code: 'TableBusy',
    retryable: true,
  });
  kernel.finishWork();
  kernel.restart();
  expect(kernel.schema('t')).toMatchObject({ alteringSince: null, lastFailure: null });
  expect(kernel.try('Update', 't', { key: { id: 1 }, set: bad }).ok).toBe(false);
});

test('a reference that is being added restricts, and cascades only once it holds', () => {
  const kernel = table(large, { n: 'int' }, (id) => ({ n: id === 2 ? 1 : large }));
  kernel.do('AlterTable', 't', { addReferences: { other: { columns: ['n'], table: 't', onDelete: 'cascade' } } });
  expect(kernel.refuse('Delete', 't', { key: { id: 1 } }).code).toBe('ReferenceViolation');
  kernel.finishWork();
  kernel.do('Delete', 't', { key: { id: 1 } });
  expect(kernel.ids('t', { id: { lt: 4 } })).toEqual([3]);
});

test('the past has the present types, and may have nulls in a required column', () => {
  const kernel = table(2, { n: 'int', s: 'text?' }, (id) => ({ n: 10 ** id }));
  kernel.do('CreateIndex', 't', { index: 'by_s', columns: ['s', 'n'] });
  const at = kernel.state.position;
  kernel.do('UpdateWhere', 't', { where: {}, set: { s: 'a', n: 7 } });
  kernel.do('AlterTable', 't', { change: { n: { type: 'text' }, s: { nullable: false } } });
  expect(kernel.schema('t')['columns']).toMatchObject([{ type: 'int' }, { type: 'text' }, { type: 'text' }]);
  expect(kernel.all('t', { at, where: { s: null, n: '100' } })).toEqual([{ id: 2, n: '100', s: null }]);
});

test.each([
  [{ id: { type: 'float' } }, 'is in the primary key'],
  [{ s: { type: 'bool' } }, 'cannot change from text to bool'],
  [{ n: { values: ['a'] } }, 'is not text'],
  [{ s: { values: ['a'], default: 'b' } }, 'has a default that does not fit'],
  [{ n: { default: 'x' } }, 'is not a decimal integer'],
  [{ n: { nullable: true } }, 'used by projection "sums"'],
])('the change %j is refused', (change, text) => {
  const kernel = plain(1);
  kernel.do('CreateProjection', 't', { projection: 'sums', groupBy: ['n'], aggregates: { rows: 'count' } });
  expect(kernel.refuse('AlterTable', 't', { change }).message).toContain(text);
});

test.each([{ type: 'float' }, { type: 'text' }, { nullable: true }])(
  '%j ends the cursors that sort by the column',
  (change) => {
    const references = { self: { columns: ['id'], table: 't' } };
    const kernel = table(3, { n: 'int' }, (n) => ({ n }), { references });
    const queries = [
      { orderBy: ['id'] },
      { orderBy: ['n'] },
      { orderBy: ['self.n'] },
      { groupBy: ['n'] },
      { groupBy: ['id'], aggregates: { top: { max: 'n' } }, orderBy: ['top'] },
    ].map((query) => ({ tenantId: 1, table: 't', limit: 1, ...query }));
    const continued = queries.map((query) => ({ ...query, cursor: kernel.ask(query).value.cursor }));
    kernel.do('AlterTable', 't', { change: { n: change } });
    kernel.restart();
    expect(continued.map((query) => kernel.ask(query).error?.path)).toEqual([undefined, ...Array(4).fill('cursor')]);
  },
);

test('a rewrite that exceeds the quota fails and frees its copy', () => {
  const kernel = plain(4 * large);
  const { usedBytes } = kernel.all('$tenants')[0] as { usedBytes: number };
  kernel.run({ type: 'SetQuota', tenantId: 1, quotaBytes: Math.floor(1.5 * usedBytes) });
  kernel.do('AlterTable', 't', { change: { n: { type: 'float' } } });
  kernel.finishWork();
  kernel.restart();
  expect(kernel.schema('t')['lastFailure']).toMatchObject({ code: 'QuotaExceeded', key: null });
  expect(kernel.all('$tenants')[0]?.['usedBytes']).toBeLessThan(usedBytes + 2_000);
});

const id = fc.oneof(fc.integer({ min: 1, max: 8 }), fc.integer({ min: workRowsMax - 4, max: large + 4 }));
const step = fc.oneof(
  fc.record({ id, n: fc.integer({ min: -3, max: 3 }) }),
  fc.record({ id, n: fc.constant(null) }),
  fc.constant('restart' as const),
);

property.prop([fc.constantFrom('float', 'text', 'int'), fc.array(step, { minLength: 20, maxLength: 70 })], {
  numRuns: 6,
})('a table that is written during a rewrite ends with the same rows and a correct index', (type, steps) => {
  const kernel = table(large, { n: 'int' }, (id) => ({ n: id % 3 }));
  kernel.do('CreateIndex', 't', { index: 'by_n', columns: ['n'] });
  kernel.finishWork();
  const model = new Map(kernel.all('t').map((row) => [row['id'] as number, row['n'] as number]));
  const shown = (n: number) => (type === 'text' && kernel.state.work.size === 0 ? String(n) : n);
  expect(kernel.do('AlterTable', 't', { change: { n: { type, nullable: true } } })).toEqual({ state: 'building' });
  expect(kernel.refuse('DropIndex', undefined as never, { index: 'by_n' }).code).toBe('TableBusy');
  for (const each of steps) {
    if (each === 'restart') kernel.restart();
    else if (each.n === null)
      expect(kernel.try('Delete', 't', { key: { id: each.id } }).ok).toBe(model.delete(each.id));
    else {
      kernel.do('Upsert', 't', { row: { id: each.id, n: shown(each.n) } });
      model.set(each.id, each.n);
    }
  }
  kernel.finishWork();
  const expected = [...model].sort(([a], [b]) => a - b).map(([id, n]) => ({ id, n: shown(n) }));
  expect(kernel.all('t')).toEqual(expected);
  expect(kernel.all('t', { where: { n: shown(2) } })).toEqual(expected.filter(({ n }) => n === shown(2)));
  kernel.do('Insert', 't', { row: { id: 0 } });
  kernel.restart();
});

test.each([3, 2 * large])(
  'a purge removes the values of dropped columns from %i rows, beside writes and a restart',
  (count) => {
    const kernel = table(count, { secret: 'text', n: 'int' }, (n) => ({ secret: 'x'.repeat(50), n }));
    const storedRows = () => kernel.state.tables.ascend().value.rows;
    const secrets = (): number => {
      let found = 0;
      for (const at = storedRows().ascend(); at.key !== undefined; at.next()) if (at.value.cell(1) !== null) found++;
      return found;
    };
    kernel.do('AlterTable', 't', { drop: ['secret'], add: { late: { type: 'int', default: 4 } } });
    const purge = { type: 'AlterTable', tenantId: 1, table: 't', purge: true };
    expect([5, 6].map((version) => validateInVersion(purge, version).ok)).toEqual([false, true]);
    expect(validateInVersion({ ...purge, drop: ['n'] }, 6).ok).toBe(false);
    kernel.version = 6;
    const [, , ...untouched] = kernel.all('t');
    expect(secrets()).toBe(count);
    expect(kernel.do('AlterTable', 't', { purge: true })).toEqual({ state: count > large ? 'building' : 'ready' });
    kernel.do('Delete', 't', { key: { id: 1 } });
    kernel.restart();
    kernel.do('Update', 't', { key: { id: 2 }, set: { n: 0 } });
    kernel.finishWork();
    kernel.restart();
    expect([secrets(), kernel.all('t')]).toEqual([0, [{ id: 2, n: 0, late: 4 }, ...untouched]]);
  },
);
