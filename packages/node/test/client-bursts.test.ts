import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { FramePacer, framesPerIteration, waitingBytesMax } from '../src/network/client/frame-pacer.ts';
import { NodeTimers } from '../src/platform/timers.ts';

function burst(count: number, frame: Uint8Array) {
  const handled: number[] = [];
  const pacer = new FramePacer<number>((source) => handled.push(source));
  for (let i = 0; i < count; i++) pacer.add(i, frame);
  return { handled, pacer };
}

test('a burst of frames is handled in slices, and later frames do not overtake it', async () => {
  const count = 2.5 * framesPerIteration;
  const { handled, pacer } = burst(count, new Uint8Array(1));
  expect(handled).toHaveLength(framesPerIteration);
  await nextIteration();
  pacer.add(count, new Uint8Array(1));
  expect(handled).toHaveLength(2 * framesPerIteration);
  await nextIteration();
  expect(handled).toEqual(Array.from({ length: count + 1 }, (_, i) => i));
});

test('waiting frames are bounded in bytes', () => {
  const { handled } = burst(1000, new Uint8Array(waitingBytesMax / 10));
  expect(handled.length).toBeGreaterThan(990);
});

test('a timer can be fired while sockets are being read, but only once and when it is due', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const fired: string[] = [];
  const timers = new NodeTimers((timer) => fired.push(timer));
  try {
    timers.set('heartbeat', 40);
    timers.fireIfDue('heartbeat');
    expect(fired).toEqual([]);
    now.mockReturnValue(41);
    timers.fireIfDue('heartbeat');
    timers.fireIfDue('heartbeat');
    expect(fired).toEqual(['heartbeat']);
  } finally {
    timers.close();
    now.mockRestore();
  }
});
