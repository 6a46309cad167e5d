import { stat } from 'node:fs';
import { setTimeout as after } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Ticker } from '../src/transport/ticker.ts';

const sleep = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test('what arrived while the process slept is handled before the tick that is late', async () => {
  const order: string[] = [];
  await new Promise<void>((resolve) => {
    const ticker = new Ticker(setImmediate, () => {
      order.push('tick');
      resolve();
    });
    // Answers come as those of sockets do: in the part of the event loop's turn that follows the timers.
    stat('.', () => order.push('arrived'));
    ticker.set(5);
    sleep(100);
  });
  expect(order).toEqual(['arrived', 'tick']);
});

test('one tick at a time, and none after the stop, also if it was due', async () => {
  const due: (() => void)[] = [];
  let ticks = 0;
  const ticker = new Ticker(
    (turn) => void due.push(turn),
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

// A client that only looks for a member looks every second: its next call had that second to spare, whatever its `timeoutMs`.
test('what is due sooner does not wait for what is due later', async () => {
  const ticked = new Promise((resolve) => {
    const ticker = new Ticker(setImmediate, () => resolve('ticked'));
    ticker.set(3_000);
    ticker.set(10);
  });
  expect(await Promise.race([ticked, after(1_000, 'waits')])).toBe('ticked');
});
