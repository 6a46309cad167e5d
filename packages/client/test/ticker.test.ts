import { stat } from 'node:fs';
import { setTimeout as after } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Ticker } from '../src/transport/ticker.ts';

const sleep = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test('I/O that completed during a stall is handled before the overdue tick', async () => {
  const order: string[] = [];
  await new Promise<void>((resolve) => {
    const ticker = new Ticker(setImmediate, () => {
      order.push('tick');
      resolve();
    });
    // Like socket events, this callback runs after the timers of an event-loop iteration.
    stat('.', () => order.push('arrived'));
    ticker.set(5);
    sleep(100);
  });
  expect(order).toEqual(['arrived', 'tick']);
});

test('schedules one tick at a time, and none after stop, even if it was due', async () => {
  const due: (() => void)[] = [];
  let ticks = 0;
  const ticker = new Ticker(
    (work) => void due.push(work),
    () => ticks++,
  );
  ticker.set(1);
  ticker.set(1);
  await new Promise((resolve) => setTimeout(resolve, 30));
  ticker.set(1);
  await new Promise((resolve) => setTimeout(resolve, 30));
  expect(due).toHaveLength(1);
  ticker.stop();
  due[0]?.();
  expect(ticks).toBe(0);
});

// An idle client may tick only once a second, which must not delay the timeout of its next call.
test('a shorter delay replaces a pending longer one', async () => {
  const ticked = new Promise((resolve) => {
    const ticker = new Ticker(setImmediate, () => resolve('ticked'));
    ticker.set(3_000);
    ticker.set(10);
  });
  expect(await Promise.race([ticked, after(1_000, 'waits')])).toBe('ticked');
});
