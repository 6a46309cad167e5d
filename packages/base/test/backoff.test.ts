import { expect, it } from 'vitest';
import { backoffMs } from '../src/backoff.ts';

it.each([
  [{ maxMs: 50 }, [10, 20, 40, 50, 50]],
  [{ doublingsMax: 2 }, [10, 20, 40, 40, 40]],
  [{}, [10, 20, 40, 80, 655_360]],
])('doubles the delay up to the limits %j', (limits, delays) => {
  expect([0, 1, 2, 3, 5000].map((failures) => backoffMs(10, failures, limits))).toEqual(delays);
});
