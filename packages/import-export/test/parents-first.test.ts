import fc from 'fast-check';
import { expect, it } from 'vitest';
import { parentsFirst } from '../src/references/parents-first.ts';

const graphs = fc
  .integer({ min: 1, max: 12 })
  .chain((count) => fc.array(fc.array(fc.nat(count - 1), { maxLength: 3 }), { minLength: count, maxLength: count }));

it('groups exactly the items that reach each other, after their parents', () => {
  fc.assert(
    fc.property(graphs, (parents) => {
      const reached = parents.map((_, item) => {
        const found = new Set([item]);
        for (const each of found) for (const parent of parents[each] ?? []) found.add(parent);
        return found;
      });
      const groups = [...parentsFirst(parents.length, (item) => parents[item] ?? [])];
      expect(groups.flat().sort((a, b) => a - b)).toEqual([...parents.keys()]);
      const groupOf = (item: number): number => groups.findIndex((group) => group.includes(item));
      for (const [item, ancestors] of reached.entries()) {
        for (const ancestor of ancestors)
          expect(Math.sign(groupOf(item) - groupOf(ancestor))).toBe(reached[ancestor]?.has(item) ? 0 : 1);
      }
    }),
    { seed: 1, numRuns: 300 },
  );
});

it('orders a chain that is deeper than the call stack', () => {
  const count = 100_000;
  const groups = [...parentsFirst(count, (item) => (item + 1 < count ? [item + 1] : []))];
  expect([groups.length, groups[0], groups.at(-1)]).toEqual([count, [count - 1], [0]]);
});
