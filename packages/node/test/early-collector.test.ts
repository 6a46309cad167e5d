import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { afterEach, expect, test, vi } from 'vitest';
import { EarlyCollector, startCollection } from '../src/platform/early-collector.ts';
import { ProcessHeap } from '../src/platform/process-heap.ts';

const mebibyte = 2 ** 20;

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

function start() {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const use = { heapBytes: 100 * mebibyte, bufferBytes: 500 * mebibyte };
  const started: number[] = [];
  const read = vi.fn(() => use);
  const collector = new EarlyCollector({ read, collect: (grownBytes) => started.push(grownBytes / mebibyte) });
  collector.start();
  const grow = (what: keyof typeof use, mebibytes: number, forMs = 1000) => {
    use[what] += mebibytes * mebibyte;
    vi.advanceTimersByTime(forMs);
    return started.splice(0);
  };
  return { collector, grow, read };
}

test('one collection starts before buffers have grown by 64 MiB from their lowest point', () => {
  const { collector, grow } = start();
  expect([0, 0, 43, 2, 10].map((mebibytes) => grow('bufferBytes', mebibytes))).toEqual([[], [], [], [45], []]);
  collector.collected();
  expect([0, -50, 43, 1].map((mebibytes) => grow('bufferBytes', mebibytes))).toEqual([[], [], [], [44]]);
});

test('buffers that grow quickly are left to V8', () => {
  const { grow } = start();
  expect([grow('bufferBytes', 50, 1900), grow('bufferBytes', 0)]).toEqual([[], [50]]);
});

test('a heap that has doubled starts a collection, but not soon after the last', () => {
  const { collector, grow } = start();
  expect([grow('heapBytes', 99, 60_000), grow('heapBytes', 1)]).toEqual([[], [0]]);
  collector.collected();
  grow('heapBytes', -100);
  expect([grow('heapBytes', 200, 19_000), grow('heapBytes', 0, 1000)]).toEqual([[], [0]]);
});

test('it checks often only while buffers change, and stops when closed', () => {
  const { collector, grow, read } = start();
  const checksInTenSeconds = (mebibytesPerStep: number): number => {
    read.mockClear();
    for (let step = 0; step < 200; step++) grow('bufferBytes', mebibytesPerStep, 50);
    return read.mock.calls.length;
  };
  expect(checksInTenSeconds(0.01)).toBeLessThan(30);
  expect(checksInTenSeconds(0.2)).toBeGreaterThan(180);
  collector.close();
  expect(checksInTenSeconds(0.2)).toBe(0);
});

test('startCollection does not fail for lack of address space', () => {
  const allocate = vi.fn(function fail() {
    throw new RangeError('Array buffer allocation failed');
  });
  vi.stubGlobal('ArrayBuffer', allocate);
  startCollection();
  vi.unstubAllGlobals();
  expect(allocate).toHaveBeenCalledOnce();
});

test('startCollection causes a full collection, and its trigger does not stay allocated', async () => {
  let collections = 0;
  const observer = new PerformanceObserver((list) => {
    collections += list.getEntries().filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  });
  observer.observe({ entryTypes: ['gc'] });
  try {
    // An idle process runs a few collections by itself.
    await expect
      .poll(
        () => {
          const beforeBytes = getHeapStatistics().external_memory;
          startCollection();
          const isFreed = getHeapStatistics().external_memory < beforeBytes + mebibyte;
          return isFreed && collections >= 5;
        },
        { timeout: 20_000, interval: 100 },
      )
      .toBe(true);
  } finally {
    observer.disconnect();
  }
}, 30_000);

test('a measurement does not take the result of a collection that had already started', async () => {
  const heap = new ProcessHeap();
  const measure = () => new Promise<number>((resolve) => heap.collect(resolve));
  heap.start();
  try {
    const held = [Array.from({ length: 2_000_000 }, (_, i) => ({ i }))];
    const heldBytes = await measure();
    heap['early'].isCollecting = true;
    startCollection();
    await new Promise((resolve) => setTimeout(resolve, 10));
    held.pop();
    expect(await measure()).toBeLessThan(heldBytes - 30 * mebibyte);
  } finally {
    heap.close();
  }
}, 30_000);
