import { expect, it, onTestFinished, vi } from 'vitest';
import { LargeReads } from '../src/actions/child/large-reads.ts';

it('large reads take turns, and neither a failed nor a stalled one keeps its place', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const reads = new LargeReads(10e6, () => {});
  const begun = new Map();
  const results = [6e6, 50e6, null, 100].map((size) =>
    reads.run(size, () => new Promise((_, fail) => begun.set(size, fail))).catch((error) => error),
  );
  const begunAfter = (ms) => vi.advanceTimersByTimeAsync(ms).then(() => [...begun.keys()]);
  expect(await begunAfter(1)).toEqual([100, 6e6]);
  begun.get(6e6)('EIO');
  expect([await results[0], await begunAfter(1)]).toEqual(['EIO', [100, 6e6, 50e6]]);
  expect(await begunAfter(5000)).toEqual([100, 6e6, 50e6, null]);
});
