import { backoffMs } from '@kimberlite/base';
import { KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';

/**
 * The first delay before a restart. It doubles up to `restartMsMax`, and resets after an attempt that lasted longer.
 */
const restartMs = 50;
const restartMsMax = 2_000;

/** Repeats `run` whenever it ends or fails temporarily, until `signal` aborts. Rejects on a permanent error. */
export async function restarting(run: (attempt: AbortSignal) => Promise<void>, signal: AbortSignal): Promise<void> {
  for (let restarts = 0; !signal.aborted; restarts++) {
    const startedMs = performance.now();
    const attempt = new AbortController();
    const abort = (): void => attempt.abort();
    signal.addEventListener('abort', abort);
    try {
      await run(attempt.signal);
    } catch (error) {
      if (!signal.aborted && !isTransient(error)) throw error;
    } finally {
      signal.removeEventListener('abort', abort);
      abort();
    }
    if (performance.now() - startedMs > restartMsMax) restarts = 0;
    await sleep(backoffMs(restartMs, restarts, { maxMs: restartMsMax }) * (0.5 + Math.random() / 2), signal);
  }
}

const isTransient = (error: unknown): boolean =>
  error instanceof KimberliteError &&
  (error.retryable || error.code === 'Resync' || error.details['temporary'] === true);
