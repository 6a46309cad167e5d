import type { CallResult } from '../session/session-types.ts';

/** Longer than an op takes that commits at all, mostly by far. */
const passingMs = 1_000;
const passedLookMs = 20;

/** What the rows are at a time that has only just passed is certain milliseconds later, when the ops from before it have committed. */
export async function awaitTimestamp(ask: () => Promise<CallResult>): Promise<CallResult> {
  const untilMs = performance.now() + passingMs;
  for (;;) {
    const result = await ask();
    const isToCome =
      result.type === 'failure' && result.failure.code === 'PositionUnavailable' && result.failure.retryable;
    if (!isToCome || performance.now() >= untilMs) return result;
    await new Promise((resolve) => setTimeout(resolve, passedLookMs));
  }
}
