import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { heapFlags, oldSpaceLimitBytes } from '../src/heap-limit.ts';
import { defaultCacheBytes, memoryLimitBytes } from '../src/memory-limit.ts';

const limitWith = (flags: readonly string[]): number => {
  const script = 'require("v8").getHeapStatistics().heap_size_limit';
  return Number(execFileSync(process.execPath, [...flags, '-p', script], { encoding: 'utf8', env: {} })) / 1_048_576;
};

test('a node that is started with the flags has the heap it needs', () => {
  const flags = heapFlags(128);
  expect(flags).toHaveLength(1);
  const limit = limitWith(flags);
  expect(heapFlags(limit)).toEqual([]);
});

test.each([
  ['--max-old-space-size=192', 240, 192],
  ['--max-old-space-size=100 --max_old_space_size=192', 240, 192],
  ['--max-old-space-size=9000', 4_144, 3_952],
  ['', 4_144, 3_952],
])('the limit for data leaves out the young generation: "%s" of %i MiB', (flags, totalMiB, limitMiB) => {
  expect(oldSpaceLimitBytes(flags, totalMiB * 1_048_576)).toBe(limitMiB * 1_048_576);
});

test.each([
  [512, 512],
  [0, 8_192],
  [2 ** 64, 8_192],
])('a control group limit of %i on a machine with 8192 gives %i', (groupBytes, limitBytes) => {
  expect(memoryLimitBytes(groupBytes, 8_192)).toBe(limitBytes);
});

test.each([
  [256, 128, 16],
  [512, 256, 56],
  [3_072, 1_536, 1_336],
  [65_536, 4_096, 16_384],
])('%i MiB of memory and %i MiB of heap give a cache of %i MiB', (memory, heap, cache) => {
  expect(defaultCacheBytes(memory * 2 ** 20, heap * 2 ** 20)).toBe(cache * 2 ** 20);
});
