import { expect, test } from 'vitest';
import type { Pack } from '../src/archive/catalog.ts';
import { needsPurge, packsToLeave } from '../src/archive/pack-sharing.ts';

function left(packBytes: number, usedBytes: readonly number[], purges = false): number[] {
  const usage = new Map<Pack, number>(
    usedBytes.map((used, i) => [{ id: `${i}`, holds: 'leaves', bytes: packBytes }, used]),
  );
  return [...packsToLeave(usage, purges)].map(({ id }) => Number(id));
}

test('a base leaves sparse packs, and in a purge all that have an unused byte', () => {
  expect(left(100, [66, 67, 99, 100])).toEqual([0]);
  expect(left(100, [66, 67, 99, 100], true)).toEqual([0, 1, 2]);
});

test.each([
  [16, 100, 0],
  [17, 100, 17],
  [17, 2 ** 23, 0],
])('of %i full packs of %i bytes, %i are merged', (count, bytes, merged) => {
  expect(left(bytes, new Array(count).fill(bytes))).toHaveLength(merged);
});

test('the first base purges, as does the first after an erasure or in a new period', () => {
  const [previous, dayMicros] = [{ segments: { erasureId: '10' }, timestamp: 0 }, 86_400_000_000];
  expect(needsPurge(previous, 29 * dayMicros, '10')).toBe(false);
  expect(needsPurge(previous, 30 * dayMicros, '10')).toBe(true);
  expect(needsPurge(previous, 1, '11')).toBe(true);
  expect(needsPurge(undefined, 1, '0')).toBe(true);
});
