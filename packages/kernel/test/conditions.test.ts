import { expect, test } from 'vitest';
import { decode, encode, validateInVersion } from '../src/index.ts';
import { Kernel } from './kernel.ts';

// sqlite/sqlite.slow.test.ts covers the semantics that SQLite shares.

const at = { tenantId: 1, table: 't' } as const;

function people(version = 2): Kernel {
  const kernel = Object.assign(new Kernel(), { version });
  const rows = [
    { name: 'Straße', meta: { tags: ['New', 3], 'a.b': 1, city: 'Oslo' } },
    { name: 'ΟΔΟΣ', meta: { tags: 'renewed', size: { w: 1 } } },
    { name: 'Ёлка É', meta: null },
  ];
  kernel.run(
    { type: 'CreateTenant', tenantId: 1, name: 't' },
    { type: 'CreateTable', ...at, columns: { id: 'int', name: 'text', meta: 'json?' }, primaryKey: ['id'] },
    ...rows.map((row, id) => ({ type: 'Insert', ...at, row: { id, ...row } })),
  );
  return kernel;
}

test.each([
  [{ name: { eq: 'STRASSE', ignoreCase: true } }, [0]],
  [{ name: { in: ['οδος', 'ёлка é'], ignoreCase: true } }, [1, 2]],
  [{ name: { contains: 'e', ignoreCase: true } }, [0]],
  [{ name: { eq: 'STRASSE', ignoreCase: false } }, []],
  [{ 'meta.tags': { contains: 3 } }, [0]],
  [{ 'meta.tags': { contains: 'new' } }, [1]],
  [{ 'meta.tags': { contains: 'new', ignoreCase: true } }, [0, 1]],
  [{ 'meta["a.b"]': 1 }, [0]],
  [{ 'meta.size': { eq: { w: 1 } } }, [1]],
  [{ 'meta.constructor': null, 'meta.tags.length': null }, [0, 1, 2]],
])('%j matches %j', (where, ids) => {
  expect(
    people()
      .rows({ ...at, where })
      .map(({ id }) => id),
  ).toEqual(ids);
});

test.each([
  [{ where: { id: { contains: '1' } } }, 'has type int, which does not support contains'],
  [{ where: { name: { contains: 1 } } }, 'is not a string'],
  [{ where: { name: { contains: 'x'.repeat(257) } } }, 'at most 256 characters'],
  [{ where: { name: { lt: 'a', ignoreCase: true } } }, 'does not apply to lt'],
  [{ where: { 'name.first': 'a' } }, 'name.first'],
  [{ where: { 'meta[oops': 'a' } }, 'meta[oops'],
  [{ where: { 'meta["a\nb"]': 'a' } }, 'meta['],
  [{ where: { 'meta["a\\x"]': 'a' } }, 'meta['],
  [{ nulls: 'SQL' }, 'must be "sql" or "lowest"'],
])('%j is explained', (query, text) => {
  expect(people().ask({ ...at, ...query })).toMatchObject({ error: { message: expect.stringContaining(text) } });
});

test.each([false, true])('contains treats short, long and non-ASCII texts alike (ignoreCase: %s)', (ignoreCase) => {
  const parts = ['', 'a', 'A', 'z', 'Z', '@', '`', '[', '{', 'aaZ', 'aaaz', 'é'];
  const names = parts.flatMap((part) => [part, `É${part}`, `${'-'.repeat(94)}${part}`]);
  const kernel = people();
  kernel.run(...names.map((name, i) => ({ type: 'Insert', ...at, row: { id: 10 + i, name } })));
  const fold = (text) => (ignoreCase ? text.toLowerCase() : text);
  for (const contains of parts) {
    const rows = kernel.rows({ ...at, where: { id: { gte: 10 }, name: { contains, ignoreCase } } });
    expect(rows.map(({ name }) => name)).toEqual(names.filter((name) => fold(name).includes(fold(contains))));
  }
});

test('* selects all columns beside others', () => {
  expect(people().rows({ ...at, where: { id: 2 }, select: ['*', '$version'] })).toEqual([
    { id: 2, name: 'Ёлка É', meta: null, $version: 5 },
  ]);
});

test.each([
  [{ where: { name: { contains: 'a' } } }],
  [{ where: { name: { eq: 'a', ignoreCase: true } } }],
  [{ where: { 'meta[0]': 1 } }],
  [{ aggregates: { n: { count: 'id' } } }],
  [{ select: ['*'] }],
  [{ nulls: 'sql' }],
])('%j is invalid in a version 1 log', (query) => {
  const command = { type: 'Query', ...at, ...query };
  expect([1, 2].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
});

test.each([
  [{ id: { lt: 0.5 } }, 'TypeMismatch'],
  [{ 'meta.city': 'Oslo' }, 'ColumnNotFound'],
])('under version 1, %j is still rejected in every replicated condition', (where, code) => {
  for (const command of [
    { type: 'Query', ...at, where },
    { type: 'CreateProjection', ...at, projection: 'p', where, aggregates: { n: 'count' } },
    {
      type: 'Transaction',
      tenantId: 1,
      if: [{ table: 't', key: { id: 0 }, where }],
      commands: [{ type: 'Delete', table: 't', key: { id: 0 } }],
    },
  ]) {
    expect(people(1).error(command).code).toBe(code);
    expect(people(2).run(command).ok).toBe(true);
  }
});

test('a projection keeps its path when a column of that name is added, and follows its counts', () => {
  const kernel = people();
  const where = { 'meta.city': { ne: 'Bergen' }, 'meta["city"]': { ne: 'Oslo' } };
  const aggregates = { names: { countDistinct: 'name' }, withMeta: { count: 'meta' } };
  kernel.run(
    { type: 'CreateProjection', ...at, projection: 'p', where, aggregates },
    { type: 'AlterTable', ...at, add: { 'meta.city': { type: 'text', default: 'Bergen' } } },
    { type: 'Insert', ...at, row: { id: 3, name: 'ΟΔΟΣ', meta: 1 } },
    { type: 'Insert', ...at, row: { id: 4, name: 'other', meta: { city: 'Bergen' } } },
    { type: 'Delete', ...at, key: { id: 2 } },
  );
  const expected = [{ names: 1, withMeta: 2 }];
  expect(kernel.rows({ tenantId: 1, table: 'p' })).toEqual(expected);
  kernel.state = decode(encode(kernel.state)).value;
  expect(kernel.rows({ tenantId: 1, table: 'p' })).toEqual(expected);
});
