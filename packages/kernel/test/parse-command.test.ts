import { expect, test } from 'vitest';
import { commandHash, parseCommand, parseFields, plainCommand, rowOfFields } from '../src/index.ts';
import { accept } from './arbitrary.ts';

const increment = (where: object) =>
  accept({ type: 'Increment', tenantId: 1, table: 't', key: { id: 1n }, add: { n: 0.5 }, where });

test.each([
  { n: { gte: 1n }, s: { in: ['a', null, Uint8Array.of(1)], ignoreCase: true } },
  { j: { eq: { b: [2], a: 3 } }, k: [4] },
  { n: { in: Array.from({ length: 300 }, (_, i) => i) } },
  { other: { none: { n: 2 }, some: { n: 3 } } },
])('a parsed command keeps its values and its hash, also if it is parsed again (%#)', (where) => {
  const plain = increment(where);
  const parsed = parseCommand(parseCommand(plain));
  expect(plainCommand(parsed)).toEqual(plain);
  expect(commandHash(parsed)).toEqual(commandHash(plain));
});

test('commands with the same table and names share their prepared parts', () => {
  const [a, b] = [1, 2].map((n) => parseCommand(increment({ n })));
  expect(a.key.list).toBe(b.key.list);
  expect(a.where.shape).toBe(b.where.shape);
  expect(parseFields('u', { id: 1 }).list).not.toBe(a.key.list);
});

test('later rows leave the values of earlier ones intact', () => {
  const rows = Array.from({ length: 300 }, (_, id) => ({ id, s: 'é'.repeat(id % 50 === 0 ? 20_000 : id) }));
  expect(rows.map((row) => parseFields('t', row)).map(rowOfFields)).toEqual(rows);
});
