import { expect, test } from 'vitest';
import { judgeDisturbance } from '../src/scenarios/noisy-tenant/noisy-tenant.ts';

const delays = { write: 499, message: 499, timer: 499, lock: 499 };
const calm = { delays, bulkWriteMs: 10, isLockLost: false, viewChanges: 0 };

test('delays under 500 ms pass', () => {
  expect(judgeDisturbance(calm)).toEqual([]);
});

test('on a slow host, the limit is four times one bulk write', () => {
  const judge = (write: number) => judgeDisturbance({ ...calm, bulkWriteMs: 200, delays: { ...delays, write } });
  expect([judge(799), judge(800)]).toEqual([[], [expect.stringContaining('limit 800 ms')]]);
});

test.each([
  [{ viewChanges: 1 }, 'view changed'],
  [{ isLockLost: true }, 'lost a lock'],
  ...Object.keys(delays).map(
    (kind) => [{ delays: { ...delays, [kind]: 500 } }, `${kind} of the quiet tenant`] as const,
  ),
])('%j fails', (seen, problem) => {
  expect(judgeDisturbance({ ...calm, ...seen })).toEqual([expect.stringContaining(problem)]);
});
