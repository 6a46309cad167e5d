import type { LiveQuery, LiveResult } from '@kimberlite/client';
import { expect, onTestFinished } from 'vitest';

const wait = { timeout: 60_000, interval: 20 };

/** Subscribes until the test ends, and records every result. */
export function observe<R>(live: LiveQuery<R>) {
  const results: LiveResult<R>[] = [];
  onTestFinished(
    live.subscribe(() => {
      const snapshot = live.getSnapshot();
      if (snapshot.status === 'ready') results.push(snapshot);
    }),
  );
  const outcome = () => {
    const { status, rows, error } = live.getSnapshot();
    return status === 'ready' ? rows : (error?.code ?? status);
  };
  /** Waits for these rows, or for a failure with this code. */
  const shows = (expected: readonly unknown[] | string): Promise<void> => expect.poll(outcome, wait).toEqual(expected);
  return { results, shows };
}
