import { expect, test } from 'vitest';
import { Throttle } from '../src/move/throttle.ts';

const copy = { bytes: 500, pendingChanges: 0 };
const repeat = (throttle, at, tookMs, times) => Array.from({ length: times }, () => throttle.restMs(at, tookMs, copy));

test('a copy starts slowly, and then rests by the delay of each cluster and not by its distance', () => {
  const throttle = new Throttle(1000);
  expect(repeat(throttle, 'source', 5, 17).slice(-2)).toEqual([10, 0]);
  expect(repeat(throttle, 'target', 200, 17).slice(-2)).toEqual([400, 0]);
  expect(throttle.restMs('target', 230, copy)).toBe(60);
  expect(throttle.restMs('source', 25, copy)).toBe(40);
  expect(throttle.restMs('source', 9000, copy)).toBe(1000);
});

test('a cheap part slows the copy only for a while', () => {
  const throttle = new Throttle(1000);
  repeat(throttle, 'target', 1, 20);
  expect(repeat(throttle, 'target', 21, 64).slice(-2)).toEqual([40, 0]);
});

test('a copy that falls behind the writes of its tenant does not rest', () => {
  const throttle = new Throttle(1000);
  repeat(throttle, 'target', 10, 20);
  expect(throttle.restMs('target', 50, { ...copy, pendingChanges: 1 })).toBe(0);
  expect(throttle.restMs('target', 50, { ...copy, bytes: 2001 })).toBe(0);
  expect(throttle.restMs('target', 50, copy)).toBe(80);
});
