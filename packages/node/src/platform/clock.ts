import type { Clock } from '@kimberlite/host';

const millisecondUs = 1000;

/**
 * The system's clocks. `Date.now` has millisecond resolution, so the monotonic clock supplies the microseconds. A
 * reading is always within a millisecond of the wall clock.
 */
export function createClock(now: () => number = Date.now, monotonicMs: () => number = () => performance.now()): Clock {
  let offsetUs = 0;
  return {
    read: () => {
      const monotonicUs = Math.floor(monotonicMs() * millisecondUs);
      const wallUs = now() * millisecondUs;
      const guessUs = offsetUs + monotonicUs;
      if (guessUs < wallUs) offsetUs = wallUs - monotonicUs;
      else if (guessUs >= wallUs + millisecondUs) offsetUs = wallUs + millisecondUs - 1 - monotonicUs;
      return { monotonicUs, realtimeUs: offsetUs + monotonicUs };
    },
  };
}
