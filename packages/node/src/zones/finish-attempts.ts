import { setTimeout as sleep } from 'node:timers/promises';
import type { Host, Logger } from '@kimberlite/host';

const pollMs = 10;

/**
 * Lets running background actions finish before a planned handover, which would abort them. It waits up to `graceMs`
 * for their outcomes to commit, while the primary keeps serving. No new attempt begins until the returned function is
 * called.
 */
export async function finishAttempts({ actions }: Host<unknown>, logger: Logger, graceMs: number): Promise<() => void> {
  const resume = actions.pause();
  if (actions.unfinished === 0 || graceMs === 0) return resume;
  logger.write('info', 'waiting for started actions to finish', { attempts: actions.unfinished });
  for (const untilMs = performance.now() + graceMs; actions.unfinished > 0 && performance.now() < untilMs;)
    await sleep(pollMs);
  if (actions.unfinished > 0)
    logger.write('warn', 'started actions did not finish in time, and will run again', {
      attempts: actions.unfinished,
      graceMs,
    });
  return resume;
}
