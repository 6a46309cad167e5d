import fc from 'fast-check';
import { expect, test } from 'vitest';
import { headOf } from '../src/storage/collections/b-tree.ts';
import { OrderedMap } from '../src/storage/collections/ordered-map.ts';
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

test.each([8, 48, 256])('floor finds even, skewed and close keys in nodes of %i, also after deletes', (nodeMax) => {
  const families = [
    (i: number) => keyOf([i]),
    (i: number) => keyOf([i ** 4]),
    (i: number) => keyOf([i >> 8, i & 255]),
    (i: number) => `${keyOf([i >> 3])}same${i & 7}`,
  ];
  for (const family of families) {
    const keys = Array.from({ length: 3_000 }, (_, i) => family(i));
    let map = OrderedMap.empty<string>(nodeMax).set('', '');
    for (const chosen of [keys.filter((_, i) => i % 3 === 0), keys.filter((_, i) => i % 3 === 0 && i % 700 < 400)]) {
      for (const key of chosen) map = map.has(key) ? map.delete(key) : map.set(key, key);
      let floor = '';
      expect(keys.filter((key) => map.floor(key) !== (floor = map.get(key) ?? floor))).toEqual([]);
    }
  }
});
