import { expect, onTestFinished, test, vi } from 'vitest';
import { LogThrottle } from '../src/logging/log-throttle.ts';

test.each([
  ['equal', 1, () => 'a'],
  ['distinct', 100, (_, i) => `${i}`],
  ['long', 2, (_, i) => `${i}`.padEnd(15_000)],
])('of many %s messages, each minute logs %i', (_, count, textOf) => {
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  const [throttle, texts] = [new LogThrottle(), Array.from({ length: 300 }, textOf)];
  const loggedAt = (ms) => {
    now.mockReturnValue(ms);
    return texts.filter((text) => throttle.shouldLog(text)).length;
  };
  expect([0, 59_999, 60_000].map(loggedAt)).toEqual([count, 0, count]);
});
