import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { decoder, encodeChunks, stateHash } from '../src/index.ts';
import { foldCase, foldingTable } from '../../language/src/values/case-folding.ts';
import { Kernel } from './kernel.ts';

const words = { tenantId: 1, table: 'words' };
const fold = (text) => foldCase(text, 'full');
const like = (eq) => ({ a: { eq, ignoreCase: true } });
const insert = (id, a, more = {}) => ({ type: 'Insert', ...words, row: { id, a, ...more } });
const index = (columns, unique) => ({ type: 'CreateIndex', ...words, index: 'i', columns, unique, ignoreCase: true });
const idsOf = ({ value }) => value.rows.map(({ id }) => id).sort((a, b) => a - b);

/** Runs the commands under `version`, and continues from a checkpoint under version 4. */
function createdUnder(version, ...commands) {
  const kernel = new Kernel();
  kernel.version = version;
  kernel.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  kernel.run({ type: 'CreateTable', ...words, columns: { id: 'int', a: 'text?', b: 'text?' }, primaryKey: ['id'] });
  for (const command of commands) expect(kernel.run(command)).toMatchObject({ ok: true });
  const decoding = decoder();
  for (const chunk of encodeChunks(kernel.state)) decoding.push(chunk);
  const state = decoding.finish().value;
  expect(stateHash(state)).toBe(stateHash(kernel.state));
  return Object.assign(kernel, { state, version: 4 });
}

test('the table is frozen, and extends the partial folding', () => {
  const letters = [...foldingTable().keys()].sort((a, b) => a - b).map((code) => String.fromCodePoint(code));
  const text = letters.map((letter) => letter + fold(letter)).join();
  expect(createHash('sha256').update(text).digest('hex')).toBe(
    '82f839af2c1ff009576a0acea144b4b3898338a84cf268555840644a334773d6',
  );
  const all = Array.from({ length: 0x2000 }, (_, code) => String.fromCodePoint(code)).join('') + letters.join('');
  const partial = foldCase(all, 'partial');
  expect([fold(partial), fold(fold(all)), foldCase(partial, 'partial')]).toEqual([fold(all), fold(all), partial]);
});

test.each(['µm', 'ſo', 'ﬁn', 'ɫ', 'ɦ', 'ꙁ', 'ϐ', 'ᾳ', 'ΐ', 'Երևան', 'ა', '𐐨x'])(
  '%s equals its capitals from version 4',
  (word) => {
    for (const version of [3, 4]) {
      const kernel = createdUnder(version, index(['a'], true), insert(1, word));
      const asked = { ...words, where: like(word.toUpperCase()) };
      expect([kernel.askInLog(asked, 3), kernel.askInLog(asked, 4), kernel.ask(asked)].map(idsOf)).toEqual([
        [],
        [1],
        [1],
      ]);
      expect(kernel.error(insert(2, word.toUpperCase())).code).toBe('UniqueViolation');
    }
  },
);

test('an older unique index keeps rows that are now equal, and reads only them', () => {
  const others = Array.from({ length: 200 }, (_, i) => insert(10 + i, `µs${i}`));
  const kernel = createdUnder(3, index(['a'], true), insert(1, 'µs'), insert(2, 'μs'), ...others);
  const answer = kernel.ask({ ...words, where: like('ΜS'), explain: true });
  expect(idsOf(answer)).toEqual([1, 2]);
  expect(answer.value.plan.examined).toBeLessThan(10);
  expect(kernel.run({ type: 'Update', ...words, key: { id: 1 }, set: { b: 'x' } }).ok).toBe(true);
  expect(kernel.error({ type: 'Update', ...words, key: { id: 10 }, set: { a: 'μſ' } }).code).toBe('UniqueViolation');
  expect([3, 4].map((id) => kernel.run(insert(id, null)).ok)).toEqual([true, true]);
  const tooMany = Array.from({ length: 700 }, (_, i) => `${i}${'s'.repeat(100)}`);
  expect(idsOf(kernel.ask({ ...words, where: { a: { in: [...tooMany, 'ΜS'], ignoreCase: true } } }))).toEqual([1, 2]);
});

test('an index of either version finds the rows that a comparison of each would', () => {
  const text = fc.string({ unit: fc.constantFrom(...'sSſßfiﬁﬀﬃµΜ\0'), maxLength: 3 });
  const columns = fc.constantFrom(['a'], ['a', 'b'], ['a', 'id'], ['b', 'a', 'id']);
  const rows = fc.array(fc.tuple(text, fc.constantFrom('s', 'ſ', 'x')), { minLength: 30, maxLength: 40 });
  const property = fc.property(fc.constantFrom(3, 4), columns, rows, (version, indexed, pairs) => {
    const kernel = createdUnder(version, index(indexed, false), ...pairs.map(([a, b], id) => insert(id, a, { b })));
    for (const [sought] of pairs.slice(0, 10)) {
      for (const [condition, holds] of [
        [{ eq: sought }, (a) => a === sought],
        [{ in: [sought, 'FI'], ignoreCase: true }, (a) => [fold(sought), 'fi'].includes(fold(a))],
        [{ prefix: sought, ignoreCase: true }, (a) => fold(a).startsWith(fold(sought))],
      ]) {
        const where = { a: condition, b: { eq: 'S', ignoreCase: true }, id: { gte: 2 } };
        const expected = pairs.flatMap(([a, b], id) => (holds(a) && b !== 'x' && id >= 2 ? id : []));
        expect(idsOf(kernel.ask({ ...words, where }))).toEqual(expected);
      }
    }
  });
  fc.assert(property, { numRuns: 40 });
});

test.each([3, 4])('a projection and a check keep the folding of version %i', (version) => {
  const kernel = createdUnder(
    version,
    { type: 'CreateProjection', ...words, projection: 'p', where: like('S'), aggregates: { n: 'count' } },
    { type: 'AlterTable', ...words, addChecks: { first: { not: like('FI') } } },
    { type: 'AlterTable', ...words, add: { c: 'int?' } },
    insert(1, 'ſ'),
  );
  kernel.run(insert(2, 'ſ'), insert(3, 's'), { type: 'Delete', ...words, key: { id: 1 } });
  expect(kernel.rows({ tenantId: 1, table: 'p' })).toEqual([{ n: version === 3 ? 1 : 2 }]);
  kernel.run({ type: 'AlterTable', ...words, addChecks: { second: { not: like('FF') } } });
  expect(kernel.run(insert(4, 'ﬁ')).ok).toBe(version === 3);
  expect(kernel.error(insert(5, 'ﬀ'))).toMatchObject({ check: 'second' });
});
