import fc from 'fast-check';
import { expect, test } from 'vitest';
import { headOf } from '../src/storage/collections/b-tree.ts';
import { intKey } from '../../language/src/packed/key.ts';

const keyOf = (ints) => ints.map(intKey).join('');

test('heads never reverse the order of keys', () => {
  const int = fc.oneof(
    fc.integer({ min: -1, max: 2 }),
    fc.constantFrom(2 ** 32 - 1, 2 ** 32, 2n ** 63n - 1n),
    fc.maxSafeInteger(),
  );
  const key = fc
    .tuple(fc.array(int, { maxLength: 5 }), fc.nat(48))
    .map(([ints, length]) => keyOf(ints).slice(0, length));
  const heads = fc.sample(key, { seed: 1, numRuns: 20_000 }).sort().map(headOf);
  expect(heads.findIndex((head, i) => i > 0 && !(heads[i - 1] <= head))).toBe(-1);
});

test('heads tell composite keys with the same first columns apart', () => {
  expect(headOf(keyOf([70, 5_000_000]))).toBeLessThan(headOf(keyOf([70, 5_000_001])));
  expect(headOf(keyOf([70, 300, 9_000]))).toBeLessThan(headOf(keyOf([70, 300, 9_001])));
});
