import { expect, test } from 'vitest';
import { nextInTurns } from '../src/index.ts';

test('lists items round-robin up to a count, and leaves the queues unchanged', () => {
  const queues = [new Set(['a1', 'a2', 'a3']), new Set(), new Set(['b1']), new Set(['c1', 'c2'])];
  expect(nextInTurns(queues, 2)).toEqual(['a1', 'b1']);
  expect(nextInTurns(queues, 4)).toEqual(['a1', 'b1', 'c1', 'a2']);
  expect(nextInTurns(queues, 9)).toEqual(['a1', 'b1', 'c1', 'a2', 'c2', 'a3']);
});
