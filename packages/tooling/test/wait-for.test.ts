import { expect, test } from 'vitest';
import { type PollClock, pollUntil, waitFor } from '../src/wait-for.ts';

function simulatedClock(): PollClock {
  let nowMs = 0;
  return { nowMs: () => nowMs, pause: async (ms) => void (nowMs += ms) };
}

test.each([
  ['the first value that passes', 1000, 30],
  ['the value at the deadline if none passes', 20, 20],
  ['one value without a pause if there is no time', 0, 0],
])('pollUntil returns %s', async (_, timeoutMs, expected) => {
  const clock = simulatedClock();
  expect(await pollUntil(clock.nowMs, (ms) => ms >= 30, { timeoutMs, everyMs: 10, clock })).toBe(expected);
  expect(clock.nowMs()).toBe(expected);
});

test('a signal ends the pause of pollUntil', async () => {
  const options = { timeoutMs: 5000, everyMs: 5000, signal: AbortSignal.timeout(1) };
  await expect(pollUntil(() => false, Boolean, options)).rejects.toMatchObject({ name: 'AbortError' });
});

test('waitFor accepts any value but undefined', async () => {
  const values = [undefined, undefined, 0];
  expect(await waitFor('zero', async () => values.shift(), { everyMs: 1 })).toBe(0);
});

test('waitFor names what it waited for', async () => {
  const waiting = waitFor('a primary', async () => undefined, { timeoutMs: 5, everyMs: 1 });
  await expect(waiting).rejects.toThrow('timed out after 5 ms waiting for a primary');
});

test("waitFor rejects with its signal's reason, even if the condition has become true", async () => {
  const [stop, reason] = [new AbortController(), new Error('halted')];
  const condition = async (): Promise<boolean> => {
    stop.abort(reason);
    return true;
  };
  await expect(waitFor('a primary', condition, { signal: stop.signal })).rejects.toBe(reason);
});
