import type { CallResult } from '../session/session-types.ts';
import { sleep } from '../transport/timers.ts';

/** How long a read at a recent time is retried, which is far longer than an op usually takes to commit. */
const waitMsMax = 1_000;
const pollMs = 20;

/** Retries a read at a very recent time, which can be answered only once all earlier ops have committed. */
export async function awaitTimestamp(ask: () => Promise<CallResult>): Promise<CallResult> {
  const untilMs = performance.now() + waitMsMax;
  for (;;) {
    const result = await ask();
    const isTooEarly =
      result.type === 'failure' && result.failure.code === 'PositionUnavailable' && result.failure.retryable;
    if (!isTooEarly || performance.now() >= untilMs) return result;
    await sleep(pollMs);
  }
}
