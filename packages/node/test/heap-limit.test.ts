import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { heapFlags, heapProblems, oldSpaceLimitBytes } from '../src/platform/heap-limit.ts';

const limitWith = (flags: readonly string[]): number => {
  const script = 'require("v8").getHeapStatistics().heap_size_limit';
  return Number(execFileSync(process.execPath, [...flags, '-p', script], { encoding: 'utf8', env: {} })) / 1_048_576;
};

test('a node that is started with the flags has the heap it needs, and says nothing', () => {
  const flags = heapFlags(2_048);
  expect(flags).toHaveLength(1);
  const limit = limitWith(flags);
  expect(heapProblems(limit)).toEqual([]);
  expect(heapFlags(limit)).toEqual([]);
});

test('one with less says what to set', () => {
  const [problem] = heapProblems(2_048);
  expect(problem?.message).toContain('2048 MiB');
  expect(problem?.fix).toContain(heapFlags(2_048)[0]);
});

test.each([
  ['--max-old-space-size=192', 240, 192],
  ['--max-old-space-size=100 --max_old_space_size=192', 240, 192],
  ['--max-old-space-size=9000', 4_144, 3_952],
  ['', 4_144, 3_952],
])('the limit for data leaves out the young generation: "%s" of %i MiB', (flags, totalMiB, limitMiB) => {
  expect(oldSpaceLimitBytes(flags, totalMiB * 1_048_576)).toBe(limitMiB * 1_048_576);
});
