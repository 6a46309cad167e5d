import fc from 'fast-check';
import { expect, test } from 'vitest';
import { NumberMap } from '../src/session/number-map.ts';

test('a NumberMap agrees with a Map', () => {
  const key = fc.oneof(
    fc.nat(60),
    fc.nat(20).map((n) => n * 2 ** 32),
  );
  const property = fc.property(fc.array(key, { maxLength: 300, size: 'max' }), (keys) => {
    const map = new NumberMap<string>();
    const model = new Map<number, string>();
    for (const [i, each] of keys.entries()) {
      expect(map.get(each)).toBe(model.get(each));
      expect(map.take(each)).toBe(model.get(each));
      if (model.delete(each)) continue;
      map.add(each, `${i}`);
      model.set(each, `${i}`);
    }
    expect([map.size, map.first(), map.values()]).toEqual([model.size, [...model.values()][0], [...model.values()]]);
    map.clear();
    expect([map.size, map.values()]).toEqual([0, []]);
  });
  fc.assert(property, { seed: 1, numRuns: 50 });
});
