import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { scheduleWarmUp } from '../src/functions/warm-up-schedule.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function start() {
  const node = { isBackup: true, position: 1_000_000, step: vi.fn(), write: vi.fn(), closing: new AbortController() };
  scheduleWarmUp({
    backupPosition: () => (node.isBackup ? node.position : null),
    begin: () => node,
    logger: node,
    closed: node.closing.signal,
  });
  function apply(commandsPerSecond: number, seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      node.position += commandsPerSecond;
      vi.advanceTimersByTime(1000);
    }
  }
  return { node, apply };
}

it('warms up once, and only as the backup of a busy cluster', () => {
  const { node, apply } = start();
  node.isBackup = false;
  apply(1000, 5);
  node.isBackup = true;
  apply(50, 5);
  expect(node.step).not.toHaveBeenCalled();
  apply(1000, 10);
  expect(node.step).toHaveBeenCalledTimes(120);
  expect(vi.getTimerCount()).toBe(0);
});

it.each(['takes over', 'stops'])('ends when the node %s', (event) => {
  const { node, apply } = start();
  apply(1000, 1);
  if (event === 'stops') node.closing.abort();
  else node.isBackup = false;
  apply(1000, 5);
  expect(node.step).toHaveBeenCalledOnce();
});

it('only warns if a step throws', () => {
  const { node, apply } = start();
  node.step.mockImplementation(() => {
    throw new Error('broken');
  });
  apply(1000, 5);
  expect(node.write.mock.calls).toEqual([['warn', expect.any(String), { error: 'Error: broken' }]]);
});
