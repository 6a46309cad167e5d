import { setTimeout as sleep } from 'node:timers/promises';

const pauseMsMin = 25;
const pauseMsMax = 200;

/** Polls `condition` until it is true. `what` completes the error message "timed out waiting until …". */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  timeoutMs = 60_000,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const askedAt = performance.now();
    if (await condition()) return;
    const now = performance.now();
    if (now > deadline) throw new Error(`timed out after ${timeoutMs} ms waiting until ${what}`);
    // Ask less often if asking is costly, so that it leaves the cores to the work that is awaited.
    await sleep(Math.min(Math.max(3 * (now - askedAt), pauseMsMin), pauseMsMax));
  }
}
