import { expect, test } from 'vitest';
import { FewATurn } from '../src/clients/work-slices.ts';

test('what comes at once is done a piece a turn, in order, also what a piece itself brings', () => {
  const turns: (() => void)[] = [];
  const done: string[] = [];
  const pieces = new FewATurn((turn) => void turns.push(turn), 1);
  pieces.add(() => {
    done.push('a');
    pieces.add(() => void done.push('c'));
  });
  pieces.add(() => void done.push('b'));
  expect(done).toEqual([]);
  const after: string[] = [];
  while (turns.length > 0) {
    expect(turns).toHaveLength(1);
    turns.shift()?.();
    after.push(done.join(''));
  }
  expect(after).toEqual(['a', 'ab', 'abc']);
  pieces.add(() => void done.push('d'));
  turns.shift()?.();
  expect(done.join('')).toBe('abcd');
});
