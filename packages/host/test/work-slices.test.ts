import { expect, test } from 'vitest';
import { WorkSlices } from '../src/clients/work-slices.ts';

test('tasks run in order, one per iteration, including those that a task adds', () => {
  const callbacks: (() => void)[] = [];
  const done: string[] = [];
  const slices = new WorkSlices((callback) => void callbacks.push(callback), 1);
  slices.add(() => {
    done.push('a');
    slices.add(() => void done.push('c'));
  });
  slices.add(() => void done.push('b'));
  expect(done).toEqual([]);
  const after: string[] = [];
  while (callbacks.length > 0) {
    expect(callbacks).toHaveLength(1);
    callbacks.shift()?.();
    after.push(done.join(''));
  }
  expect(after).toEqual(['a', 'ab', 'abc']);
  slices.add(() => void done.push('d'));
  callbacks.shift()?.();
  expect(done.join('')).toBe('abcd');
});
