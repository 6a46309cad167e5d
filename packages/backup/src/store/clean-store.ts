import { setTimeout as sleep } from 'node:timers/promises';
import { failedWith, isStoreProblem } from '../objects/object-store.ts';
import type { Spool } from './spool.ts';

const pollMs = 250;
const retryMs = 60_000;
const sweepEveryMs = 3_600_000;

/** Leftovers only cost space, so a failure to delete them is a warning. Returns whether `work` succeeded. */
export async function tryToClean(work: () => Promise<void>, warn: (text: string) => void): Promise<boolean> {
  try {
    await work();
    return true;
  } catch (error) {
    if (!isStoreProblem(error)) throw error;
    if (!failedWith(error, 'StoreUnavailable')) warn(`Unused objects cannot be deleted. ${error.message}`);
    return false;
  }
}

/**
 * Deletes unused objects. This task is separate from the uploads, so that pruning thousands of objects does not delay
 * the log.
 */
export async function cleanStore(spool: Spool, signal: AbortSignal): Promise<never> {
  let sweepAtMs = 0;
  const clean = async (): Promise<void> => {
    const writer = await spool.writer(signal);
    if (performance.now() < sweepAtMs) return writer.removeGarbage(signal);
    sweepAtMs = performance.now() + sweepEveryMs;
    await writer.sweep(signal);
  };
  for (;;) await sleep((await tryToClean(clean, spool.destination.warn)) ? pollMs : retryMs, undefined, { signal });
}
