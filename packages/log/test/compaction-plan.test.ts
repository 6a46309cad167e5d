import { expect, test } from 'vitest';
import { choosePacks } from '../src/packs/compaction-plan.ts';

test('on a nearly full disk, dead bytes may take a quarter of what the needed ones leave, however large the state', () => {
  const packs = Array.from({ length: 1_000 }, (_, i) => ({
    sizeBytes: 1_000,
    count: 1_000,
    live: i < 100 ? 900 : 999,
  }));
  const freed = (freeBytes) =>
    choosePacks(packs, ({ live }) => live, 'tight', 1_000, freeBytes).reduce((sum, { live }) => sum + 1_000 - live, 0);
  // 10,900 bytes are dead, which is far below an eighth.
  expect([100_000, 9_100, 1_100].map(freed)).toEqual([0, 5_900, 7_900]);
});
