import { expect, test } from 'vitest';
import { Throttle } from '../src/move/throttle.ts';

const copy = { bytes: 500, pendingChanges: 0 };

test('a copy rests by the delay of each cluster, and not by its distance', () => {
  const throttle = new Throttle(1000);
  expect(throttle.restMs('source', 5, copy)).toBe(0);
  expect(throttle.restMs('target', 200, copy)).toBe(0);
  expect(throttle.restMs('target', 230, copy)).toBe(60);
  expect(throttle.restMs('source', 25, copy)).toBe(40);
  expect(throttle.restMs('source', 9000, copy)).toBe(1000);
});

test('a cheap part slows the copy only for a while', () => {
  const throttle = new Throttle(1000);
  const rests = [1, ...Array(100).fill(21)].map((tookMs) => throttle.restMs('target', tookMs, copy));
  expect([rests[1], rests.at(-1)]).toEqual([40, 0]);
});

test('a copy that falls behind the writes of its tenant does not rest', () => {
  const throttle = new Throttle(1000);
  throttle.restMs('target', 10, copy);
  expect(throttle.restMs('target', 50, { ...copy, pendingChanges: 1 })).toBe(0);
  expect(throttle.restMs('target', 50, { ...copy, bytes: 2001 })).toBe(0);
  expect(throttle.restMs('target', 50, copy)).toBe(80);
});
